package purge

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering/vault"
)

const offline = "the vault is offline, or connected to another node"

// stepVaults does the open steps of the vaults that this node reaches.
func (s *Service) stepVaults(ctx context.Context, p *purges.Purge) (errs error) {
	view := s.Engine.Catalog.View()
	leads := s.Engine.Catalog.Leads()
	if p.Stage != purges.Cleaning {
		return nil
	}
	if expired := slices.DeleteFunc(slices.Clone(p.Archived), view.TableStore.IsReferenced); len(expired) > 0 && leads {
		return s.noteSearched(ctx, p, expired)
	}

	for _, v := range catalog.PurgedVaults(view) {
		kind := purges.BackupsStep
		if !p.IsOpen(kind, v.ID) {
			kind = purges.VolumesStep
		}
		if p.IsOpen(kind, v.ID) && (leads || !vaultcopy.IsBucket(v)) {
			errs = errors.Join(errs, s.stepIfReachable(ctx, p, v, kind))
		}
	}
	return errs
}

func (s *Service) stepIfReachable(ctx context.Context, p *purges.Purge, v vaults.Vault, kind purges.StepKind) error {
	switch isReachable, err := s.Places.Reachable(ctx, v); {
	case isReachable:
		return s.stepVault(ctx, p, v, kind)
	case !s.Engine.Catalog.Leads():
		return nil
	case err != nil:
		return s.note(ctx, p, kind, v.ID, err)
	case p.Problem(kind, v.ID) != "":
		return nil
	}
	note := &catalog.NotePurge{ID: p.ID, Index: p.Index, Kind: kind, Step: v.ID, Problem: offline}
	return s.Engine.Must(ctx, catalog.Command{Change: note})
}

func (s *Service) noteSearched(ctx context.Context, p *purges.Purge, archived []catalog.SegmentID) error {
	return s.Engine.Must(ctx, catalog.Command{Change: &catalog.NotePurge{ID: p.ID, Archived: archived}})
}

func nameOf(v vaults.Vault) string { return cmp.Or(v.Name, v.Place) }

// vaultWork is a step of a purge in a vault.
type vaultWork struct {
	*Service
	backup.Vault
	at      vaults.Vault
	view    *catalog.State
	purge   *purges.Purge
	readers map[string]*vaultcopy.Reader // by vault name; "": this vault
}

// stepVault does a step and records its outcome, unless another node has done it. A repetition would keep backups and
// restores out of the vault after the receipt is complete.
func (s *Service) stepVault(ctx context.Context, p *purges.Purge, at vaults.Vault, kind purges.StepKind) error {
	isDone := func(view *catalog.State) bool { return !view.Purges()[p.ID-1].IsOpen(kind, at.ID) }
	view, err := s.Engine.Catalog.Read(ctx) // p is out of date on a node that is catching up
	if err != nil || isDone(view) {
		return err
	}
	if err := s.retryVersions(ctx, view, p, at); err != nil {
		return s.note(ctx, p, kind, at.ID, err)
	}
	v, leave, err := s.Places.OpenPlace(ctx, at, false)
	if err != nil {
		return s.note(ctx, p, kind, at.ID, err)
	}
	defer leave()

	view, err = s.Engine.Catalog.Read(ctx) // under the lock, so that it knows all archived files
	if err != nil || isDone(view) {
		return err
	}
	w := &vaultWork{
		s, backup.Vault{Vault: v, Keys: s.Engine.Keys}, at, view, view.Purges()[p.ID-1],
		map[string]*vaultcopy.Reader{"": vaultcopy.NewReader(s.Engine.Keys, v)},
	}
	return s.note(ctx, p, kind, at.ID, w.run(ctx, kind))
}

// erasedVault identifies a step that has nothing left to do but to remove the old versions in a bucket.
type erasedVault struct {
	purge int64
	index uint64
	id    string
}

// retryVersions fails while a bucket keeps the versions of erased files. That may last months, during which repeating
// the whole step would keep backups out of the vault.
func (s *Service) retryVersions(ctx context.Context, view *catalog.State, p *purges.Purge, at vaults.Vault) error {
	if _, isErased := s.erased.Load(erasedVault{p.ID, p.Index, at.ID}); !isErased {
		return nil
	}
	v, err := s.Places.Read(ctx, view, nameOf(at))
	if err != nil {
		return err
	}
	return v.RemoveVersions()
}

