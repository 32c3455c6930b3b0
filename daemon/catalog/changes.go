package catalog

import (
	"iter"
	"slices"
)

// ChangesSince returns the segment entries that the snapshot has and an earlier version v lacks, and the reverse, in table order. A
// segment that lost rows is in both. The cost follows the number of changes after v.
//
// ok is false if v has expired or never existed. removed is then incomplete, but added is still right.
func (t *Snapshot) ChangesSince(v Version) (added, removed []*Segment, ok bool) {
	from := t.set().table
	if from == nil || v > t.Version {
		return t.Segments(), nil, false
	}
	added, removed = from.changesBetween(v, t.Version)
	_, ok = findVersion(from.commits.View(), v)
	return added, removed, ok
}

func (t *table) changesBetween(old, next Version) (added, removed []*Segment) {
	for seg := range t.all.ChangedAfter(min(old, next)) {
		switch {
		case seg.isIn(old) == seg.isIn(next):
		case seg.isIn(next):
			added = append(added, seg)
		default:
			removed = append(removed, seg)
		}
	}
	return added, removed
}

// ChangedAfter yields the entries that a version after v has added or removed. The cost follows their number.
func (t *Tree) ChangedAfter(v Version) iter.Seq[*Segment] {
	return t.where(func(sum Totals) bool { return sum.ChangedAfter(v) })
}

// entriesNotIn returns at least the entries that another snapshot lacks, in table order.
func (t *Snapshot) entriesNotIn(other *Snapshot) []*Segment {
	from := t.set().table
	if from == nil || from != other.set().table {
		return t.Segments()
	}
	own, _ := from.changesBetween(other.Version, t.Version)
	return own
}

// isIn reports whether a table version has the entry.
func (s *Segment) isIn(v Version) bool { return s.Since() <= v && (s.Removed == 0 || v < s.Removed) }

// ChangedTables returns the ids of the tables that were created, changed, renamed or dropped after a Raft index, in ascending order.
// Expiry of old versions is a change. The index must be from the same Lineage.
//
// ok is false if the node does not remember that far back, or has not reached the index. The caller must then list all tables.
func (s *State) ChangedTables(after uint64) (ids []TableID, ok bool) {
	log := s.TableStore.changes
	if after < log.horizon || after > s.index {
		return nil, false
	}
	for _, c := range []*tableChange{log.recent, log.older} {
		for ; c != nil && c.index > after; c = c.previous {
			ids = append(ids, c.table)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), true
}

// TablesChangedSince returns the newest snapshots of at least the tables that were created or changed after an earlier state.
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

// changeLog lists the latest changes of tables, newest first. It is local to a process: Raft snapshots omit it, and no command reads it.
type changeLog struct {
	index         uint64 // of the command that is being applied
	horizon       uint64 // changes up to this index may be missing
	recent, older *tableChange
	len           int // of recent
}

type tableChange struct {
	table    TableID
	index    uint64
	previous *tableChange
}

// keptChanges is the minimum number of table changes that a changeLog keeps.
const keptChanges = 1 << 14

func (l *changeLog) add(table TableID) {
	if l.len == keptChanges {
		if l.older != nil {
			l.horizon = l.older.index
		}
		*l = changeLog{index: l.index, horizon: l.horizon, older: l.recent}
	}
	l.recent = &tableChange{table, l.index, l.recent}
	l.len++
}
