package commit

import (
	"context"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Range is the WHERE condition of a replace-mode load, bound to a table's schema. It is not safe for concurrent use.
type Range struct {
	table     *catalog.Snapshot
	Where     *expr.Expr
	condition eval.Node
	reads     map[int]schema.Field // by column position
}

// BindRange binds a condition to the columns of t.
func BindRange(ctx context.Context, t *catalog.Snapshot, where *expr.Expr) (r *Range, err error) {
	r = &Range{table: t, Where: where, reads: map[int]schema.Field{}}
	columns := &eval.Binder{Ctx: ctx, Column: func(name string) (*eval.ColNode, error) {
		i := t.Schema.Index(name)
		if i < 0 {
			return nil, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s",
				t.Name, name, fault.DidYouMean(name, t.Schema.Names())).
				WithHint("columns are %s", strings.Join(t.Schema.Names(), ", "))
		}
		f := t.Schema.Fields[i]
		r.reads[i] = f
		return &eval.ColNode{T: f.Type, Slot: i, Field: f.ID}, nil
	}}
	r.condition, err = columns.Condition(where)
	return r, err
}

// Verify rejects new rows outside the range. cols has all columns of the table.
func (r *Range) Verify(ctx context.Context, cols []arrow.Array) error {
	batch := &eval.Batch{Ctx: ctx, N: cols[0].Len(), Cols: make([]eval.Column, len(cols))}
	for i := range r.reads {
		batch.Cols[i].Arr = cols[i]
	}
	result, err := r.condition.Eval(batch, nil)
	if err != nil {
		return err
	}
	passes := result.Truth()
	for row := range batch.N {
		if !passes.Has(row) {
			return fault.Errorf(fault.BadInput, "a row of the load does not match %s, and nothing was changed: %s",
				r.Where, rowText(r.table, cols, row)).
				WithHint("widen the condition, or leave the row out")
		}
	}
	return nil
}

// ConditionError distinguishes a failed evaluation of the condition from a failed read.
type ConditionError struct{ error }

// Unwrap returns the error of the evaluation.
func (e ConditionError) Unwrap() error { return e.error }

// Filter returns the subset of a segment's rows that is in the range.
func (r *Range) Filter(p *Places, seg *catalog.Segment, rows *roaring.Bitmap) (*roaring.Bitmap, error) {
	matches := roaring.New()
	if rows.IsEmpty() {
		return matches, nil
	}
	file, err := p.c.Open(p.ctx, seg)
	if err != nil {
		return nil, err
	}
	for next := rows.Iterator(); next.HasNext(); {
		block := next.PeekNext() / format.BlockRows
		var some []int32
		for next.HasNext() && next.PeekNext()/format.BlockRows == block {
			some = append(some, int32(next.Next()%format.BlockRows))
		}

		batch, err := r.read(p.ctx, seg, file, int(block), some)
		if err != nil {
			return nil, err
		}
		result, err := r.condition.Eval(batch, nil)
		if err != nil {
			return nil, ConditionError{err}
		}
		passes := result.Truth()
		for i, row := range some {
			if passes.Has(i) {
				matches.Add(block*format.BlockRows + uint32(row))
			}
		}
	}
	return matches, nil
}

// read returns the condition's columns for some rows of a block, in the table's types.
func (r *Range) read(
	ctx context.Context, seg *catalog.Segment, file *format.Reader, block int, rows []int32,
) (*eval.Batch, error) {
	batch := &eval.Batch{Ctx: ctx, N: len(rows), Cols: make([]eval.Column, len(r.table.Schema.Fields))}
	nullBytes := int64(0)
	for i, f := range r.reads {
		if !file.Has(f.ID) {
			nullBytes += schema.NullBytes(f.Type, int64(batch.N))
			if err := schema.CheckExpansion("the null values", nullBytes); err != nil {
				return nil, ConditionError{err}
			}
			batch.Cols[i].Arr = schema.UncheckedNulls(memory.DefaultAllocator, f.Type, batch.N)
			continue
		}
		cols, err := file.ReadBlock(ctx, memory.DefaultAllocator, block, []int32{f.ID})
		if err != nil {
			return nil, err
		}
		col, err := schema.Take(memory.DefaultAllocator, cols[0], rows)
		if err == nil {
			types := r.table.TypesSince(seg.SchemaID, f.ID)
			batch.Cols[i].Arr, err = convert.Through(memory.DefaultAllocator, col, types)
		}
		if err != nil {
			return nil, err
		}
	}
	return batch, nil
}

// rowText formats a row's first five columns for an error message.
func rowText(t *catalog.Snapshot, cols []arrow.Array, row int) string {
	const most = 5
	var values []string
	for i, f := range t.Schema.Fields[:min(most, len(t.Schema.Fields))] {
		values = append(values, f.Name+" = "+cols[i].ValueStr(row))
	}
	return strings.Join(values, ", ")
}
