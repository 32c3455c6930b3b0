package mvcc

import "github.com/tarnlake/tarn/daemon/catalog/base"

// RowChanges is a set of ways in which a version's rows differ from those before it. Its values are stored.
type RowChanges uint8

const (
	// Deletions removes rows, or replaces them.
	Deletions RowChanges = 1 << iota

	// DerivedRows adds rows whose writer has read the table.
	DerivedRows

	// Appends adds rows whose writer has not read the table: a blind write.
	Appends

	// Additions adds rows in any way.
	Additions = DerivedRows | Appends

	// AnyChange has all changes of rows.
	AnyChange = Deletions | Additions
)

// RowChanges returns how the version may have changed the table's rows. A merge changes none.
func (c *Commit) RowChanges() (changes RowChanges) {
	isRollback := c.Operation == OperationRollback // it counts no rows
	if c.Deleted > 0 || isRollback {
		changes |= Deletions
	}
	switch {
	case !c.AddsKeys():
	case c.LastDerived == c.Version || isRollback:
		changes |= DerivedRows
	default:
		changes |= Appends
	}
	return changes
}

// MayHaveChanged reports whether a version after v has any of the changes. commits is a table's history. An expired
// version counts as yes.
func MayHaveChanged(commits []Commit, v base.Version, changes RowChanges) bool {
	if commits[0].Operation == "create" { // a replacement may begin at a later version than its writer has assumed
		v = max(v, commits[0].Version)
	}
	next := commits[len(commits)-1].Version
	for i := len(commits) - 1; next > v; i-- {
		if i < 0 || commits[i].Version != next || commits[i].RowChanges()&changes != 0 {
			return true
		}
		next = commits[i].Previous()
	}
	return false
}
