package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/tiering/vault"
)

// missing lists the segments that a vault lacks, according to the catalog.
type missing struct {
	segments []inTable          // to copy
	restored []*catalog.Segment // whose original files must be verified in the vault
	archived []inTable          // that only other vaults have, because the policy has changed
}

func (m missing) count() int {
	n := len(m.restored)
	for _, in := range slices.Concat(m.segments, m.archived) {
		n += len(in.segments)
	}
	return n
}

func (m missing) isEmpty() bool { return len(m.segments)+len(m.restored)+len(m.archived) == 0 }

// missing returns, by vault name, the segments that storage policies assign to a vault but that it is not known to
// have.
func (a *Archiver) missing(ctx context.Context, view *catalog.State, tables ...*catalog.Snapshot) map[string]missing {
	all := map[string]missing{}
	a.archivable(ctx, view, tables, func(t *catalog.Snapshot, seg *catalog.Segment, names []string) {
		if !seg.IsArchived() && hasAll(view, seg, names...) {
			return
		}
		for _, name := range names {
			m := all[name]
			switch {
			case seg.IsArchived():
				if !slices.Contains(seg.Archived.Vaults, name) {
					m.archived = appendTo(m.archived, t, seg)
				}
			case hasOrigin(seg, names):
				if !slices.Contains(seg.Archived.Intact, name) {
					m.restored = append(m.restored, seg)
				}
			case !hasAll(view, seg, name):
				m.segments = appendTo(m.segments, t, seg)
			}
			all[name] = m
		}
	})
	return all
}

// appendTo adds a segment to a list that is grouped by table. Segments must arrive table by table.
func appendTo(all []inTable, t *catalog.Snapshot, seg *catalog.Segment) []inTable {
	if len(all) == 0 || all[len(all)-1].table != t {
		all = append(all, inTable{table: t})
	}
	last := &all[len(all)-1]
	last.segments = append(last.segments, seg)
	return all
}

// copy copies segments to a vault, verifies the copies, and records them in the catalog. After an error, such as a full
// vault, it still records the finished copies.
func (a *Archiver) copy(
	ctx context.Context, view *catalog.State, open *vault.Vault, v vaults.Vault, all []inTable,
) error {
	if len(all) == 0 {
		return nil
	}
	if err := a.saveKeys(ctx, view, open, v.Name); err != nil {
		return err
	}
	defer a.Engine.InUse.Keep(view)()
	c := &vaultcopy.Copier{Engine: a.Engine, Vault: open, View: view, Archive: true}
	defer c.Abort()
	ids := map[vault.Ref]catalog.SegmentID{}
	err := a.copyAll(ctx, c, all, ids)
	return errors.Join(err, a.note(ctx, open, v, ids))
}

// saveKeys writes the key ring of an encrypted lake to a vault. It skips the vault of another lake, whose archived rows
// a restore has adopted.
func (a *Archiver) saveKeys(ctx context.Context, view *catalog.State, open *vault.Vault, name string) error {
	if !view.Keys.IsEncrypted() || errors.Is(vaultcopy.CheckOwner(open, a.Cluster), vaultcopy.ErrForeign) {
		return nil
	}
	_, err := keystore.SaveToVault(open, view.Keys)
	if err != nil || view.Keys.Archives[name] == view.Keys.Ring.Revision {
		return err
	}
	return a.Engine.Must(ctx, catalog.Command{Change: &catalog.NoteArchiveKeyRing{
		Vault:    name,
		Revision: view.Keys.Ring.Revision,
	}})
}

