package daemon

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// TestLoadOfUnencodableBatch expects an error, although the node sees none and waits for more rows.
func TestLoadOfUnencodableBatch(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	makeTable(t, r.c)
	_, err := r.c.Load(t.Context(), "t", "", func(yield func(arrow.RecordBatch, error) bool) {
		released := array.NewRecordBatch(tenFrom(0).Schema(), tenFrom(0).Columns(), 10)
		released.Release()
		_ = yield(tenFrom(0), nil) && yield(released, nil)
	})
	if err == nil {
		t.Error("the load has succeeded")
	}
	r.want("SELECT count(*) FROM t", "0")
}
