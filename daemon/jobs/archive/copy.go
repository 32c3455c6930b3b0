package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/jobs/transfer"
	"github.com/tarnlake/tarn/tiering/vault"
)

// missing is what a vault does not have, as far as the catalog knows.
type missing struct {
	segments []inTable          // to copy
	restored []*catalog.Segment // whose files the vault had before they were restored
	archived []inTable          // that only other vaults have, because the policy has changed
}

func (m missing) isEmpty() bool { return len(m.segments)+len(m.restored)+len(m.archived) == 0 }

// missing returns what each vault is to have and does not.
func (a *Archiver) missing(ctx context.Context, view *catalog.State) map[string]missing {
	all := map[string]missing{}
	a.archivable(ctx, view, func(t *catalog.Snapshot, seg *catalog.Segment, names []string) {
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

// appendTo adds a segment of the table that is the last in the list, or comes next.
func appendTo(all []inTable, t *catalog.Snapshot, seg *catalog.Segment) []inTable {
	if len(all) == 0 || all[len(all)-1].table != t {
		all = append(all, inTable{table: t})
	}
	last := &all[len(all)-1]
	last.segments = append(last.segments, seg)
	return all
}

// copy copies segments to a vault, reads them back, and notes in the catalog that the vault has them. After an error, such as a full vault,
// this concerns those before it.
func (a *Archiver) copy(ctx context.Context, view *catalog.State, open *vault.Vault, v catalog.Vault, all []inTable) error {
	if len(all) == 0 {
		return nil
	}
	defer a.Engine.InUse.Keep(view)()
	c := &transfer.Copier{Engine: a.Engine, Vault: open, View: view, Archive: true}
	defer c.Abort()
	ids := map[vault.Ref]catalog.SegmentID{}
	err := a.copyAll(ctx, c, all, ids)
	return errors.Join(err, a.note(ctx, open, v, ids))
}

// copyAll copies segments, and adds their files to ids. Those that cannot be read are left out, and are in the error.
func (a *Archiver) copyAll(ctx context.Context, c *transfer.Copier, all []inTable, ids map[vault.Ref]catalog.SegmentID) error {
	var unread []error
	for _, in := range all {
		for _, seg := range in.segments {
			for _, id := range []catalog.SegmentID{seg.ID, seg.DeletedFile()} {
				ref, ok := refOf(c.View, id)
				if !ok {
					continue
				}
				err := c.Copy(ctx, id, transfer.FolderOf(in.table, seg))
				_, bad := errors.AsType[*transfer.SourceError](err)
				_, expired := errors.AsType[*transfer.ExpiredError](err)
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

// note reads files back, and records those that are there and intact.
func (a *Archiver) note(ctx context.Context, open *vault.Vault, v catalog.Vault, ids map[vault.Ref]catalog.SegmentID) error {
	damaged, err := open.Verify(func(r vault.Ref) bool { return ids[r] != 0 }, func(vault.File) error { return ctx.Err() })
	if err != nil {
		return err
	}
	var errs []error
	for _, d := range damaged {
		if d.Name != "" {
			errs = append(errs, fmt.Errorf("%s in volume %s differs from what was written: %w", d.Name, d.Volume, d.Err))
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

// maxAtOnce limits the segments of a command.
const maxAtOnce = 1000

// confirm reads the files of restored segments back, and notes whether the vault has them.
func (a *Archiver) confirm(ctx context.Context, open *vault.Vault, v catalog.Vault, all []*catalog.Segment) error {
	if len(all) == 0 {
		return nil
	}
	wanted := map[vault.Ref]bool{}
	for _, seg := range all {
		for _, ref := range refsOf(seg) {
			wanted[ref] = true
		}
	}
	if _, err := open.Verify(func(r vault.Ref) bool { return wanted[r] }, func(vault.File) error { return ctx.Err() }); err != nil {
		return err
	}
	return a.noteOrigins(ctx, open, v, all)
}

// noteOrigins notes whether a vault has the files of restored segments.
func (a *Archiver) noteOrigins(ctx context.Context, open *vault.Vault, v catalog.Vault, all []*catalog.Segment) error {
	var intact, lost []catalog.SegmentID
	for _, seg := range all {
		if slices.ContainsFunc(refsOf(seg), func(r vault.Ref) bool { return !open.Has(r) }) {
			lost = append(lost, seg.ID)
		} else {
			intact = append(intact, seg.ID)
		}
	}
	return errors.Join(
		a.noteCopies(ctx, v, catalog.NoteCopies{Restored: true}, intact),
		a.noteCopies(ctx, v, catalog.NoteCopies{Restored: true, Damaged: true}, lost))
}

// refsOf returns the files of a segment in its vaults.
func refsOf(seg *catalog.Segment) []vault.Ref {
	refs := []vault.Ref{transfer.RefOf(seg.Archived.File, seg.Archived.Hash)}
	if d := seg.Archived.Deleted; d != nil {
		refs = append(refs, transfer.RefOf(d.File, d.Hash))
	}
	return refs
}

// noteCopies notes the copies of segments in a vault as note says, some in each command.
func (a *Archiver) noteCopies(ctx context.Context, v catalog.Vault, note catalog.NoteCopies, ids []catalog.SegmentID) error {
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
