package mvcc

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/internal/schema"
)

// A table version has one Tree of its segments for each kind of search. Kinds with the same order share a tree.
const (
	byPosition  = iota // table order
	byID               // segment id
	byPartition        // partition, then sort key
	byKey              // primary key
	treeKinds
)

// segmentTrees has the trees of a table's newest version.
type segmentTrees [treeKinds]*Tree

// update is Tree.update for all trees.
func (trees segmentTrees) update(remove, add []*Segment) segmentTrees {
	return trees.mapTrees(func(tree *Tree) *Tree { return tree.update(remove, add) })
}

// mapTrees returns the result of change for each tree.
func (trees segmentTrees) mapTrees(change func(*Tree) *Tree) (next segmentTrees) {
	for kind, tree := range trees {
		if same := slices.Index(trees[:kind], tree); same >= 0 {
			next[kind] = next[same]
		} else {
			next[kind] = change(tree)
		}
	}
	return next
}

// sortedBy rebuilds the trees whose order has changed, as after a new sort key.
func (trees segmentTrees) sortedBy(orders [treeKinds]treeOrder) segmentTrees {
	for kind, o := range orders {
		if same := slices.Index(orders[:kind], o); same >= 0 {
			trees[kind] = trees[same]
		} else if trees[kind].order() != o {
			trees[kind] = newTree(o, slices.Collect(trees[byPosition].All()))
		}
	}
	return trees
}

// treeOrders returns the order of each kind of tree.
func (t *Snapshot) treeOrders() (orders [treeKinds]treeOrder) {
	orders[byID].id = true
	orders[byPartition].partition = len(t.PartitionBy)+len(t.FormerPartitions) > 0 // old versions share the order
	if len(t.SortBy) > 0 {
		orders[byPartition].field = t.SortBy[0].FieldID
	}
	if key := t.Options.PrimaryKey; len(key) > 0 && t.Schema.Index(key[0]) >= 0 {
		orders[byKey].field = t.Schema.Fields[t.Schema.Index(key[0])].ID
	}
	return orders
}

// NeedsNewTree reports whether a later definition of the table needs a tree in a new order. Building it reads all
// entries.
func (t *Snapshot) NeedsNewTree(next *Snapshot) bool {
	old := t.treeOrders()
	orders := next.treeOrders()
	for kind, o := range orders {
		if o != old[kind] && !slices.Contains(orders[:kind], o) {
			return true
		}
	}
	return false
}

// segmentSet has the segments of a Snapshot. Its trees are built on first use.
type segmentSet struct {
	build func(kind int) *Tree
	trees [treeKinds]struct {
		sync.Once
		*Tree
	}

	history   *History // nil: the segments were listed, see Snapshot.WithSegments
	list      []*Segment
	positions func() map[base.SegmentID]int // the indexes of listed segments, which may have any order
}

// segmentsAt returns the segments of a retained version. An old version's trees are the newest trees with the later
// changes undone.
func (h *History) segmentsAt(v base.Version) *segmentSet {
	return &segmentSet{history: h, build: func(kind int) *Tree {
		newest := h.LastCommit().Version
		if v == newest {
			return h.live[kind]
		}
		return h.live[kind].update(h.changesBetween(v, newest))
	}}
}

// listedSegments returns a set whose table order is the list order.
func listedSegments(list []*Segment) *segmentSet {
	return &segmentSet{
		list: list,
		build: func(kind int) *Tree {
			if kind == byPosition {
				return (*Tree)(btree.New(treeOrder{}, list))
			}
			return newTree(treeOrder{id: kind == byID, partition: kind == byPartition}, list)
		},
		positions: sync.OnceValue(func() map[base.SegmentID]int {
			all := make(map[base.SegmentID]int, len(list))
			for i, seg := range list {
				all[seg.ID] = i
			}
			return all
		}),
	}
}

var noSegments = listedSegments(nil)

func (s *segmentSet) tree(kind int) *Tree {
	lazy := &s.trees[kind]
	lazy.Do(func() { lazy.Tree = s.build(kind) })
	return lazy.Tree
}

func (t *Snapshot) set() *segmentSet { return cmp.Or(t.segments, noSegments) }

// All yields all segments in table order: by the version that added them, then by id. It takes linear time, so a
// statement should use Search, Segment or SegmentAt instead.
func (t *Snapshot) All() iter.Seq[*Segment] {
	if set := t.set(); set.history != nil {
		return set.tree(byPosition).All()
	}
	return slices.Values(t.set().list)
}

// Segments returns a new slice with the results of All. It takes linear time and memory.
func (t *Snapshot) Segments() []*Segment { return slices.Collect(t.All()) }

// SegmentCount returns the number of segments.
func (t *Snapshot) SegmentCount() int { return t.set().tree(byPosition).Len() }

// Totals returns the summary of all segments. Do not change it, because it is shared.
func (t *Snapshot) Totals() *Totals { return t.set().tree(byPosition).Totals() }

// Bounds is Tree.Bounds for all segments.
func (t *Snapshot) Bounds() []*Segment { return t.set().tree(byPosition).Bounds() }

// History returns all retained versions of the snapshot's table, or nil if the segments were listed.
func (t *Snapshot) History() *History { return t.set().history }

// Bytes returns the size of the segments and their deletion files.
func (t *Snapshot) Bytes() int64 { return t.Totals().Bytes + t.Totals().DeletionBytes }

// Partitions returns the number of non-empty partitions.
func (t *Snapshot) Partitions() int { return t.set().tree(byPartition).Totals().partitions }

