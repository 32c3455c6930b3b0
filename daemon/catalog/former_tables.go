package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/naming"
)

// A reader may know only a table's name and a version number, which is also the id of an Iceberg snapshot. So from
// protocol 2 on, a number never comes to mean other rows under the same name:
//
//	DROP TABLE t at version 40; CREATE TABLE t    the new table begins at version 41
//	a table at version 5 is renamed to t          it continues at 41, and its numbers up to 5 are ambiguous
//	a restore, a promotion or a recovery          the last version is unknown, so the table skips reservedVersions

// formerTable is the last version that a table has had under a name. Its JSON is part of the disk format.
type formerTable struct {
	Name    string  `json:"name"`
	Table   TableID `json:"table"` // 0: several tables
	Version Version `json:"version"`
}

const (
	maxFormerTables = 10_000

	// maxFormerTablesPerName keeps a job that replaces a table each minute from evicting the other names.
	maxFormerTablesPerName = 3

	// reservedVersions is three weeks of 50 commits a second. It is not larger, because Iceberg's readers parse a
	// version hint as an int32.
	reservedVersions = 100_000_000
)

// keepsVersionsUnique reports whether readers outside the cluster may rely on the version numbers of a table.
func (s *State) keepsVersionsUnique(t *tableState) bool {
	isInternal := t.traits().IsCompanion() || naming.IsSystemTable(t.name) || naming.IsSyncInternal(t.name)
	return s.Protocol() >= 2 && !isInternal && !naming.IsTemporary(t.name)
}

// retireNames records the last versions of tables that lose their names.
func (s *State) retireNames(tables ...*tableState) {
	var retired []formerTable
	for _, t := range tables {
		if s.keepsVersionsUnique(t) {
			retired = append(retired, formerTable{t.name, t.id, t.newest.Version})
		}
	}
	s.TableStore.addFormerTables(retired)
}

// addFormerTables appends to the list of former tables, and keeps it within its limits.
func (ts *TableStore) addFormerTables(added []formerTable) {
	if len(added) == 0 {
		return
	}

	all := slices.Concat(ts.formerTables, added)
	kept := make([]formerTable, 0, len(all))
	positions := map[string][]int{} // in kept, for the added names
	for _, f := range added {
		positions[f.Name] = nil
	}
	for _, f := range slices.Backward(all) {
		same, isAdded := positions[f.Name]
		if len(same) < maxFormerTablesPerName {
			if isAdded {
				positions[f.Name] = append(same, len(kept))
			}
			kept = append(kept, f)
			continue
		}

		oldest := &kept[same[len(same)-1]] // it stands for the earlier ones too
		oldest.Version = max(oldest.Version, f.Version)
		if oldest.Table != f.Table {
			oldest.Table = 0
		}
	}
	slices.Reverse(kept)
	ts.formerTables = base.LastN(kept, maxFormerTables)
}

// retireDroppedNames is retireNames for the tables that were dropped before the upgrade to protocol 2.
func (s *State) retireDroppedNames() {
	var tables []*tableState
	for _, d := range s.TableStore.droppedByAge() {
		if !s.Namespace.IsTaken(d.name) { // the table that has the name has used the same numbers already
			tables = append(tables, d.tableState)
		}
	}
	s.retireNames(tables...)
}

// lastVersionNamed returns the highest version that earlier tables are known to have had under a name, or 0.
func (ts *TableStore) lastVersionNamed(name string) Version {
	last := ts.lastFormerVersion(name, 0)
	for _, f := range ts.formerTables {
		if f.Name == name {
			last = max(last, f.Version)
		}
	}
	return last
}

// underNewName returns the commit with which t, an unpublished copy, takes its name by a rename or an undrop.
func (s *State) underNewName(t *tableState, c Commit) Commit {
	if !s.keepsVersionsUnique(t) {
		return c
	}
	return t.skippingTo(s.TableStore.lastVersionNamed(t.name), c)
}

// skippingTo returns c with a version after last.
func (t *tableState) skippingTo(last Version, c Commit) Commit {
	if last <= t.newest.Version {
		return c
	}
	c.Version = last + 1
	c.Skipped = last - t.newest.Version
	c.SnapshotFrom = t.newest.Version + 1
	return c
}

// IsAmbiguous reports whether another table may have had the name of t, a newest version, and an earlier number v.
func (ts *TableStore) IsAmbiguous(t *Snapshot, v Version) bool {
	if v >= t.Version {
		return false
	}
	for _, f := range ts.formerTables {
		if f.Name == t.Name && v <= f.Version {
			return f.Table != t.ID
		}
	}
	return false
}

// CheckUnambiguous rejects a version for which IsAmbiguous holds.
func (ts *TableStore) CheckUnambiguous(t *Snapshot, v Version) error {
	if !ts.IsAmbiguous(t, v) {
		return nil
	}
	return fault.Errorf(fault.VersionNotFound,
		"version %d of table %q is ambiguous, because another table has had this name and version", v, t.Name).
		WithHint("for an earlier state of this table, give a time: tarn table history %s; "+
			"for the other table: tarn table list --dropped", fault.ShellWord(t.Name))
}

// skipReservedVersions moves the tables beyond the versions of a lost catalog.
func skipReservedVersions(s *State) {
	s.reserveFreeNames(s.TableStore.formerTables)
	for _, id := range s.TableStore.tables.Keys() { // a shadow table may have lost files
		s.restartRewrite(id)
	}
	for _, t := range s.TableStore.tables.Values() {
		if s.TableStore.companion(t.id, wire.KindFeed) != nil {
			s.breakFeedHistory(t)
		} else {
			s.skipVersionsUpTo(t, t.newest.Version+reservedVersions)
		}
	}
}

// reserveFreeNames is skipReservedVersions for the former names that no table has, because the lost catalog may have
// given them to new tables. former is oldest first.
func (s *State) reserveFreeNames(former []formerTable) {
	var reserved []formerTable
	isReserved := map[string]bool{}
	for _, f := range slices.Backward(former) {
		if !isReserved[f.Name] && s.Namespace.TableID(f.Name) == 0 {
			isReserved[f.Name] = true
			reserved = append(reserved, formerTable{Name: f.Name, Version: f.Version + reservedVersions})
		}
	}
	slices.Reverse(reserved)
	s.TableStore.addFormerTables(reserved)
}

// skipVersionsUpTo gives a table an empty version after last, because readers may know other rows by those numbers.
func (s *State) skipVersionsUpTo(t *tableState, last Version) {
	if !s.keepsVersionsUnique(t) || last <= t.newest.Version {
		return
	}
	c := Commit{Operation: "alter", Detail: mvcc.DetailSkipsLost, SchemaID: t.newest.Schema.ID}
	s.commitTo(new(*t), t.skippingTo(last, c))
}
