package schema

import (
	"bytes"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// TakeBatches is Take for all columns of one or more batches, whose rows are numbered consecutively. The row numbers
// must not be negative. The result is in garbage-collected memory.
func TakeBatches(batches []arrow.RecordBatch, rows []int32) (arrow.RecordBatch, error) {
	ranges := rangesOf(batches, rows)
	cols := make([]arrow.Array, batches[0].NumCols())
	chunks := make([]arrow.Array, len(batches))
	for i := range cols {
		for b, batch := range batches {
			chunks[b] = batch.Column(i)
		}
		var err error
		cols[i], err = takeChunks(chunks, rows, ranges)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(batches[0].Schema(), cols, int64(len(rows))), nil
}

// rowRange is the rows [from, to) of a batch.
type rowRange struct{ batch, from, to int }

// minRangeRows is the average length from which copying ranges is faster than copying single rows.
const minRangeRows = 8

// rangesOf returns row numbers as ranges, or nil if the ranges are too short.
func rangesOf(batches []arrow.RecordBatch, rows []int32) (ranges []rowRange) {
	starts := make([]int32, len(batches)+1)
	for b, batch := range batches {
		starts[b+1] = starts[b] + int32(batch.NumRows())
	}

	for limit := len(rows) / minRangeRows; len(rows) > 0; {
		if len(ranges) == limit {
			return nil
		}
		first := rows[0]
		next, _ := slices.BinarySearch(starts, first+1)
		n := 1
		for most := min(len(rows), int(starts[next]-first)); n < most && rows[n] == first+int32(n); {
			n++
		}
		from := int(first - starts[next-1])
		ranges = append(ranges, rowRange{next - 1, from, from + n})
		rows = rows[n:]
	}
	return ranges
}

// takeChunks takes the rows of one column, which has an array in each batch. ranges are the same rows, or nil.
func takeChunks(chunks []arrow.Array, rows []int32, ranges []rowRange) (_ arrow.Array, err error) {
	if _, nested := StorageType(chunks[0].DataType()).(arrow.NestedType); ranges != nil && !nested {
		return rangeTaker{chunks, ranges, len(rows)}.take()
	}
	all := chunks[0]
	if len(chunks) > 1 {
		all, err = array.Concatenate(chunks, memory.DefaultAllocator)
		if err != nil {
			return nil, err
		}
	}
	return Take(memory.DefaultAllocator, all, rows)
}

// rangeTaker copies ranges of a column that is not nested into one array.
type rangeTaker struct {
	chunks []arrow.Array // by batch
	ranges []rowRange
	rows   int // of all ranges
}

func (t rangeTaker) take() (arrow.Array, error) {
	buffers := []*memory.Buffer{nil}
	nulls := 0
	if anyNull(t.chunks) {
		buffers[0] = t.bits(0)
		nulls = t.rows - bitutil.CountSetBits(buffers[0].Bytes(), 0, t.rows)
	}

	switch storage := StorageType(t.chunks[0].DataType()).(type) {
	case *arrow.BooleanType:
		buffers = append(buffers, t.bits(1))
	case arrow.FixedWidthDataType:
		buffers = append(buffers, t.fixed(storage.BitWidth()/8))
	default:
		offsets, text, err := t.texts()
		if err != nil {
			return nil, err
		}
		buffers = append(buffers, offsets, text)
	}
	return array.MakeFromData(array.NewData(t.chunks[0].DataType(), t.rows, buffers, nil, nulls, 0)), nil
}

// source returns one of the Arrow buffers that contain a range, and the range's first row in that buffer.
func (t rangeTaker) source(r rowRange, buffer int) (b []byte, from int) {
	d := t.chunks[r.batch].Data()
	if d.Buffers()[buffer] != nil {
		b = d.Buffers()[buffer].Bytes()
	}
	return b, d.Offset() + r.from
}

// bits copies the ranges of a bitmap, up to eight bits at a time. An absent bitmap has all bits set.
func (t rangeTaker) bits(buffer int) *memory.Buffer {
	out := make([]byte, t.rows/8+2)
	at := 0
	for _, r := range t.ranges {
		bitmap, from := t.source(r, buffer)
		for to := from + r.to - r.from; from < to; {
			n := min(to-from, 8-from%8)
			word := uint(1)<<n - 1
			if len(bitmap) > 0 {
				word &= uint(bitmap[from/8]) >> (from % 8)
			}
			word <<= at % 8
			out[at/8] |= byte(word)
			out[at/8+1] = byte(word >> 8)
			from += n
			at += n
		}
	}
	return memory.NewBufferBytes(out)
}

// fixed copies values of width bytes. Unlike make, bytes.Join does not clear the new memory first.
func (t rangeTaker) fixed(width int) *memory.Buffer {
	pieces := make([][]byte, len(t.ranges))
	for i, r := range t.ranges {
		values, from := t.source(r, 1)
		pieces[i] = values[from*width:][:(r.to-r.from)*width]
	}
	return memory.NewBufferBytes(bytes.Join(pieces, nil))
}

func (t rangeTaker) texts() (offsets, text *memory.Buffer, err error) {
	pieces := make([][]byte, len(t.ranges))
	ends := make([]int32, 1, t.rows+1)
	total := 0
	for i, r := range t.ranges {
		all, from := t.source(r, 1)
		old := as[int32](all)[from:][:r.to-r.from+1]
		shift := int32(total) - old[0]
		for _, end := range old[1:] {
			ends = append(ends, end+shift)
		}

		data, _ := t.source(r, 2)
		pieces[i] = data[old[0]:old[len(old)-1]]
		total += len(pieces[i])
	}
	if total > math.MaxInt32 {
		return nil, nil, tooManyBytes(t.rows)
	}
	return memory.NewBufferBytes(bytesOf(ends)), memory.NewBufferBytes(bytes.Join(pieces, nil)), nil
}

// TakeColumns is Take for several columns. The results have garbage-collected memory.
func TakeColumns(columns []arrow.Array, rows []int32) (taken []arrow.Array, err error) {
	taken = make([]arrow.Array, len(columns))
	for i, c := range columns {
		taken[i], err = Take(memory.DefaultAllocator, c, rows)
		if err != nil {
			return nil, err
		}
	}
	return taken, nil
}

// ConcatenateColumns joins at least one group of columns with the same types. The result is the only group, or has
// garbage-collected memory.
func ConcatenateColumns(groups [][]arrow.Array) (columns []arrow.Array, err error) {
	if len(groups) == 1 {
		return groups[0], nil
	}
	columns = make([]arrow.Array, len(groups[0]))
	parts := make([]arrow.Array, len(groups))
	for i := range columns {
		for k, group := range groups {
			parts[k] = group[i]
		}
		columns[i], err = array.Concatenate(parts, memory.DefaultAllocator)
		if err != nil {
			return nil, err
		}
	}
	return columns, nil
}

// Filter returns the rows of a batch for which keep is true.
func Filter(batch arrow.RecordBatch, keep func(row int) bool) (arrow.RecordBatch, error) {
	var rows []int32
	for row := range int(batch.NumRows()) {
		if keep(row) {
			rows = append(rows, int32(row))
		}
	}
	if len(rows) == int(batch.NumRows()) {
		return batch, nil
	}
	columns, err := TakeColumns(batch.Columns(), rows)
	if err != nil {
		return nil, err
	}
	return array.NewRecordBatch(batch.Schema(), columns, int64(len(rows))), nil
}
