package mvcc

import (
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// Tombstones returns the tombstone segments that have not expired, except those that were rolled back or truncated.
// newest is the table's newest snapshot.
func (h *History) Tombstones(newest *Snapshot) Walker {
	isUndone := h.UndoneAt(newest)
	matching := Walker(h.all.Walk).Only(func(seg *Segment) bool { return seg.Tombstones && !isUndone(seg) })
	return func(enter func(*Tree) bool) iter.Seq[*Segment] {
		return matching(func(sub *Tree) bool { return sub.Totals().tombstones > 0 && enter(sub) })
	}
}

// RemovedTombstones yields the tombstone segments that the newest version lacks.
func (h *History) RemovedTombstones() iter.Seq[*Segment] {
	return h.all.where(func(sum Totals) bool { return sum.removed > 0 && sum.tombstones > 0 })
}

// IsInherited reports whether an entry has tombstones from a clone's source table.
func (h *History) IsInherited(seg *Segment) bool {
	first := &h.Commits()[0]
	return first.Operation == OperationClone && seg.Removed != 0 && seg.Removed < first.Version
}

// UndoneAt returns a test for the entries whose commit was rolled back or truncated as of a version. On a second site,
// it also holds for the entries that a backup has ended, because each backup has all tombstones that still count.
func (h *History) UndoneAt(at *Snapshot) func(*Segment) bool {
	v := at.Version
	var rollbacks [][2]base.Version // each has undone the versions between these
	for _, c := range slices.Backward(h.Commits()) {
		to, ok := c.RolledBackTo()
		if ok && c.Version <= v { // a later rollback does not count, and neither does a rollback that was undone itself
			rollbacks = append(rollbacks, [2]base.Version{to, c.Version})
			v = to
		}
	}
	return func(seg *Segment) bool {
		if seg.Removed == 0 {
			return false
		}
		if seg.Removed <= at.Commit.LastTruncate || h.OperationOf(seg.Removed) == OperationRestore {
			return true
		}
		undoes := func(r [2]base.Version) bool { return r[0] < seg.Since() && seg.Removed <= r[1] }
		return slices.ContainsFunc(rollbacks, undoes)
	}
}

// OperationOf returns the operation of a version, or "" if it has expired.
func (h *History) OperationOf(v base.Version) string {
	if i, kept := FindVersion(h.Commits(), v); kept {
		return h.Commits()[i].Operation
	}
	return ""
}

// IsAllDeleted reports whether an entry is from AllDeleted.
func (s *Segment) IsAllDeleted() bool {
	return s.Deleted != nil && s.Deleted.File == 0 && !s.IsArchived()
}

// AllDeleted returns the entry of a backup for a segment with tombstones: all rows are deleted, without a deletion
// file.
func (s Segment) AllDeleted() *Segment {
	s.Deleted = &Deleted{Version: s.Removed, Rows: s.Rows}
	s.Removed = 0
	return &s
}
