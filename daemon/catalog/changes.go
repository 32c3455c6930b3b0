package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/tuning"
)

// ChangedTables returns the ids of the tables that were created, changed, renamed or dropped after a Raft index, in
// ascending order. Expiry of old versions is a change. The index must be from the same Lineage.
//
// ok is false if the node does not remember that far back, or has not reached the index. The caller must then list all
// tables.
func (s *State) ChangedTables(after uint64) (ids []TableID, ok bool) {
	return s.changedTables(after, false)
}

// TablesWithChangedAccess is like ChangedTables, but returns only the tables that were renamed or dropped, or whose
// rules have changed.
func (s *State) TablesWithChangedAccess(after uint64) (ids []TableID, ok bool) {
	return s.changedTables(after, true)
}

func (s *State) changedTables(after uint64, onlyAccess bool) (ids []TableID, ok bool) {
	log := s.TableStore.changes
	if after < log.horizon || after > s.index {
		return nil, false
	}
	for _, c := range []*tableChange{log.recent, log.older} {
		for ; c != nil && c.index > after; c = c.previous {
			if c.changesAccess || !onlyAccess {
				ids = append(ids, c.table)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), true
}

// TablesChangedSince returns the newest snapshots of at least the tables that were created or changed after an earlier
// state.
func (s *State) TablesChangedSince(before *State) (changed []*Snapshot) {
	ids, ok := s.ChangedTables(before.index)
	if !ok || before.recovery.ID != s.recovery.ID {
		return s.Tables()
	}
	for _, id := range ids {
		if t, ok := s.TableStore.tables.Get(id); ok {
			changed = append(changed, t.newest)
		}
	}
	return changed
}

// changeLog lists the latest changes of tables, newest first. It is local to a process: Raft snapshots omit it, and no
// command reads it.
type changeLog struct {
	index         uint64 // the Raft index of the command that is being applied
	horizon       uint64 // changes up to this index may be missing
	recent, older *tableChange
	len           int // the number of changes in recent
}

// tableChange is an element of a changeLog's linked lists, which successive states share.
type tableChange struct {
	table    TableID
	index    uint64
	previous *tableChange

	changesAccess bool
}

// keptChanges is the minimum number of table changes that a changeLog keeps.
const keptChanges = 1 << 14

// since returns the tables that were changed after an earlier copy of the log, in ascending order.
func (l changeLog) since(before changeLog) (ids []TableID) {
	for _, c := range []*tableChange{l.recent, l.older} {
		for ; c != nil && c != before.recent; c = c.previous {
			ids = append(ids, c.table)
		}
		if c != nil {
			break
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (l *changeLog) add(table TableID, changesAccess bool) {
	if l.len == tuning.Window(keptChanges) {
		if l.older != nil {
			l.horizon = l.older.index
		}
		*l = changeLog{index: l.index, horizon: l.horizon, older: l.recent}
	}
	l.recent = &tableChange{table: table, index: l.index, previous: l.recent, changesAccess: changesAccess}
	l.len++
}

// Difference returns the rows that consecutive versions of a table have added and removed, with the columns of t, its
// newest version. Both contain the rows that were written again.
func (s *State) Difference(t *Snapshot, versions []Commit) (added, removed *Snapshot, _ error) {
	before, after, err := s.snapshotsAround(t.Name, versions)
	if err != nil {
		return nil, nil, err
	}

	gained := after.Except(before).Segments()
	if versions[0].Operation != mvcc.OperationRollback { // only a rollback undeletes rows
		gained = slices.DeleteFunc(gained, func(seg *Segment) bool { return seg.Except != nil })
	}
	added = s.TableStore.WithRestored(after.WithSegments(gained))
	removed = s.TableStore.WithRestored(before.Except(after))
	added.Schema = t.Schema
	removed.Schema = t.Schema
	return added, removed, nil
}

// snapshotsAround returns a table before and after some consecutive versions.
func (s *State) snapshotsAround(table string, versions []Commit) (before, after *Snapshot, err error) {
	before, err = s.Snapshot(table, expr.At{Version: int64(versions[0].Previous())})
	if err != nil {
		return nil, nil, err
	}
	after, err = s.Snapshot(table, expr.At{Version: int64(versions[len(versions)-1].Version)})
	return before, after, err
}
