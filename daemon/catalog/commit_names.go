package catalog

import (
	"cmp"

	"github.com/tarnlake/tarn/api/fault"
)

// A writer finds its table and columns by name, and commits by id. A migration that commits in between may have copied
// the rows, and given the names to the copy:
//
//	B: COPY t FROM STDIN
//	A: BEGIN; ALTER TABLE t RENAME TO old; CREATE TABLE t AS SELECT * FROM old; COMMIT
//	B: commits to old, so t would lack its rows
//
// The read set of the migration covers the other order.

// CheckNames returns fault.Conflict if the name of the commit's table, or of one of its columns, now belongs to another
// table or column. It checks only a commit with a Name, and the columns of a commit in a transaction.
func (c *CommitSegments) CheckNames(s *State) error {
	if err := s.CheckTableName(c.Name, c.Table); err != nil {
		return err
	}
	t, exists := s.TableStore.tables.Get(c.Table)
	isInTransaction := c.ValidatedIn != 0
	isChecked := c.Name != "" || isInTransaction
	if !exists || !isChecked || len(c.Segments) == 0 {
		return nil
	}

	now := t.newest.Schema
	seen := t.schemas[cmp.Or(c.ValidatedIn, c.SchemaID)]
	if seen == nil || seen == now {
		return nil
	}
	for _, f := range seen.Fields {
		if now.ByIdentity(f.Identity()) < 0 && now.Index(f.Name) >= 0 {
			return fault.Errorf(fault.Conflict, "table %q was altered concurrently: column %q was replaced",
				t.name, f.Name).
				WithHint("try again")
		}
	}
	return nil
}

// CheckTableName returns fault.Conflict if the name by which a writer has found a table now belongs to another table
// or to a view.
func (s *State) CheckTableName(name string, table TableID) error {
	if s.Namespace.TableID(name) == table || !s.Namespace.IsTaken(name) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "table %q was replaced concurrently; nothing was committed", name).
		WithHint("try again")
}
