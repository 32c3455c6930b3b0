package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/tiering/policy"
)

// commit archives the segments whose vault copies are complete: their catalog entries no longer refer to disk files.
// Only the leader does that.
func (a *Archiver) commit(ctx context.Context, view *catalog.State, tables ...*catalog.Snapshot) error {
	if !a.Engine.Catalog.Leads() {
		return nil
	}
	changes := map[catalog.TableID][]change{}
	a.archivable(ctx, view, tables, func(t *catalog.Snapshot, seg *catalog.Segment, names []string) {
		switch {
		case seg.IsArchived():
		case hasOrigin(seg, names) && containsAll(seg.Archived.Intact, names):
			changes[t.ID] = append(changes[t.ID], again(seg, names))
		case hasAll(view, seg, names...):
			changes[t.ID] = append(changes[t.ID], archived(view, seg, names))
		}
	})

	var errs []error
	for _, t := range tables {
		errs = append(errs, a.expire(ctx, view, t))
		for some := range slices.Chunk(changes[t.ID], maxAtOnce) {
			errs = append(errs, a.replace(ctx, t, some))
		}
	}
	return errors.Join(errs...)
}

// change pairs a segment on disk with the catalog entry that replaces it once it exists only in vaults.
type change struct{ from, to *catalog.Segment }

// archived returns the catalog change that marks a segment as archived, after it was copied to the named vaults.
func archived(view *catalog.State, seg *catalog.Segment, names []string) change {
	from := mvcc.Archived{File: seg.ID, Hash: seg.Hash, Bytes: seg.Bytes, Vaults: names}
	var chain []mvcc.FileHash
	for d := range seg.Deleted.Chain() {
		ref, _ := refOf(view, d.File)
		chain = append(chain, mvcc.FileHash{File: d.File, Hash: ref.Hash})
	}
	if chain != nil {
		from.Deleted = &chain[0]
		from.Bases = chain[1:]
		from.DeletedRows = seg.Deleted.Rows
	}
	return withoutFiles(seg, from)
}

// again re-archives a restored segment: it returns an entry that refers to the original vault files.
func again(seg *catalog.Segment, names []string) change {
	from := *seg.Archived
	from.Until = time.Time{}
	from.Intact = nil
	from.Vaults = names
	return withoutFiles(seg, from)
}

func withoutFiles(seg *catalog.Segment, from mvcc.Archived) change {
	next := *seg
	next.Archived = &from
	next.Hash = from.Hash
	next.Bytes = from.Bytes
	next.Deleted = nil
	if from.Deleted != nil {
		next.Deleted = &mvcc.Deleted{Rows: from.DeletedRows}
	}
	return change{seg, &next}
}

// expire removes archived rows that are past their retention. Their files stay until the vaults are pruned.
func (a *Archiver) expire(ctx context.Context, view *catalog.State, t *catalog.Snapshot) error {
	by := tablerules.PolicyOf(t.Options)
	if by == nil || by.Delete == 0 || t.Totals().Archived == 0 {
		return nil
	}
	d := a.Engine.Committer().NewDraft(t, "delete")
	d.Expired = true
	d.Detail = "archived rows after " + policy.Text(by.Delete)
	for _, g := range a.Engine.Places.Of(ctx, t, by) {
		if g.Err != nil || !g.Expired {
			continue
		}
		for _, seg := range g.Segments {
			if seg.IsArchived() && !catalog.IsHeld(view, t.ID, seg) && len(d.Remove) < maxAtOnce {
				d.RemoveIntact(seg.ID)
			}
		}
	}
	if len(d.Remove) == 0 {
		return nil
	}
	_, err := a.Engine.Committer().Propose(ctx, d.Command())
	return err
}

// replace commits one table's swap of on-disk segments for archived catalog entries. After a write conflict, the next
// archiver run retries.
func (a *Archiver) replace(ctx context.Context, t *catalog.Snapshot, changes []change) error {
	d := a.Engine.Committer().NewDraft(t, mvcc.OperationMerge)
	for _, c := range changes {
		id, err := a.Engine.Segments().NewID()
		if err != nil {
			return err
		}
		next := *c.to
		next.ID = id
		next.From = 0
		d.AddInStripes([]catalog.Segment{next}, nil)
		d.RemoveSegment(c.from)
		d.Detail = "archived in vault " + strings.Join(next.Archived.Vaults, " and ")
	}
	_, err := a.Engine.Committer().Propose(ctx, d.Command())
	if fault.IsCode(err, fault.Conflict) {
		return nil
	}
	if err == nil {
		a.Logger.Info("segments were archived", "table", t.Name, "segments", len(changes), "detail", d.Detail)
	}
	return err
}

func containsAll(all, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(all, name) })
}
