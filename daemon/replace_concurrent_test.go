package daemon

import (
	"context"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
)

func TestEmptyReplaceOfNewTableKeepsConcurrentRows(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT)")
	load, _, err := r.node.engine.Ingester().NewChange(t.Context(), wire.Put{Table: "t", Mode: wire.ModeReplace})
	if err != nil {
		t.Fatal(err)
	}
	r.query("INSERT INTO t VALUES (1)")
	orPanic(load.Commit())
	r.want("SELECT id FROM t", "1")
}

// mergeTraceably merges the only partition of each table version, and lets the node's transactions locate the moved rows.
func (r *testNode) mergeTraceably(tables ...*catalog.Snapshot) {
	m := r.merger()
	for _, t := range tables {
		orPanic(m.Run(r.t.Context(), &merge.Job{Table: t, Parts: []merge.Part{{Values: t.SegmentAt(0).Partition, Inputs: t.Segments()}}}))
	}
	r.node.engine.Ingester().Moved = func(_ context.Context, _ string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers) (map[catalog.SegmentID]index.RowNumbers, error) {
		return m.Moved(table, id, rows)
	}
}

// TestRowsAreLocatedAfterSecondMerge merges the same segments again: in an obsolete merge of the table, or in its clone.
func TestRowsAreLocatedAfterSecondMerge(t *testing.T) {
	t.Parallel()
	for _, second := range []string{"t", "copy"} {
		r := newTestNode(t, 1)
		r.queries("CREATE TABLE t (id BIGINT)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)", "CREATE TABLE copy CLONE t")
		tx := orPanic(r.c.Begin(t.Context()))
		r.mergeTraceably(r.table(), orPanic(r.node.engine.Catalog.View().Table(second)))

		orPanic(r.c.SQL(tx.In(t.Context()), "DELETE FROM t WHERE id = 1"))
		if err := tx.Commit(t.Context()); err != nil {
			t.Errorf("second merge in %s: %v", second, err)
		}
		r.want("SELECT id FROM t", "2")
		r.want("SELECT id FROM copy ORDER BY id", "1 2")
	}
}

// TestReloadAfterMerge replaces the rows with value 1 in a transaction, after a concurrent merge has moved them.
func TestReloadAfterMerge(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"", "value = 1"} {
		for _, mergesNewRow := range []bool{false, true} {
			r := newTestNode(t, 1)
			r.queries("CREATE TABLE t (id BIGINT, value BIGINT) WITH (partition_by = 'value')", "INSERT INTO t VALUES (1, 1)", "INSERT INTO t VALUES (2, 1)")
			tx := orPanic(r.c.Begin(t.Context()))
			if mergesNewRow {
				r.query("INSERT INTO t VALUES (3, 1)")
			}
			r.mergeTraceably(r.table())
			r.query("INSERT INTO t VALUES (4, 2)")

			rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 5, "value": 1}]`), nil) }
			orPanic(r.c.LoadChanges(tx.In(t.Context()), "t", client.Changes{Mode: wire.ModeReplace, Where: where}, rows))
			if err := tx.Commit(t.Context()); mergesNewRow {
				r.wantCode(err, fault.Conflict)
				r.want("SELECT id FROM t ORDER BY id", "1 2 3 4")
			} else {
				r.want("SELECT id FROM t ORDER BY id", "4 5")
			}
		}
	}
}

// TestReloadOfStructFieldRange uses a condition on s.id in a table that also has a column id.
func TestReloadOfStructFieldRange(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT, value BIGINT, s STRUCT(id BIGINT))")
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 1}]`), nil) }
	_, err := r.c.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeReplace, Where: "s.id = 1"}, rows)
	r.wantCode(err, fault.BadInput)

	tx := orPanic(r.c.Begin(t.Context()))
	orPanic(r.c.LoadChanges(tx.In(t.Context()), "t", client.Changes{Mode: wire.ModeReplace, Where: "s.id IS NULL"}, rows))
	r.query("INSERT INTO t (id) VALUES (2)")
	r.wantCode(tx.Commit(t.Context()), fault.Conflict)
}
