package conform

import (
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits of one batch. Dictionaries, runs and missing columns can expand to any size in
// the table, so the size is computed before the batch is converted.
const (
	maxBatchRows   = 1 << 26
	MaxRowBytes    = 64 << 20 // one row, in the table
	MaxAppendBytes = 64 << 20 // one batch of Append, in the table
	sliceBytes     = 8 << 20  // the part of a batch that Load converts at a time

	// A slice of a wide table has this size for each column instead, because each array has a fixed cost. Otherwise
	// the number of arrays would grow with the square of the columns.
	columnSliceBytes = 6 << 10
)

// PlainBytes returns a batch's size after conversion to schema s. It may stop counting above limit.
func PlainBytes(s *schema.Schema, batch arrow.RecordBatch, limit int64) (total int64) {
	for _, f := range s.Fields {
		total += schema.NullBytes(f.Type, batch.NumRows())
		if f.HasDefault() && !batch.Schema().HasField(f.Name) {
			total += batch.NumRows() * defaultBytes(f)
		}
	}
	for _, col := range batch.Columns() {
		if total > limit {
			break
		}
		total += schema.PlainBytes(col, limit-total)
	}
	return total
}

// defaultBytes returns how much more memory a column's default takes than a null.
func defaultBytes(f schema.Field) int64 {
	one, err := convert.Defaults(memAllocator, f, 1, time.Time{})
	if err != nil {
		return 0 // Columns reports it
	}
	return schema.PlainBytes(one, MaxRowBytes)
}

// AppendBytes returns a valid batch's size after conversion to the table's schema, plus the memory for its
// keys. It fails if the size exceeds the append limit.
func AppendBytes(t *catalog.Snapshot, batch arrow.RecordBatch) (int64, error) {
	bytes := PlainBytes(t.Schema, batch, MaxAppendBytes)
	if len(t.Options.PrimaryKey) > 0 {
		bytes += batch.NumRows() * keyBytes
	}
	bytes += batch.NumRows() * keyBytes * int64(len(t.Options.UniqueKeys()))
	if bytes > MaxAppendBytes {
		return 0, fault.Errorf(fault.LimitExceeded, "an append has more than %d MiB of rows", MaxAppendBytes>>20).
			WithHint("append smaller batches, or load them: a load has no limit and is one commit")
	}
	return bytes, nil
}

// Slices splits a batch into slices of about sliceBytes after conversion.
func Slices(s *schema.Schema, batch arrow.RecordBatch) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) { cut(s, batch, yield) }
}

func cut(s *schema.Schema, batch arrow.RecordBatch, yield func(arrow.RecordBatch, error) bool) bool {
	n := batch.NumRows()
	limit := min(max(sliceBytes, int64(len(s.Fields))*columnSliceBytes), MaxRowBytes)
	switch {
	case PlainBytes(s, batch, limit) <= limit:
		return yield(batch, nil)
	case n > 1:
		return cut(s, batch.NewSlice(0, n/2), yield) && cut(s, batch.NewSlice(n/2, n), yield)
	case PlainBytes(s, batch, MaxRowBytes) <= MaxRowBytes:
		return yield(batch, nil)
	}
	yield(nil, fault.Errorf(fault.LimitExceeded, "a row takes more than %d MiB in table columns", MaxRowBytes>>20).
		WithHint("keep values this large outside the table"))
	return false
}

// Detach copies columns out of a network message that is much larger than they are, so that the message can be freed.
// Memory accounting counts only the columns, and a client may send 60 MB with each row.
func Detach(cols []arrow.Array, message int64) (err error) {
	size := int64(len(cols)) * segment.ArrayBytes
	for _, col := range cols {
		size += schema.Bytes(col)
	}
	if message <= 2*size {
		return nil
	}
	for i := range cols {
		cols[i], err = array.Concatenate(cols[i:i+1], memAllocator)
		if err != nil {
			return err
		}
	}
	return nil
}

// keyBytes is the memory per appended row for the primary key lookup. An append reserves twice its size, so each key
// gets twice this amount.
const keyBytes = 24
