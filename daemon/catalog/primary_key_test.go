package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// TestKeysAt: new rows of a table with a primary key are rejected if a version has added rows since their keys were
// looked for. Merges and deletions add none.
func TestKeysAt(t *testing.T) {
	w, e, _ := withTable(t)
	create := createTable("keyed")
	create.Change.(*CreateTable).Options.PrimaryKey = []string{"ID"}
	table := w.must(create).Table
	if table.Options.PrimaryKey[0] != "id" || table.Schema.Fields[0].Nullable {
		t.Fatalf("key %q, nullable %v; want id, which is never null",
			table.Options.PrimaryKey, table.Schema.Fields[0].Nullable)
	}

	last := uint32(100)
	commit := func(at Version, operation string, remove ...SegmentID) Command {
		last++
		c := commitOf(e, table, last)
		c.Change.(*CommitSegments).KeysAt = at
		c.Change.(*CommitSegments).Operation = operation
		c.Change.(*CommitSegments).Remove = remove
		return c
	}
	w.refuse(commit(0, "append"), fault.Conflict)
	first := w.must(commit(1, "append"))
	w.refuse(commit(1, "append"), fault.Conflict)
	w.must(commit(0, mvcc.OperationMerge, first.Table.Segments()[0].ID))
	w.must(commit(KeysKept, "update"))
	w.refuse(commit(3, "append"), fault.Conflict)
	w.must(commit(4, "append"))
	w.must(Command{Change: &RollbackTable{Name: "keyed", To: 2}})
	w.refuse(commit(5, "append"), fault.Conflict)
	w.must(commit(6, "append"))
	w.refuse(Command{Change: &AlterTable{Name: "keyed", Drop: "id"}}, fault.InvalidArgument)
}
