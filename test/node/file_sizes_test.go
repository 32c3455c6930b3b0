package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestTextSizeOfUpsertLoad: the size of a segment's CSV and NDJSON files excludes the hidden column of an upsert load.
func TestTextSizeOfUpsertLoad(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t " + testnode.AccountColumns)
	rows := testnode.Accounts(1000, func(row int) int { return row })
	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(r.Client.Upsert(tx.In(t.Context()), "t", rows))
	r.WantCode(tx.Commit(t.Context()), "")

	var want schema.TextSize
	for _, column := range rows.Columns() {
		want = want.Plus(schema.TextSizeOf(column))
	}
	if got := kit.Must(r.Client.Segments(t.Context(), "t", expr.At{})).Segments[0].Text; got == nil || *got != want {
		t.Errorf("the listed text size is %v; want %v", got, want)
	}
}
