package catalog

import (
	"sort"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// allTables is the table id in a pin of a whole state, whose Version is a Raft index.
const allTables TableID = 0

// Pin returns one value for ExpireVersions.InUse that keeps the version of every table in s.
func (s *State) Pin() TableVersion { return TableVersion{allTables, Version(s.index)} }

// findIn returns the index of the pinned version in a table's history.
func (v TableVersion) findIn(table TableID, history []Commit) (i int, found bool) {
	switch v.Table {
	case table:
		return mvcc.FindVersion(history, v.Version)
	case allTables:
		i = sort.Search(len(history), func(i int) bool { return history[i].Index > uint64(v.Version) })
		return i - 1, i > 0
	}
	return 0, false
}
