package mvcc

import (
	"iter"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// ChangesSince returns the segment entries that the snapshot has and an earlier version v lacks, and the reverse, in
// table order. A segment that lost rows is in both. The cost follows the number of changes after v.
//
// ok is false if v has expired or never existed. removed is then incomplete, but added is still right.
func (t *Snapshot) ChangesSince(v base.Version) (added, removed []*Segment, ok bool) {
	from := t.set().history
	if from == nil || v > t.Version {
		return t.Segments(), nil, false
	}
	added, removed = from.changesBetween(v, t.Version)
	_, ok = FindVersion(from.Commits(), v)
	return added, removed, ok
}

func (h *History) changesBetween(old, next base.Version) (added, removed []*Segment) {
	for seg := range h.all.ChangedAfter(min(old, next)) {
		switch {
		case seg.IsIn(old) == seg.IsIn(next):
		case seg.IsIn(next):
			added = append(added, seg)
		default:
			removed = append(removed, seg)
		}
	}
	return added, removed
}

// ChangedAfter yields the entries that a version after v has added or removed. The cost follows their number.
func (t *Tree) ChangedAfter(v base.Version) iter.Seq[*Segment] {
	return t.where(func(sum Totals) bool { return sum.ChangedAfter(v) })
}

// EntriesNotIn returns at least the entries that another snapshot lacks, in table order.
func (t *Snapshot) EntriesNotIn(other *Snapshot) []*Segment {
	from := t.set().history
	if from == nil || from != other.set().history {
		return t.Segments()
	}
	own, _ := from.changesBetween(other.Version, t.Version)
	return own
}
