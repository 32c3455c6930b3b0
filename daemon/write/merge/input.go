package merge

import (
	"context"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// input reads a segment block by block, with the current columns of the table: missing
// columns are null, and values of older types are converted, as in a scan.
type input struct {
	segment *catalog.Segment
	number  int // among the inputs of all parts, for rowSources
	reader  *format.Reader
	blocks  format.Pass
	table   *schema.Schema
	next    int // next block to read
	deleted index.RowNumbers

	// The live rows of the current block that block has not returned yet, in their stored types.
	stored     []arrow.Array // by column of the table; nil: the segment lacks it
	storedRows int
	sliceRows  int // the most rows that block returns at once; 0: no limit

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

// typesOf returns a column's type history, through which its values are converted.
func (in *input) typesOf(f schema.Field) []arrow.DataType {
	if types := in.older[f.ID]; types != nil {
		return types
	}
	return []arrow.DataType{f.Type}
}

// leafBytes is the memory that an input takes for each leaf field, however few rows it has: the metadata in its reader,
// and the headers of the arrays that the writer holds until its block is full.
const leafBytes = 1 << 10

// inputsWithin returns how many inputs of a table fit into budget bytes apart from their values, but at least two.
func inputsWithin(table *schema.Schema, budget int64) int {
	leaves := 0
	for _, f := range table.Fields {
		leaves += schema.CountLeaves(f.Type)
	}
	return max(2, int(budget/leafBytes)/max(1, leaves))
}

// maxAddedBytes limits the nulls that an input adds at once, for columns and fields that are newer than its segment.
const maxAddedBytes = 8 << 20

// addedRowBytes returns how much a row of an older schema grows, at least, when it gets the current columns.
func addedRowBytes(older, current *schema.Schema) (total int64) {
	before := map[int32]int64{}
	for _, f := range older.Fields {
		before[f.ID] = schema.NullBytes(f.Type, 1)
	}
	for _, f := range current.Fields {
		total += max(0, schema.NullBytes(f.Type, 1)-before[f.ID])
	}
	return total
}

// block returns the next live rows as columns, or io.EOF. They are all of a block, unless wide columns were added.
func (in *input) block(ctx context.Context) ([]arrow.Array, error) {
	for in.storedRows == 0 {
		if in.next == in.reader.Blocks() {
			return nil, io.EOF
		}
		if err := in.read(ctx, in.next); err != nil {
			return nil, failed(ctx, &InputError{in.segment.ID, err})
		}
		in.next++
	}

	rows := in.storedRows
	if in.sliceRows > 0 {
		rows = min(rows, in.sliceRows)
	}
	cols, err := in.convert(rows)
	if err != nil {
		return nil, &InputError{in.segment.ID, err}
	}
	return cols, ctx.Err()
}

// read sets stored to the live rows of a block.
func (in *input) read(ctx context.Context, block int) error {
	var have []int
	var ids []int32
	for i, f := range in.table.Fields {
		if in.reader.Has(f.ID) {
			have = append(have, i)
			ids = append(ids, f.ID)
		}
	}
	cols, err := in.blocks.ReadBlock(ctx, in.reader, format.Unzeroed, block, ids)
	if err != nil {
		return err
	}
	cols, in.storedRows, err = in.live(block, cols)
	if err != nil {
		return err
	}

	in.stored = make([]arrow.Array, len(in.table.Fields))
	for k, i := range have {
		in.stored[i] = cols[k]
	}
	return nil
}

// live removes the deleted rows from the columns of a block.
func (in *input) live(block int, cols []arrow.Array) (_ []arrow.Array, rows int, _ error) {
	rows = in.reader.BlockRows(block)
	if in.deleted == nil {
		return cols, rows, nil
	}
	var left index.Mask
	left.First(rows)
	if some, err := in.deleted.Remove(block, &left); !some || err != nil {
		return cols, rows, err
	}
	kept := left.Rows()
	cols, err := schema.TakeColumns(cols, kept)
	return cols, len(kept), err
}

// convert removes the first rows from stored, and returns them with the current columns of the table.
func (in *input) convert(rows int) (cols []arrow.Array, err error) {
	if err := schema.CheckExpansion("the values of one row", schema.OmittedBytes(in.table.Fields)); err != nil {
		return nil, err
	}

	cols = make([]arrow.Array, len(in.table.Fields))
	for i, f := range in.table.Fields {
		stored := in.stored[i]
		if stored == nil {
			cols[i] = schema.UncheckedNulls(memory.DefaultAllocator, f.Type, rows)
			continue
		}
		in.stored[i] = nil
		if rows < in.storedRows {
			in.stored[i] = array.NewSlice(stored, int64(rows), int64(in.storedRows))
			stored = array.NewSlice(stored, 0, int64(rows))
		}
		cols[i], err = convert.Through(memory.DefaultAllocator, stored, in.typesOf(f))
		if err != nil {
			return nil, err
		}
	}
	in.storedRows -= rows
	return cols, nil
}
