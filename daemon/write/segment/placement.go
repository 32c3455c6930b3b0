package segment

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// A placement group can change between the write of a stripe and its commit, above all after a join. The catalog knows
// nothing of the stripe until then, and rejects it if it is not on the group's present disks. So the writer adapts it.

// Adapt fits uncommitted stripes to the present placement groups, and reports whether any stripe has needed that. Pass
// them to Discard or Forget in the end.
func (w *Writer) Adapt(stripes []*topology.NewStripe) (wasNeeded bool) {
	for _, st := range stripes {
		wasNeeded = wasNeeded || !w.Catalog.View().Topology.IsDurable(*st)
		*st = w.complete(*st)
	}
	return wasNeeded
}

// complete adapts an uncommitted stripe to the present placement groups. If that fails, the catalog rejects the commit
// and names the missing copies.
func (w *Writer) complete(st topology.NewStripe) topology.NewStripe {
	if earlier, ok := w.completed.Load(st.ID); ok {
		st = earlier.(topology.NewStripe)
	}
	view := w.Catalog.View()
	if view.Topology.IsDurable(st) {
		return st
	}

	adapt := w.Shards.Complete
	if len(st.Parity) > 0 {
		adapt = w.assignGroup
	}
	next, err := adapt(w.ctx, view, st)
	if err != nil {
		w.Logger.Warn("a segment is missing on disks that its commit needs", "segment", st.ID, "error", err)
		return st
	}
	w.completed.Store(st.ID, next)
	return next
}

// assignGroup gives a stripe with parity a placement group on the disks that have its shards, and creates the group if
// necessary. Copying the shards would not suffice, because the empty groups of a scheme are removed when a join changes
// the default scheme. The leader rebalances the new group like any other.
func (w *Writer) assignGroup(
	ctx context.Context, view *catalog.State, st topology.NewStripe,
) (topology.NewStripe, error) {
	create := &catalog.SetGroup{
		Scheme: tiering.Scheme{Data: len(st.Placed) - len(st.Parity), Parity: len(st.Parity)},
		Disks:  st.Placed,
	}
	if disk, ok := view.Topology.Disk(st.Placed[0]); ok {
		create.Tier = disk.Tier
	}

	for {
		for _, group := range view.Topology.Groups() {
			st.Group = group.ID
			if group.Scheme == create.Scheme && view.Topology.IsDurable(st) {
				return st, nil
			}
		}

		st.Group++ // the groups are ordered by id
		create.ID = st.Group
		_, err := w.Catalog.Change(ctx, catalog.Command{Change: create})
		view = w.Catalog.View()
		if _, isTaken := view.Topology.Group(create.ID); err == nil || !isTaken {
			return st, err
		}
	}
}

// Forget ends the tracking of stripes that are, or may be, committed.
func (w *Writer) Forget(stripes []*topology.NewStripe) {
	for _, st := range stripes {
		w.completed.Delete(st.ID)
	}
}
