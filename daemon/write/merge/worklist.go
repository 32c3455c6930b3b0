package merge

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
)

// worklist follows the commits of the catalog, and keeps the partitions that have enough segments for a merge in the
// size tiers [from, to). Only new segments can cause that, so the cost follows the commits and not the size of the
// lake. It is not safe for concurrent use.
type worklist struct {
	policy   Policy // only Target is set
	from, to int

	seen    *catalog.State
	pending map[catalog.TableID]partitions
}

// partitions has partition values by their schema.PartitionKey.
type partitions map[string][]schema.PartitionValue

func newWorklist(target int64, from, to int) *worklist {
	return &worklist{
		policy:  Policy{Target: target},
		from:    from,
		to:      min(to, FinalLevel),
		seen:    catalog.NewState(),
		pending: map[catalog.TableID]partitions{},
	}
}

// tables returns the tables that have work, each with the mergeable segments of the partitions that have work.
func (w *worklist) tables(view *catalog.State) (all []*catalog.Snapshot) {
	for _, t := range view.TablesChangedSince(w.seen) {
		w.noteAdded(t)
	}
	w.seen = view

	for _, id := range slices.Sorted(maps.Keys(w.pending)) {
		if t, err := view.TableByID(id); err == nil {
			if segments := w.pendingSegments(t); len(segments) > 0 {
				all = append(all, t.Subset(segments))
				continue
			}
		}
		delete(w.pending, id)
	}
	return all
}

// noteAdded marks the partitions with new segments as pending.
func (w *worklist) noteAdded(t *catalog.Snapshot) {
	since := catalog.Version(0)
	if before, err := w.seen.TableByID(t.ID); err == nil && before.Version <= t.Version {
		since = before.Version
	}
	if w.pending[t.ID] == nil {
		w.pending[t.ID] = partitions{}
	}

	note := func(values []schema.PartitionValue) { w.pending[t.ID][schema.PartitionKey(values)] = values }
	hasMergeable := w.policy.hasMergeable(t)
	if since == 0 {
		t.PartitionsWith(fanIn, hasMergeable, note)
		return
	}
	for seg := range t.Where(func(sum mvcc.Totals) bool { return sum.ChangedAfter(since) && hasMergeable(sum) }) {
		if tier := w.policy.tier(t, seg); w.from <= tier && tier < w.to {
			note(seg.Partition)
		}
	}
}

// pendingSegments returns the mergeable segments of a table's pending partitions, and forgets the partitions without
// work.
func (w *worklist) pendingSegments(t *catalog.Snapshot) (all []*catalog.Segment) {
	// the storage tier depends on all segments of the partition
	agesTogether := t.Options.StoragePolicy != "" && len(t.PartitionBy) > 0
	left := partitions{}
	for key, values := range w.pending[t.ID] {
		segments := t.InPartition(values, w.policy.hasMergeable(t))
		if !w.fillsTier(t, segments) {
			continue
		}
		if agesTogether && !t.IsLarge() { // a large table has the age in its bounds
			segments = t.InPartition(values, func(mvcc.Totals) bool { return true })
		}
		left[key] = values
		all = append(all, segments...)
	}
	w.pending[t.ID] = left
	return all
}

// fillsTier reports whether a size tier has enough of a partition's segments for a merge.
func (w *worklist) fillsTier(t *catalog.Snapshot, segments []*catalog.Segment) bool {
	if len(segments) < fanIn {
		return false
	}
	var tiers [FinalLevel + 1][]*catalog.Segment
	for _, seg := range segments {
		tier := w.policy.tier(t, seg)
		tiers[tier] = append(tiers[tier], seg)
	}
	return slices.ContainsFunc(tiers[w.from:w.to], func(tier []*catalog.Segment) bool {
		return w.policy.isDue(t, tier)
	})
}
