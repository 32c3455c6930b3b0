package transaction

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/schema"
)

// validate returns fault.Conflict if a concurrent commit has invalidated the transaction's read set. Otherwise it makes
// the catalog reject all after any commit that may do so.
func (c *transactionCommit) validate(ctx context.Context, all *catalog.Transaction) error {
	validations, err := c.validator.Validate(ctx, c.now)
	if err != nil {
		return err
	}
	if c.now.Protocol() < 2 {
		all.Renumbered = map[catalog.TableID]catalog.Version{}
		for _, v := range validations {
			if v.Against&mvcc.Appends != 0 {
				all.Renumbered[v.Table] = v.Version
			}
		}
		return nil
	}

	all.Validations = append(all.Validations, validations...)
	hasRead := map[catalog.TableID]bool{}
	for _, r := range c.t.Reads() {
		isEngineAppend := c.t.ByEngine && !r.Removes
		hasRead[r.Table] = hasRead[r.Table] || !isEngineAppend
	}
	for _, change := range all.Changes {
		if rows, ok := change.Change.(*catalog.CommitSegments); ok {
			rows.IsDerived = hasRead[rows.Table]
		}
	}
	return nil
}

// readsToCheck returns the transaction's read set, each read with the changes that conflict with it.
func (c *transactionCommit) readsToCheck() (reads []readset.Read) {
	byTable := map[catalog.TableID][]readset.Read{}
	for _, r := range c.t.Reads() {
		byTable[r.Table] = append(byTable[r.Table], r)
	}
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		reads = append(reads, c.readsOf(table, byTable[table])...)
	}
	reads = append(reads, c.discardedTables()...)
	return slices.DeleteFunc(reads, func(r readset.Read) bool { return r.Against == 0 })
}

// readsOf is readsToCheck for the reads of one table.
func (c *transactionCommit) readsOf(table catalog.TableID, reads []readset.Read) []readset.Read {
	base, _ := c.t.Base().TableByID(table) // nil if it was dropped before a rebase
	own, _ := c.t.State().TableByID(table) // nil if the transaction has dropped it, too
	isChanged := base != nil && own != nil && own.Version != base.Version
	if !isChanged && !c.t.IsSerializable {
		return nil
	}
	if !isChanged {
		return reads
	}
	if own.Traits().IsRefreshed { // a view's position orders its refreshes
		return nil
	}

	isReload := c.reloads(base, own) && !failpoint.On(failpoint.ReplaceUnguarded)
	if isReload || c.t.IsSerializable {
		for i := range reads {
			if reads[i].Replaces {
				reads[i].Against = mvcc.AnyChange
			}
		}
	}
	return append(reads, unseenRemovals(reads)...)
}

// reloads reports whether concurrently appended rows cannot count as later than what the transaction replaces. That is
// so if it has added rows, because two loads of the same rows would both commit, or if it has reset the table's ids or
// sequence values, which those rows continue.
func (c *transactionCommit) reloads(base, own *catalog.Snapshot) bool {
	if own.Commit.TotalRows+own.Commit.TotalDeleted > base.Commit.TotalRows+base.Commit.TotalDeleted {
		return true
	}
	isTruncated := own.Commit.LastTruncate > base.Version
	isRestarted := c.t.State().SequenceStore.HasRestartedSince(&c.t.Base().SequenceStore, own.Schema)
	return isTruncated && (isRestarted || own.Options.SequenceBy != "")
}

// unseenRemovals returns reads that conflict with the appends that one statement has missed, and a later one has
// removed. That is possible only at READ COMMITTED:
//
//	A: INSERT INTO archive SELECT * FROM t WHERE day = 2
//	B: INSERT INTO t VALUES (2, …)
//	A: DELETE FROM t WHERE day = 2                          B's row would be in neither table
func unseenRemovals(reads []readset.Read) (unseen []readset.Read) {
	const maxPairs = 1000 // beyond it, one read of the whole table stands for all
	copies := slices.DeleteFunc(slices.Clone(reads), func(r readset.Read) bool {
		return r.Removes || r.Against&mvcc.Deletions == 0
	})
	for _, removal := range reads {
		for _, earlier := range copies {
			if !removal.Removes || earlier.Version >= removal.Version {
				break
			}
			both := earlier.Within(removal)
			both.Against = mvcc.Appends
			both.Until = removal.Version
			unseen = append(unseen, both)
		}
		if len(unseen) > maxPairs {
			return []readset.Read{{Table: removal.Table, Version: copies[0].Version, Against: mvcc.Appends}}
		}
	}
	return unseen
}

// discardedTables returns reads that conflict with any change of the tables that the transaction has read and then
// discards. Such a transaction has usually copied the rows, and its copy lacks those changes:
//
//	A: BEGIN; CREATE TABLE u AS SELECT * FROM t
//	B: INSERT INTO t VALUES (9)
//	A: DROP TABLE t; ALTER TABLE u RENAME TO t; COMMIT
//
// A transaction that has not read the table counts as later than B.
func (c *transactionCommit) discardedTables() (reads []readset.Read) {
	for table, version := range c.t.TablesRead() {
		t, err := c.t.Base().TableByID(table)
		if err != nil {
			continue
		}
		isDerived := t.Traits().IsCompanion() || t.Traits().IsRefreshed // only the node writes it, from other tables
		if !isDerived && c.discards(t) {
			reads = append(reads, readset.Read{Table: table, Version: version, Against: mvcc.AnyChange, Replaces: true})
		}
	}
	return reads
}

// discards reports whether the transaction drops a table, gives its name to another table or a view, or drops one of
// its columns or fields. old is the table in the transaction's base.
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
