package mvcc

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// FinalLevel is the level of a segment that is large enough, and is not merged with other segments again.
const FinalLevel = 9

// treeSummary is computed on first use for a subtree in memory, and is stored with the reference to a subtree in a
// manifest.
type treeSummary struct {
	totals atomic.Pointer[Totals]
	bounds atomic.Pointer[[]*Segment]

	// digest is a *TreeDigest, only for trees in table order. It is rarely read, and each importer would compile an
	// atomic.Pointer.
	digest atomic.Value
}

// Totals summarizes the entries of a Tree.
type Totals struct {
	Rows     int64 // including deleted rows
	Bytes    int64
	Archived int   // entries with Segment.Archived: archived or restored
	Fresh    int   // entries of level 0
	Final    int   // entries of FinalLevel
	Smallest int64 // bytes of the smallest segment below FinalLevel; math.MaxInt64: none

	Revised       int   // see Segment.IsRevised
	RevisedSpace  int64 // disk space of the revised entries that are live, without deletion files
	DeletionBytes int64 // see Deleted.Bytes

	last       *Segment     // may have only the fields of the table order, and Partition
	partitions int          // runs of entries with the same partition values
	changed    base.Version // the newest version that added or removed an entry
	plainSpace int64        // disk space of the entries that are not revised

	removed    int     // entries that only old versions have
	tombstones int     // entries with Segment.Tombstones
	deletions  idRange // includes the ids of all deletion files
}

// idRange is a closed interval of file ids. The zero value is empty.
type idRange struct{ low, high base.SegmentID }

func (r idRange) union(o idRange) idRange {
	return idRange{min(cmp.Or(r.low, o.low), cmp.Or(o.low, r.low)), max(r.high, o.high)}
}

func (r idRange) containsAny(sorted []base.SegmentID) bool {
	i, _ := slices.BinarySearch(sorted, r.low)
	return i < len(sorted) && sorted[i] <= r.high
}

// ChangedAfter reports whether a version after v has added or removed an entry.
func (t *Totals) ChangedAfter(v base.Version) bool { return t.changed > v }

// Totals returns the summary of all entries. Do not change it, because it is shared. After a commit, only the changed
// paths are summarized again.
func (t *Tree) Totals() *Totals {
	if known := t.Summary.totals.Load(); known != nil {
		return known
	}

	sum := &Totals{Smallest: math.MaxInt64}
	_, entries := t.node().Items()
	for _, seg := range entries {
		sum.add(seg, TotalsOf(seg))
	}
	for _, child := range t.Children() {
		sum.add(child.First, *child.Totals())
	}
	t.Summary.totals.Store(sum)
	return sum
}

// TotalsOf returns the totals of a single entry.
func TotalsOf(seg *Segment) Totals {
	t := Totals{
		Rows:       seg.Rows,
		Bytes:      seg.Bytes,
		Archived:   base.Btoi(seg.Archived != nil),
		Smallest:   math.MaxInt64,
		Fresh:      base.Btoi(seg.Level == 0),
		Final:      base.Btoi(seg.Level >= FinalLevel),
		tombstones: base.Btoi(seg.Tombstones),
		last:       seg,
		partitions: 1,
		changed:    max(seg.Since(), seg.Removed),
		Revised:    base.Btoi(seg.IsRevised()),
		removed:    base.Btoi(seg.Removed != 0),
	}
	if seg.Level < FinalLevel && !seg.IsArchived() {
		t.Smallest = seg.Bytes
	}
	switch {
	case seg.IsArchived() || seg.Removed != 0:
	case seg.IsRevised():
		t.RevisedSpace = DiskSpace(seg.Bytes)
	default:
		t.plainSpace = DiskSpace(seg.Bytes)
	}
	for d := range seg.Deleted.Chain() {
		t.deletions = t.deletions.union(idRange{d.File, d.File})
		t.DeletionBytes += d.Bytes
	}
	return t
}

// add includes the totals of the following entries, which begin with first.
func (t *Totals) add(first *Segment, next Totals) {
	t.Rows += next.Rows
	t.Bytes += next.Bytes
	t.Archived += next.Archived
	t.Fresh += next.Fresh
	t.Final += next.Final
	t.Smallest = min(t.Smallest, next.Smallest)
	continuesPartition := t.last != nil && slices.Equal(t.last.Partition, first.Partition)
	t.partitions += next.partitions - base.Btoi(continuesPartition)
	t.last = next.last
	t.changed = max(t.changed, next.changed)
	t.Revised += next.Revised
	t.plainSpace += next.plainSpace
	t.removed += next.removed
	t.tombstones += next.tombstones
	t.RevisedSpace += next.RevisedSpace
	t.DeletionBytes += next.DeletionBytes
	t.deletions = t.deletions.union(next.deletions)
}

