package commit

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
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

// Filter returns the subset of a segment's rows that is in the range.
func (r *Range) Filter(p *Places, seg *catalog.Segment, rows *roaring.Bitmap) (*roaring.Bitmap, error) {
	matches := roaring.New()
	for next := rows.Iterator(); next.HasNext(); {
		block := next.PeekNext() / format.BlockRows
		var some []int32
		for next.HasNext() && next.PeekNext()/format.BlockRows == block {
			some = append(some, int32(next.Next()%format.BlockRows))
		}

		batch, err := r.read(p, seg, int(block), some)
		if err != nil {
			return nil, err
		}
		result, err := r.condition.Eval(batch, nil)
		if err != nil {
			return nil, err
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

// read returns the condition's columns for some rows of a block.
func (r *Range) read(p *Places, seg *catalog.Segment, block int, rows []int32) (*eval.Batch, error) {
	var fields []schema.Field
	positions := slices.Sorted(maps.Keys(r.reads))
	for _, i := range positions {
		fields = append(fields, r.reads[i])
	}
	cols, err := p.c.ReadBlock(p.ctx, r.table, seg, block, fields, rows)
	if err != nil {
		return nil, err
	}

	batch := &eval.Batch{Ctx: p.ctx, N: len(rows), Cols: make([]eval.Column, len(r.table.Schema.Fields))}
	for n, i := range positions {
		batch.Cols[i].Arr = cols[n]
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
