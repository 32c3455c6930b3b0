package node_test

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestLoadOfUnencodableBatch expects an error, although the node sees none and waits for more rows.
func TestLoadOfUnencodableBatch(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	_, err := r.Client.Load(t.Context(), "t", "", func(yield func(arrow.RecordBatch, error) bool) {
		released := array.NewRecordBatch(tenFrom(0).Schema(), tenFrom(0).Columns(), 10)
		released.Release()
		_ = yield(tenFrom(0), nil) && yield(released, nil)
	})
	if err == nil {
		t.Error("the load has succeeded")
	}
	r.Want("SELECT count(*) FROM t", "0")
}
