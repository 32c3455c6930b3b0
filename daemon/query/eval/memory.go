package eval

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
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

// FirstRows returns the row numbers below n.
func FirstRows(n int) []int32 { return RowRange(0, n) }

// RowRange returns the row numbers [from, to).
func RowRange(from, to int) []int32 {
	out := make([]int32, to-from)
	for i := range out {
		out[i] = int32(from + i)
	}
	return out
}

// Resized returns s with n elements, which may have old values.
func Resized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// Cleared returns n zero values, in the memory of s if that is large enough.
func Cleared[T any](s []T, n int) []T {
	s = Resized(s, n)
	clear(s)
	return s
}

// SliceArrays returns the rows [from, to) of arrays.
func SliceArrays(arrays []arrow.Array, from, to int64) []arrow.Array {
	if from == 0 && len(arrays) > 0 && to == int64(arrays[0].Len()) {
		return arrays
	}
	out := make([]arrow.Array, len(arrays))
	for i, a := range arrays {
		out[i] = array.NewSlice(a, from, to)
	}
	return out
}

// arrayOverhead is the memory of an array's objects, and of the padding of its buffers. It is nearly all the memory of
// a block with few rows.
const arrayOverhead = 400

// ArrayBytes returns the memory of arrays.
func ArrayBytes(arrays ...arrow.Array) (n int64) {
	for _, a := range arrays {
		n += arrayOverhead + int64(a.Data().SizeInBytes())
	}
	return n
}

// UsualValueBytes is the assumed size of a string or a list.
const UsualValueBytes = 32

// ValueBytes estimates the size of a value of type t.
func ValueBytes(t arrow.DataType) int64 {
	switch PhysicalOf(t) {
	case PhysicalDec:
		return 16
	case PhysicalStr, PhysicalNested:
		return max(UsualValueBytes, schema.NullBytes(t, 1))
	case PhysicalBool:
		return 1
	}
	return 8
}