// IsRevised reports whether a segment was removed or lost rows. Otherwise the entry shares no file with another entry
// of its table, and is in every version from Added on, so retention need not visit it.
func (s *Segment) IsRevised() bool { return s.Removed != 0 || s.From != 0 || s.Deleted != nil }

// where yields the entries whose own Totals satisfy a condition, which must then hold for all subtrees that contain
// them.
func (t *Tree) where(holds func(Totals) bool) iter.Seq[*Segment] {
	matching := Walker(t.Walk).Only(func(seg *Segment) bool { return holds(TotalsOf(seg)) })
	return matching(func(sub *Tree) bool { return holds(*sub.Totals()) })
}

// RevisedAfter yields the entries for which IsRevised holds, and that a version after v has added or removed.
func (t *Tree) RevisedAfter(v base.Version) iter.Seq[*Segment] {
	return t.where(func(sum Totals) bool { return sum.Revised > 0 && sum.changed > v })
}

// InVaults yields the entries that are archived or were restored from an archive.
func (t *Tree) InVaults() iter.Seq[*Segment] {
	return t.where(func(sum Totals) bool { return sum.Archived > 0 })
}

// PlainSpaceAt returns the disk space of a version's entries that were never revised. The tree is in table order.
func (t *Tree) PlainSpaceAt(v base.Version) (space int64) {
	straddles := func(sub *Tree) bool {
		if sum := sub.Totals(); sum.last.Added <= v {
			space += sum.plainSpace
			return false
		}
		return sub.First.Added <= v
	}
	for seg := range t.Walk(straddles) {
		if seg.Added <= v {
			space += TotalsOf(seg).plainSpace
		}
	}
	return space
}

// Bounds describes the rows of all entries as if the segments of each schema were concatenated, so that code that
// prunes a segment also prunes a subtree. Each result has:
//
//   - SchemaID, Rows and Deleted.Rows;
//   - Zones, for the columns whose zone maps are known in all segments;
//   - Partition, cut to the leading values that all segments share;
//   - Except, if any entry has it.
//
// It has no id and no file. Do not change the results, because they are shared.
func (t *Tree) Bounds() []*Segment {
	if known := t.Summary.bounds.Load(); known != nil {
		return *known
	}

	_, entries := t.node().Items()
	all := extendBounds(nil, entries)
	for _, child := range t.Children() {
		all = extendBounds(all, child.Bounds())
	}
	t.Summary.bounds.Store(&all)
	return all
}

func extendBounds(all, segments []*Segment) []*Segment {
	for _, seg := range segments {
		if i := slices.IndexFunc(all, func(b *Segment) bool { return b.SchemaID == seg.SchemaID }); i >= 0 {
			all[i].extend(seg)
			continue
		}
		all = append(all, &Segment{
			SchemaID:  seg.SchemaID,
			Rows:      seg.Rows,
			Deleted:   seg.Deleted,
			Zones:     slices.Clone(seg.Zones),
			Partition: seg.Partition,
			Except:    seg.Except,
		})
	}
	return all
}

// extend includes a segment in the bounds s.
func (s *Segment) extend(seg *Segment) {
	if seg.Deleted != nil {
		s.Deleted = &Deleted{Rows: s.Rows - s.LiveRows() + seg.Deleted.Rows}
	}
	s.Rows += seg.Rows
	s.Except = cmp.Or(s.Except, seg.Except)

	prefixLen := 0
	for prefixLen < min(len(s.Partition), len(seg.Partition)) && s.Partition[prefixLen] == seg.Partition[prefixLen] {
		prefixLen++
	}
	s.Partition = s.Partition[:prefixLen]

	known := s.Zones[:0]
	others := seg.Zones
	for _, f := range s.Zones { // both are ordered by field
		for len(others) > 0 && others[0].Field < f.Field {
			others = others[1:]
		}
		if len(others) > 0 && others[0].Field == f.Field {
			f.Zone = f.Merge(others[0].Zone)
			known = append(known, f)
		}
	}
	s.Zones = known
}
