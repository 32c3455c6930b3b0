package node_test

import (
	"context"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestEmptyReplaceOfNewTableKeepsConcurrentRows(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT)")
	load, _, err := r.Engine.Ingester().NewChange(auth.AsNode(t.Context()), transport.Put{
		Table: "t",
		Mode:  wire.ModeReplace,
	})
	if err != nil {
		t.Fatal(err)
	}
	r.Query("INSERT INTO t VALUES (1)")
	kit.Must(load.Commit())
	r.Want("SELECT id FROM t", "1")
}

// mergeTraceably merges the only partition of each table version, and lets the node's transactions locate the moved
// rows.
func mergeTraceably(r *testnode.Node, tables ...*catalog.Snapshot) {
	m := r.Merger()
	for _, t := range tables {
		kit.Must(m.Run(r.T.Context(), &merge.Job{
			Table: t,
			Parts: []merge.Part{{Values: t.SegmentAt(0).Partition, Inputs: t.Segments()}},
		}))
	}
	r.Engine.Committer().Moved = func(
		_ context.Context, _ string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
	) (map[catalog.SegmentID]index.RowNumbers, error) {
		return m.Moved(table, id, rows)
	}
}

// TestRowsAreLocatedAfterSecondMerge merges the same segments again: in an obsolete merge of the table, or in its
// clone.
func TestRowsAreLocatedAfterSecondMerge(t *testing.T) {
	t.Parallel()
	for _, second := range []string{"t", "copy"} {
		r := testnode.StartWithDisks(t, 1)
		r.Queries("CREATE TABLE t (id BIGINT)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)",
			"CREATE TABLE copy CLONE t")
		tx := kit.Must(r.Client.Begin(t.Context()))
		mergeTraceably(r, r.Table(), kit.Must(r.Engine.Catalog.View().Table(second)))

		kit.Must(r.Client.SQL(tx.In(t.Context()), "DELETE FROM t WHERE id = 1"))
		if err := tx.Commit(t.Context()); err != nil {
			t.Errorf("second merge in %s: %v", second, err)
		}
		r.Want("SELECT id FROM t", "2")
		r.Want("SELECT id FROM copy ORDER BY id", "1 2")
	}
}

// TestReloadAfterMerge replaces the rows with value 1 in a transaction, after a concurrent merge has moved them.
func TestReloadAfterMerge(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"", "value = 1"} {
		for _, mergesNewRow := range []bool{false, true} {
			r := testnode.StartWithDisks(t, 1)
			r.Queries("CREATE TABLE t (id BIGINT, value BIGINT) WITH (partition_by = 'value')",
				"INSERT INTO t VALUES (1, 1)", "INSERT INTO t VALUES (2, 1)")
			tx := kit.Must(r.Client.Begin(t.Context()))
			if mergesNewRow {
				r.Query("INSERT INTO t VALUES (3, 1)")
			}
			mergeTraceably(r, r.Table())
			r.Query("INSERT INTO t VALUES (4, 2)")

			rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 5, "value": 1}]`), nil) }
			kit.Must(r.Client.LoadChanges(
				tx.In(t.Context()), "t", rpc.Changes{Mode: wire.ModeReplace, Where: where}, rows,
			))
			if err := tx.Commit(t.Context()); mergesNewRow {
				r.WantCode(err, fault.Conflict)
				r.Want("SELECT id FROM t ORDER BY id", "1 2 3 4")
			} else {
				r.Want("SELECT id FROM t ORDER BY id", "4 5")
			}
		}
	}
}

// TestReloadOfStructFieldRange uses a condition on s.id in a table that also has a column id.
func TestReloadOfStructFieldRange(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT, value BIGINT, s STRUCT(id BIGINT))")
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 1}]`), nil) }
	_, err := r.Client.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeReplace, Where: "s.id = 1"}, rows)
	r.WantCode(err, fault.BadInput)

	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(r.Client.LoadChanges(
		tx.In(t.Context()), "t", rpc.Changes{Mode: wire.ModeReplace, Where: "s.id IS NULL"}, rows,
	))
	r.Query("INSERT INTO t (id) VALUES (2)")
	r.WantCode(tx.Commit(t.Context()), fault.Conflict)
}
