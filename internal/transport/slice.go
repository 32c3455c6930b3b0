package transport

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// Slices cuts a batch into slices of at most maxBytes, in the order of the rows. A single row
// may be larger. Many Flight clients reject messages over 4 MiB, and large messages are slower.
// A slice is valid until the next iteration.
func Slices(batch arrow.RecordBatch, maxBytes int64) iter.Seq[arrow.RecordBatch] {
	return func(yield func(arrow.RecordBatch) bool) { slice(batch, maxBytes, yield) }
}

// WideLimit raises a limit for Slices if a batch has thousands of columns. Each array has a fixed cost, and at a fixed
// limit their number grows with the square of the columns. The result fits into a message to the smallest node.
func WideLimit(batch arrow.RecordBatch, maxBytes int64) int64 {
	const columnBytes, maxWideBytes = 2 << 10, 12 << 20
	return max(maxBytes, min(batch.NumCols()*columnBytes, maxWideBytes))
}

// slice halves a batch until each part fits. Parts with the same number of rows may differ in
// size, because rows do.
func slice(batch arrow.RecordBatch, maxBytes int64, yield func(arrow.RecordBatch) bool) bool {
	if batch.NumRows() <= 1 || schema.BatchBytes(batch) <= maxBytes {
		return yield(batch)
	}
	middle := batch.NumRows() / 2
	for _, bounds := range [][2]int64{{0, middle}, {middle, batch.NumRows()}} {
		part := batch.NewSlice(bounds[0], bounds[1])
		more := slice(part, maxBytes, yield)
		part.Release()
		if !more {
			return false
		}
	}
	return true
}