func (w *vaultWork) run(ctx context.Context, kind purges.StepKind) error {
	if err := w.searchArchived(ctx); err != nil {
		return err
	}
	if err := vaultcopy.CheckOwner(w.Vault.Vault, w.Cluster); err != nil {
		return fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("purge the rows in that cluster")
	}
	if kind == purges.BackupsStep {
		return w.rewriteBackups(ctx)
	}
	if err := w.eraseFiles(ctx); err != nil {
		return err
	}
	err := w.RemoveVersions()
	if err != nil {
		w.erased.Store(erasedVault{w.purge.ID, w.purge.Index, w.at.ID}, true)
	}
	return err
}

// readerOf returns a reader for a vault that has a segment of a backup, or an archived segment.
func (w *vaultWork) readerOf(ctx context.Context, seg *catalog.Segment) (_ *vaultcopy.Reader, errs error) {
	if !seg.IsArchived() || w.Has(vaultcopy.RefOf(seg.Archived.File, seg.Archived.Hash)) {
		return w.readers[""], nil
	}
	for _, name := range seg.Archived.Vaults {
		if r := w.readers[name]; r != nil {
			return r, nil
		}
		v, err := w.Places.Read(ctx, w.view, name)
		if err == nil {
			w.readers[name] = vaultcopy.NewReader(w.Engine.Keys, v)
			return w.readers[name], nil
		}
		errs = errors.Join(errs, err)
	}
	return nil, cmp.Or[error](errs, fault.Errorf(fault.Corrupt, "no vault has archived segment %s", seg.ID))
}

// source opens a segment in a vault. The caller must close file.
func (w *vaultWork) source(
	ctx context.Context, table catalog.TableID, from vaultcopy.Source,
) (src source, file io.Closer, _ error) {
	r, err := w.readerOf(ctx, from.Segment)
	if err != nil {
		return src, nil, err
	}
	src = source{
		id:    from.Segment.ID,
		table: table,
		deleted: func(ctx context.Context, _ *catalog.Segment) (*roaring.Bitmap, error) {
			return r.DeletedRows(ctx, from)
		},
	}
	src.reader, file, err = r.Open(ctx, from.File)
	return src, file, err
}

// errRestarted means that a rewrite has returned the purge to its first stage.
var errRestarted = fault.Errorf(fault.Conflict, "archived segments were rewritten")

// searchArchived searches the archived segments in the vault. A segment with purged rows returns to the disks, and is
// archived again later.
func (w *vaultWork) searchArchived(ctx context.Context) (restarted error) {
	f, err := newFinder(w.view, &w.purge.Erasure, w.tablesIn(w.view, w.purge))
	var clean []catalog.SegmentID
	for _, id := range w.purge.Archived {
		seg, _, ok := w.view.TableStore.SegmentOf(id)
		if err != nil || !ok || !slices.Contains(seg.Archived.Vaults, w.at.Name) {
			continue
		}
		var isClean bool
		isClean, err = w.rewriteArchived(ctx, f, seg)
		if isClean {
			clean = append(clean, id)
		} else {
			restarted = errRestarted
		}
	}
	if clean != nil {
		err = cmp.Or(w.noteSearched(ctx, w.purge, clean), err)
		w.purge = w.Engine.Catalog.View().Purges()[w.purge.ID-1]
	}
	return cmp.Or(err, restarted)
}

