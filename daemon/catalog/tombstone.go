package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Tombstones returns the tombstone segments of a table, except those that were rolled back or truncated.
func (ts *TableStore) Tombstones(id TableID) mvcc.Walker {
	t, ok := ts.tables.Get(id)
	if !ok {
		return new(Snapshot).Search().Walk
	}
	return t.Tombstones(t.newest)
}

// retainTombstones makes the table's tombstones outlast their versions, from protocol 2 on.
func (s *versionSelection) retainTombstones(state *State, now time.Time) {
	if state.Protocol() >= 2 {
		s.RetainTombstones(now, s.table.tombstoneMark)
	}
}

// RemovedTombstones returns the tombstone segments that apply to a table version, but that a merge has removed.
// Clones and backups keep them, because they have no other versions. The entries are copies, in table order.
func (ts *TableStore) RemovedTombstones(at *Snapshot) (found []*Segment) {
	t, ok := ts.tables.Get(at.ID)
	if !ok || len(at.Options.PrimaryKey) == 0 {
		return nil
	}
	isUndone := t.UndoneAt(at)
	for seg := range t.RemovedTombstones() {
		isGone := seg.Removed <= at.Version && at.Segment(seg.ID) == nil
		if !isGone || isUndone(seg) || seg.IsArchived() {
			continue
		}
		if t.checkOlderSegment(seg, at.Schema.ID) == nil {
			found = append(found, new(*seg))
		}
	}
	return slices.CompactFunc(found, func(a, b *Segment) bool { return a.ID == b.ID }) // a rollback adds a second entry
}
