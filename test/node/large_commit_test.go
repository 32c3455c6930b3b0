package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// createWide creates a table whose commits have about 80 KB of catalog entries for each partition.
func createWide(n *testnode.Node, reference string) {
	n.Queries("CREATE TABLE t (day BIGINT, id BIGINT " + reference + ", " + numberedList("c%d BIGINT", 1000) +
		") PARTITION BY (day)")
}

func insertDays(first, count int) string {
	rows := make([]string, count)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d, 1)", first+i)
	}
	return "INSERT INTO t (day, id) VALUES " + strings.Join(rows, ", ")
}

func TestCommitsAboveOneLogEntry(t *testing.T) {
	t.Parallel()
	const days = 110
	n := testnode.Start(t, daemon.Config{})
	n.Queries("CREATE TABLE parent (id BIGINT PRIMARY KEY)", "INSERT INTO parent VALUES (1)")
	createWide(n, "REFERENCES parent")

	b := array.NewInt64Builder(memory.DefaultAllocator)
	for day := range int64(days) {
		b.Append(day)
	}
	of := arrow.NewSchema([]arrow.Field{{Name: "day", Type: arrow.PrimitiveTypes.Int64}}, nil)
	if _, err := n.Client.Append(
		t.Context(),
		"t",
		array.NewRecordBatch(of, []arrow.Array{b.NewArray()}, days),
	); err != nil {
		t.Fatal(err)
	}
	if bytes := days * n.Table().Segments()[0].MemoryBytes(); bytes <= catalog.MaxCommandBytes {
		t.Fatalf("the entries have only %d bytes", bytes)
	}

	n.Stop()
	n.Start()
	n.Want("SELECT count(DISTINCT day) FROM t", "110")
	if !testing.Short() {
		n.Queries("ALTER TABLE t ADD COLUMN z BIGINT DEFAULT 2") // a transaction
		n.Want("SELECT sum(z) FROM t", "220")
	}
}

func TestMemoryOfUncommittedEntries(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	createWide(n, "")
	n.Engine.Ingester().Commits.EntryMemory = 5 << 20 // for 64 partitions
	try := func(statement string) error {
		_, err := testnode.TrySQL(t.Context(), n.Client, statement)
		return err
	}

	n.WantCode(try(insertDays(0, 70)), fault.LimitExceeded)
	if files := n.SegmentFiles(); len(files) > 0 {
		t.Errorf("%d files were written before the refusal", len(files))
	}

	tx, err := n.Client.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	inside := tx.In(t.Context())
	testnode.RunIn(inside, t, n.Client, insertDays(0, 20))
	n.WantCode(try(insertDays(20, 55)), fault.Unavailable)
	n.Queries(insertDays(20, 6))
	_, err = testnode.TrySQL(inside, n.Client, insertDays(30, 50))
	n.WantCode(err, fault.LimitExceeded)
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}

	if held := n.Engine.Catalog.UncommittedBytes(); held != 0 {
		t.Errorf("%d bytes are still accounted for", held)
	}
	n.Want("SELECT count(*) FROM t", "6")
}
