package eval

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/schema"
)

// Mem allocates the arrays of scans from the Go heap, so they need no Release.
var Mem = memory.NewGoAllocator()

// TakeArray returns the given rows of a.
func TakeArray(a arrow.Array, rows []int32) arrow.Array {
	if len(rows) == 0 {
		return array.NewSlice(a, 0, 0)
	}
	out, err := schema.Take(Mem, a, rows)
	if err != nil {
		panic(fmt.Sprintf("BUG: take of %s: %v", a.DataType(), err)) // it works for all types of columns
	}
	return out
}
