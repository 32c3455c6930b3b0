package merge

import (
	"context"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// input reads a segment block by block, with the current columns of the table: missing
// columns are null, and values of older types are converted, as in a scan.
type input struct {
	segment *catalog.Segment
	number  int // among the inputs of all parts, for rowSources
	reader  *format.Reader
	table   *schema.Schema
	next    int // next block to read
	deleted index.RowNumbers

	// types that a column has had since the segment was written, by field id; nil if it has
	// the same type
	older map[int32][]arrow.DataType
}

// InputError reports that a merge input could not be read.
type InputError struct {
	Segment catalog.SegmentID
	Err     error
}

// Error returns the segment and the reason.
func (e *InputError) Error() string { return fmt.Sprintf("segment %s: %v", e.Segment, e.Err) }

// Unwrap returns the reason.
func (e *InputError) Unwrap() error { return e.Err }

// block returns the live rows of the next block that has any, as columns, or io.EOF.
func (in *input) block(ctx context.Context) ([]arrow.Array, error) {
	for in.next < in.reader.Blocks() {
		cols, err := in.read(ctx, in.next)
		if err == nil {
			cols, err = in.live(cols)
		}
		if err != nil {
			return nil, failed(ctx, &InputError{in.segment.ID, err})
		}
		in.next++
		if cols[0].Len() > 0 {
			return cols, nil
		}
	}
	return nil, io.EOF
}

// live removes the deleted rows from the columns of the block that was just read.
func (in *input) live(cols []arrow.Array) ([]arrow.Array, error) {
	if in.deleted == nil {
		return cols, nil
	}
	var left index.Mask
	left.First(in.reader.BlockRows(in.next))
	if some, err := in.deleted.Remove(in.next, &left); !some || err != nil {
		return cols, err
	}
	return schema.TakeColumns(cols, left.Rows())
}

// typesOf returns a column's type history, through which its values are converted.
func (in *input) typesOf(f schema.Field) []arrow.DataType {
	if types := in.older[f.ID]; types != nil {
		return types
	}
	return []arrow.DataType{f.Type}
}

func (in *input) read(ctx context.Context, block int) ([]arrow.Array, error) {
	var have []int
	var ids []int32
	for i, f := range in.table.Fields {
		if in.reader.Has(f.ID) {
			have = append(have, i)
			ids = append(ids, f.ID)
		}
	}

	read, err := in.reader.ReadBlock(ctx, format.Unzeroed, block, ids)
	if err != nil {
		return nil, err
	}

	cols := make([]arrow.Array, len(in.table.Fields))
	for k, i := range have {
		cols[i], err = schema.ConvertThrough(memory.DefaultAllocator, read[k], in.typesOf(in.table.Fields[i]))
		if err != nil {
			return nil, err
		}
	}

	for i, f := range in.table.Fields {
		if cols[i] == nil {
			cols[i] = array.MakeArrayOfNull(memory.DefaultAllocator, f.Type, in.reader.BlockRows(block))
		}
	}

	return cols, nil
}
