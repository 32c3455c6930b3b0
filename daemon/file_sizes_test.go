package daemon

import (
	"testing"

	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema"
)

// TestTextSizeOfUpsertLoad: the size of a segment's CSV and NDJSON files excludes the hidden column of an upsert load.
func TestTextSizeOfUpsertLoad(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t " + accountColumns)
	rows := accounts(1000, func(row int) int { return row })
	tx := orPanic(r.c.Begin(t.Context()))
	orPanic(r.c.Upsert(tx.In(t.Context()), "t", rows))
	r.wantCode(tx.Commit(t.Context()), "")

	var want schema.TextSize
	for _, column := range rows.Columns() {
		want = want.Plus(schema.TextSizeOf(column))
	}
	if got := orPanic(r.c.Segments(t.Context(), "t", expr.At{})).Segments[0].Text; got == nil || *got != want {
		t.Errorf("the listed text size is %v; want %v", got, want)
	}
}