// SegmentAt returns Segments()[i], in logarithmic time.
func (t *Snapshot) SegmentAt(i int) *Segment { return t.set().tree(byPosition).node().At(i) }

// Segment returns the entry of a segment, or nil, in logarithmic time.
func (t *Snapshot) Segment(id base.SegmentID) *Segment {
	return t.set().tree(byID).firstOf(id, 0)
}

// IndexOf returns the index in Segments of the entry with seg's id, or -1, in logarithmic time. seg may be from another
// version.
func (t *Snapshot) IndexOf(seg *Segment) int {
	own := t.Segment(seg.ID)
	switch set := t.set(); {
	case own == nil:
		return -1
	case set.history == nil:
		return set.positions()[seg.ID]
	default:
		_, rank, _ := set.tree(byPosition).node().Find(own)
		return rank
	}
}

// Named returns the segments with these ids, in table order. A missing segment is fault.InvalidArgument.
func (t *Snapshot) Named(ids []string) ([]*Segment, error) {
	found := make([]*Segment, len(ids))
	for i, text := range ids {
		id, _ := base.ParseSegmentID(text) // no segment has id 0
		found[i] = t.Segment(id)
		if found[i] == nil {
			return nil, fault.Errorf(fault.InvalidArgument, "segment %s is not part of table %s at version %d",
				text, t.Name, t.Version).
				WithHint("tarn segment list %s", fault.ShellWord(t.Name))
		}
	}
	t.Sort(found)
	return slices.CompactFunc(found, func(a, b *Segment) bool { return a.ID == b.ID }), nil
}

// Sort puts some of the snapshot's segments into table order.
func (t *Snapshot) Sort(segments []*Segment) {
	if t.set().history != nil {
		slices.SortFunc(segments, CompareSegments)
		return
	}
	positions := t.set().positions()
	slices.SortFunc(segments, func(a, b *Segment) int { return positions[a.ID] - positions[b.ID] })
}

// Search returns the tree of all segments that has the narrowest Bounds for a search by these columns.
func (t *Snapshot) Search(fields ...int32) *Tree {
	set := t.set()
	orders := t.treeOrders()
	partitions := func(field int32) bool {
		return slices.ContainsFunc(t.PartitionBy, func(p schema.Transform) bool { return p.FieldID == field })
	}

	switch key := orders[byKey].field; {
	case set.history == nil: // sorting would cost more than it saves
	case slices.Contains(fields, key) && !partitions(key):
		return set.tree(byKey)
	case slices.Contains(fields, orders[byPartition].field), slices.ContainsFunc(fields, partitions):
		return set.tree(byPartition)
	}
	return set.tree(byPosition)
}

// InPartition returns a partition's segments that match a monotonic predicate (see Where), in table order.
func (t *Snapshot) InPartition(values []schema.PartitionValue, holds func(Totals) bool) (found []*Segment) {
	mayMatch := func(sub *Tree) bool { return holds(*sub.Totals()) }
	for seg := range t.WalkPartition(values, mayMatch) {
		if holds(TotalsOf(seg)) {
			found = append(found, seg)
		}
	}
	t.Sort(found)
	return found
}

// WalkPartition is Tree.Walk for the segments of one partition. The subtrees at its ends may include other partitions.
func (t *Snapshot) WalkPartition(values []schema.PartitionValue, enter func(*Tree) bool) iter.Seq[*Segment] {
	isInside := func(seg *Segment) bool { return slices.Equal(seg.Partition, values) }
	walk := Walker(t.set().tree(byPartition).Walk).Only(isInside)
	return walk(func(sub *Tree) bool {
		if comparePartitions(sub.First.Partition, values) > 0 {
			return false
		}
		if comparePartitions(values, sub.Totals().last.Partition) > 0 {
			return false
		}
		return enter(sub)
	})
}

// PartitionsWith yields each partition in which at least n segments match a monotonic predicate (see Where). The result
// may include false positives and duplicates.
func (t *Snapshot) PartitionsWith(n int, holds func(Totals) bool, yield func([]schema.PartitionValue)) {
	enter := func(sub *Tree) bool {
		sum := sub.Totals()
		longest := sub.Len() - sum.partitions + 1
		if holds(*sum) && longest < n { // only the partitions at its ends can have more
			yield(sub.First.Partition)
			yield(sum.last.Partition)
		}
		return holds(*sum) && longest >= n
	}

	var current []schema.PartitionValue
	count := 0
	for seg := range t.set().tree(byPartition).Walk(enter) {
		if !slices.Equal(seg.Partition, current) {
			current = seg.Partition
			count = 0
		}
		count += base.Btoi(holds(TotalsOf(seg)))
		if count == n {
			yield(current)
		}
	}
}

// Where yields the segments whose Totals match a predicate, in table order. The predicate prunes subtrees, so it must
// be monotonic: if it matches a segment, it must match every subtree that contains the segment.
func (t *Snapshot) Where(holds func(Totals) bool) iter.Seq[*Segment] {
	return t.set().tree(byPosition).where(holds)
}

// InVaults yields the segments that are archived or were restored from an archive, in table order.
func (t *Snapshot) InVaults() iter.Seq[*Segment] {
	return t.set().tree(byPosition).InVaults()
}

// StateHash implements statehash.Hasher. The other trees are indexes of the same entries.
func (trees segmentTrees) StateHash() statehash.Hash { return statehash.Of(trees[byPosition]) }
