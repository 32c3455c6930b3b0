package transaction

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// guardReplacedTables makes a transaction conflict with concurrent changes of the tables that it has read and then
// discards. Such a transaction has usually copied the rows, and its copy lacks those changes:
//
//	A: BEGIN; CREATE TABLE u AS SELECT * FROM t
//	B: INSERT INTO t VALUES (9)
//	A: DROP TABLE t; ALTER TABLE u RENAME TO t; COMMIT
//
// A transaction that has not read the table counts as later than B.
func (c *transactionCommit) guardReplacedTables(all *catalog.Transaction) error {
	replaced := map[catalog.TableID]catalog.Version{}
	for _, t := range c.t.TablesRead() {
		isDerived := t.Traits().IsCompanion() || t.Traits().IsRefreshed // only the node writes it, from other tables
		if !isDerived && c.discards(t) {
			replaced[t.ID] = t.Version
		}
	}
	if len(replaced) == 0 {
		return nil
	}

	all.Replaced = replaced
	if err := all.CheckReplaced(c.now); err != nil { // no further attempt could succeed
		return err
	}
	if c.now.Protocol() < 2 { // its catalog can only check for rows that were added since this check
		all.Replaced = nil
		maps.Copy(all.Renumbered, replaced)
	}
	return nil
}

// discards reports whether the transaction drops a table, gives its name to another table or a view, or drops one of
// its columns or fields. old is the table at the transaction's start.
func (c *transactionCommit) discards(old *catalog.Snapshot) bool {
	state := c.t.State()
	next, err := state.TableByID(old.ID)
	if err != nil {
		return true
	}
	if next.Name != old.Name && state.Namespace.IsTaken(old.Name) {
		return true
	}
	return next.Schema != old.Schema && slices.ContainsFunc(old.Schema.Fields, func(f schema.Field) bool {
		return !keepsValues(next.Schema, f)
	})
}

// keepsValues reports whether a schema can hold all values of a column of an earlier schema.
func keepsValues(s *schema.Schema, column schema.Field) bool {
	i := s.ByIdentity(column.Identity())
	if i < 0 {
		return false
	}
	return arrow.TypeEqual(column.Type, s.Fields[i].Type) || schema.Widens(column.Type, s.Fields[i].Type)
}