func (w *vaultWork) rewriteArchived(ctx context.Context, f *finder, seg *catalog.Segment) (isClean bool, _ error) {
	src, file, err := w.source(ctx, 0, vaultcopy.SourceOf(seg))
	if err != nil {
		return false, err
	}
	defer file.Close()
	src.purged = roaring.New()
	var owners []table
	for owner := range w.view.TableStore.AllEntries(seg.ID) {
		src.table = owner.ID
		for _, t := range f.tables {
			if t.ID != owner.ID {
				continue
			}
			rows, err := f.erasedRowsIn(ctx, t, src.reader, seg.Added)
			if err != nil {
				return false, err
			}
			src.purged.Or(rows)
			owners = append(owners, t)
		}
	}
	if src.purged.IsEmpty() {
		err := w.inspectArchived(ctx, f, owners, src.reader)
		return err == nil, err
	}

	to := w.newRewrite(w.purge)
	err = catalog.CheckPurgeHolds(w.view, seg.ID)
	if err == nil {
		err = to.add(ctx, shards.StorageClass{}, src)
	}
	return false, to.commit(ctx, err)
}

// eraseFiles removes the files with purged rows, which nothing needs after all backups were rewritten. Then it
// inspects the backups.
func (w *vaultWork) eraseFiles(ctx context.Context) error {
	needs, err := w.Needs(ctx, w.view)
	if err != nil {
		return err
	}
	e := w.purge.Erasure
	err = w.EachBackup(ctx, func(b *backup.Backup) error {
		e.Targets = b.Targets(&e)
		return nil
	})
	if err != nil {
		return err
	}
	if err := w.RepairPages(needs.Pages, func(vault.File) error { return ctx.Err() }); err != nil {
		return err
	}
	if err := w.ErasePages(needs.Pages); err != nil { // zone maps and partition values may have the values
		return err
	}

	erased, err := w.withRows(ctx, &e, needs.Files)
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Keys(erased)), w.HasArchived) {
		err = w.spareOtherBackups(ctx, erased)
	}
	if err == nil {
		err = w.Engine.Checkpoints.Save() // an older checkpoint may need archived files
	}
	if err != nil {
		return err
	}
	err = w.Erase(func(f vault.Ref) bool { return erased[f] })
	if errors.Is(err, vault.ErrWrongBytes) {
		return fault.Errorf(fault.Corrupt, "%w", err).
			WithHint("tarn backup verify VAULT; tarn backup create VAULT; then prune the backups that stay damaged")
	}
	if err != nil {
		return err
	}
	w.readers[""] = vaultcopy.NewReader(w.Engine.Keys, w.Vault.Vault) // the files have moved
	return w.inspectBackups(ctx)
}

// withRows returns the unneeded files that may have the rows of a purge. That includes damaged files.
func (w *vaultWork) withRows(ctx context.Context, e *purges.Erasure, needed vault.Set) (map[vault.Ref]bool, error) {
	f, err := newFinder(w.view, e, w.inspectedTables(w.view, w.purge))
	if err != nil {
		return nil, err
	}
	found := map[vault.Ref]bool{}
	return found, w.EachFile(func(ref vault.Ref) error {
		name, unknown := topology.ParseShardFile(ref.Base)
		if unknown != nil || needed.Has(ref) {
			return nil
		}
		has := false
		r, file, err := w.readers[""].Open(ctx, mvcc.FileHash{File: name.ID, Hash: ref.Hash})
		if err == nil {
			has, err = f.mayHaveRows(ctx, r, false /* mayCommit */)
			file.Close()
		}
		if vault.IsUnreadable(err) || (err != nil && !errors.Is(err, format.ErrCorrupt)) {
			return err
		}
		if has || err != nil {
			found[ref] = true
		}
		return nil
	})
}

// spareOtherBackups removes the archived files that the backups in other vaults need from a set.
func (w *vaultWork) spareOtherBackups(ctx context.Context, erased map[vault.Ref]bool) error {
	for _, at := range catalog.PurgedVaults(w.view) {
		name := nameOf(at)
		if w.purge.IsOpen(purges.BackupsStep, at.ID) {
			return fault.Errorf(fault.Conflict, "archived files stay until the backups in vault %s are rewritten", name)
		}
		v, err := w.Places.Read(ctx, w.view, name)
		if err != nil {
			return err
		}
		needs, err := backup.Vault{Vault: v, Keys: w.Engine.Keys}.Needs(ctx, w.view)
		if err != nil {
			return err
		}
		maps.DeleteFunc(erased, func(f vault.Ref, _ bool) bool { return needs.Files.Has(f) })
	}
	return nil
}