// copyAll copies segments to a vault, and adds the copied files to ids. Unreadable segments are skipped and reported in
// the error.
func (a *Archiver) copyAll(
	ctx context.Context, c *vaultcopy.Copier, all []inTable, ids map[vault.Ref]catalog.SegmentID,
) error {
	var unread []error
	for _, in := range all {
		for _, seg := range in.segments {
			for _, id := range seg.Files() {
				ref, ok := refOf(c.View, id)
				if !ok {
					continue
				}
				err := c.Copy(ctx, id, vaultcopy.FolderOf(c.View, in.table, seg))
				_, bad := errors.AsType[*vaultcopy.SourceError](err)
				_, expired := errors.AsType[*vaultcopy.ExpiredError](err)
				switch {
				case err == nil:
					ids[ref] = id
				case bad || expired:
					unread = append(unread, err)
				default:
					return errors.Join(append(unread, err)...)
				}
			}
		}
	}
	return errors.Join(append(unread, c.End())...)
}

// note verifies files in a vault, and records the intact copies in the catalog.
func (a *Archiver) note(
	ctx context.Context, open *vault.Vault, v vaults.Vault, ids map[vault.Ref]catalog.SegmentID,
) error {
	damaged, err := open.Verify(
		func(r vault.Ref) bool { return ids[r] != 0 }, func(vault.File) error { return ctx.Err() },
	)
	if err != nil {
		return err
	}
	var errs []error
	for _, d := range damaged {
		if d.Name != "" {
			errs = append(
				errs, fmt.Errorf("%s in volume %s differs from what was written: %w", d.Name, d.Volume, d.Err),
			)
		}
	}

	var intact []catalog.SegmentID
	for ref, id := range ids {
		if open.HasArchived(ref) {
			intact = append(intact, id)
		}
	}
	return errors.Join(append(errs, a.noteCopies(ctx, v, catalog.NoteCopies{}, intact))...)
}

// maxAtOnce is the maximum number of segments in one catalog command.
const maxAtOnce = 1000

// confirm verifies that a vault has intact files for segments that were archived before, and records the result in the
// catalog.
func (a *Archiver) confirm(ctx context.Context, open *vault.Vault, v vaults.Vault, all []*catalog.Segment) error {
	if len(all) == 0 {
		return nil
	}
	wanted := map[vault.Ref]bool{}
	for _, seg := range all {
		for _, ref := range refsOf(seg) {
			wanted[ref] = true
		}
	}
	_, err := open.Verify(func(r vault.Ref) bool { return wanted[r] }, func(vault.File) error { return ctx.Err() })
	if err != nil {
		return err
	}
	return a.noteOrigins(ctx, open, v, all)
}

// noteOrigins records whether a vault has the original files of restored segments.
func (a *Archiver) noteOrigins(ctx context.Context, open *vault.Vault, v vaults.Vault, all []*catalog.Segment) error {
	var intact, lost []catalog.SegmentID
	for _, seg := range all {
		if slices.ContainsFunc(refsOf(seg), func(r vault.Ref) bool { return !open.Has(r) }) {
			lost = append(lost, seg.ID)
		} else {
			intact = append(intact, seg.ID)
		}
	}
	if err := open.CheckIndex(); err != nil && len(lost) > 0 {
		return err
	}
	return errors.Join(
		a.noteCopies(ctx, v, catalog.NoteCopies{Restored: true}, intact),
		a.noteCopies(ctx, v, catalog.NoteCopies{Restored: true, Damaged: true}, lost))
}

// refsOf returns the vault references of an archived segment's data file and deletion files.
func refsOf(seg *catalog.Segment) []vault.Ref {
	refs := []vault.Ref{vaultcopy.RefOf(seg.Archived.File, seg.Archived.Hash)}
	for _, d := range seg.Archived.DeletionFiles() {
		refs = append(refs, vaultcopy.RefOf(d.File, d.Hash))
	}
	return refs
}

// noteCopies records vault copies in the catalog, in batches. note is the template of each command.
func (a *Archiver) noteCopies(
	ctx context.Context, v vaults.Vault, note catalog.NoteCopies, ids []catalog.SegmentID,
) error {
	note.Vault = v.Name
	note.Added = v.Added
	slices.Sort(ids)
	for some := range slices.Chunk(ids, maxAtOnce) {
		note.Segments = some
		if err := a.Engine.Must(ctx, catalog.Command{Change: &note}); err != nil {
			return err
		}
	}
	return nil
}
