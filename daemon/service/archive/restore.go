package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/vault"
)

// wantedFrom returns the archived segments in a vault that have a pending restore request.
func wantedFrom(view *catalog.State, name string, now time.Time) (all []inTable) {
	wanted := view.Vaults.Wanted()
	if len(wanted) == 0 {
		return nil
	}
	for _, t := range view.Tables() {
		if t.Totals().Archived == 0 {
			continue
		}
		var segments []*catalog.Segment
		for id, until := range wanted {
			seg := t.Segment(id)
			if seg != nil && now.Before(until) && seg.IsArchived() && slices.Contains(seg.Archived.Vaults, name) {
				segments = append(segments, seg)
			}
		}
		t.Sort(segments)
		if len(segments) > 0 {
			all = append(all, inTable{t, segments})
		}
	}
	return all
}

// restoreAll restores the requested segments from a vault. It takes no lock, so it also works for write-protected
// vaults and a lost cluster's vaults.
func (a *Archiver) restoreAll(ctx context.Context, view *catalog.State, name string, all []inTable) error {
	v, err := a.Places.Read(ctx, view, name)
	if err != nil {
		return err
	}
	var errs []error
	for _, t := range all {
		errs = append(errs, a.restore(ctx, v, name, t))
	}
	if slices.ContainsFunc(errs, func(err error) bool { return errors.Is(err, fault.Archived) }) {
		return errors.Join(a.thaw(view, v, all), errors.Join(errs...))
	}
	return errors.Join(errs...)
}

// thaw requests the volumes of segments from an archive storage class. They stay readable for the whole restore period,
// because they are verified again before the rows leave the disks.
func (a *Archiver) thaw(view *catalog.State, v *vault.Vault, all []inTable) error {
	const margin = 24 * time.Hour
	wanted := view.Vaults.Wanted()
	files := vault.Set{}
	var keep time.Duration
	for _, in := range all {
		for _, seg := range in.segments {
			keep = max(keep, wanted[seg.ID].Sub(a.Engine.Catalog.Now()))
			for _, ref := range refsOf(seg) {
				files.Add(ref)
			}
		}
	}
	return v.Thaw(files, keep+margin)
}

// restoredBytes limits the size of one restore commit, so that progress is visible and a retry is cheap.
const restoredBytes = 1 << 30

// restore restores segments of a table in several commits.
func (a *Archiver) restore(ctx context.Context, v *vault.Vault, name string, in inTable) error {
	var errs []error
	for len(in.segments) > 0 && ctx.Err() == nil {
		n := 0
		for bytes := int64(0); n < min(len(in.segments), maxAtOnce) && bytes < restoredBytes; n++ {
			bytes += in.segments[n].Archived.Bytes
		}
		errs = append(errs, a.restoreSome(ctx, v, name, in.table, in.segments[:n]))
		in.segments = in.segments[n:]
	}
	return errors.Join(errs...)
}

// restoreSome restores segments in one commit. It skips segments that are damaged in this vault.
func (a *Archiver) restoreSome(
	ctx context.Context, v *vault.Vault, name string, t *catalog.Snapshot, segments []*catalog.Segment,
) error {
	wanted := a.Engine.Catalog.View().Vaults.Wanted()
	d := a.Engine.Committer().NewDraft(t, mvcc.OperationMerge)
	d.Detail = "restored from vault " + name
	f := vaultcopy.NewFetcher(a.Engine, v)
	defer f.Write.End()
	var damaged []error
	for _, seg := range segments {
		until, still := wanted[seg.ID]
		if !still {
			continue
		}
		source := vaultcopy.SourceOf(seg)
		source.Replaces = seg.ID
		next, err := f.Fetch(ctx, t, source)
		if fault.IsCode(err, fault.Corrupt) {
			damaged = append(damaged, err)
			continue
		}
		if err != nil {
			return err
		}
		from := *seg.Archived
		from.Until = until
		next.Archived = &from
		next.Source = seg.Source
		d.RemoveIntact(seg.ID)
	}
	if len(d.Remove) == 0 {
		return errors.Join(damaged...)
	}
	_, err := f.Commit(ctx, t, d)
	if fault.IsCode(err, fault.Conflict) { // the next step retries
		err = nil
	}
	return errors.Join(append(damaged, err)...)
}
