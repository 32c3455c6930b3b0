package catalog

import (
	"reflect"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A replica is a table with the position naming.SyncLock. See docs/internals/streams.md.

// checkReplicas rejects a command that has changed a replica without moving or dropping its lock. A second site copies
// replicas instead.
func checkReplicas(s *State, before *State, changed []TableID) error {
	if s.follow != nil || before.follow != nil {
		return nil
	}
	for _, id := range changed {
		old, existed := before.TableStore.tables.Get(id)
		now := s.TableStore.tableEvenDropped(id)
		if !existed || now == nil { // only temporary tables and tables without rows are purged at once
			continue
		}
		oldLock, isReplica := old.positions.Get(naming.SyncLock)
		lock, _ := now.positions.Get(naming.SyncLock)
		if !isReplica || lock != oldLock {
			continue
		}
		isDropped := !s.TableStore.tables.Contains(id)
		if isDropped || now.changedRowsAfter(old.newest.Version) || !now.isDefinedLike(old) {
			return fault.Errorf(fault.Unsupported, "table %q is a replica, and only tarn sync changes it", old.name).
				WithHint("tarn sync detach %s", fault.ShellWord(old.name))
		}
	}
	return nil
}

func (t *tableState) changedRowsAfter(v Version) bool {
	return slices.ContainsFunc(t.commitsAfter(v), Commit.ChangesRows)
}

// isDefinedLike reports whether a replica has kept the part of its definition that follows the source, and has gained
// no storage policy that removes rows.
func (t *tableState) isDefinedLike(old *tableState) bool {
	a := old.options
	b := t.options
	sameColumns := slices.EqualFunc(t.newest.Schema.Fields, old.newest.Schema.Fields, isSameExceptComment)
	sameConstraints := slices.Equal(a.PrimaryKey, b.PrimaryKey) && reflect.DeepEqual(a.Checks, b.Checks)
	sameOptions := a.SequenceBy == b.SequenceBy && a.Topic == b.Topic
	keepsRows := a.StoragePolicy == b.StoragePolicy || !tablekind.RemovesRows(b)
	return t.name == old.name && sameColumns && sameConstraints && sameOptions && keepsRows
}

func isSameExceptComment(a, b schema.Field) bool {
	return a.ID == b.ID &&
		a.Name == b.Name &&
		a.Nullable == b.Nullable &&
		a.Default == b.Default &&
		a.Declared == b.Declared &&
		arrow.TypeEqual(a.Type, b.Type)
}

// IsReplica reports whether a name belongs to a replica.
func IsReplica(s *State, name string) bool {
	t, ok := s.findTable(name)
	return ok && t.positions.Contains(naming.SyncLock)
}

// SyncStates returns the tables with the state of a replication, sorted by name.
func (ts *TableStore) SyncStates() []*Snapshot { return ts.snapshotsOf(ts.syncStates) }

// SyncTablesMovedAfter returns the positions naming.SyncTablePrefix… of all replications that have moved after a Raft
// index.
func (ts *TableStore) SyncTablesMovedAfter(index uint64) (moved []wire.Position) {
	for _, id := range ts.syncStates.Keys() {
		for name, p := range ts.tableEvenDropped(id).positions.From(naming.SyncTablePrefix) {
			if strings.HasPrefix(name, naming.SyncTablePrefix) && p.Index > index {
				moved = append(moved, p.Position)
			}
		}
	}
	return moved
}

// rulesOfCopy returns the rules for the new copy of a replica, to which the replica's masks and policies do not apply.
// Only its creator and administrators may read the copy. A creator with the role writer owns nothing, but then no
// writer is restricted on the replica.
func rulesOfCopy(s *State, replica string, own *wire.Rules) *wire.Rules {
	if _, exists := s.findTable(replica); !exists {
		return own
	}
	if who := s.caller(); who.Owner == "" && !who.IsAdmin() {
		return own
	}
	return rights.OwnerOnly(own, nil)
}
