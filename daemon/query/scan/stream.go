package scan

import (
	"context"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Stream computes the rows of a relation, and calls yield for each batch until it returns false, which is no error.
// The batches have the given fields, or one boolean column if there is none. It may omit the rows that fail
// filter, which may be nil.
type Stream func(
	ctx context.Context, fields []schema.Field, filter *index.Pred, yield func(arrow.RecordBatch) bool,
) error

// NewStreamed is like NewInMemory for rows that each run computes again. Only one chunk of them is in memory at a time.
func NewStreamed(ctx context.Context, snap *catalog.Snapshot, s Stream, q *expr.Query, opts Options) (*Plan, error) {
	opts.stream = s
	p, err := New(ctx, snap, q, opts)
	if err != nil {
		return nil, err
	}
	isRowID := func(in input) bool { return in.field.ID == 0 && in.field.Name == rowIDField.Name }
	if slices.ContainsFunc(p.inputs, isRowID) {
		return nil, fault.Errorf(fault.ColumnNotFound, "%q has no column %s", snap.Name, rowIDField.Name)
	}
	return p, nil
}

func (p *Plan) isStreamed() bool { return p.opts.stream != nil }

const (
	maxChunkBytes = 2 << 20
	chunkCopies   = 3 // the batches, the buffers of the segment writer, and the segment
)

// streamChunk has the rows of a stream that are scanned together, as one segment in memory.
type streamChunk struct {
	batches     []arrow.RecordBatch
	rows, bytes int64
}

// scanStream is scanBlocks for a Stream. It holds no worker while it waits for rows, because the query that
// computes them needs workers of the same pool.
func scanStream[R blockOutput](ctx context.Context, e *execution, work blockWork[R]) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		chunk := *e
		for plan, err := range e.chunkPlans(ctx) {
			if err != nil {
				var none R
				yield(none, err)
				return
			}
			chunk.Plan = plan
			for result, err := range scanBlocks(ctx, &chunk, work) {
				if !yield(result, err) || err != nil {
					return
				}
			}
		}
	}
}

// chunkPlans runs the stream, and yields a copy of the plan for each chunk.
func (e *execution) chunkPlans(ctx context.Context) iter.Seq2[*Plan, error] {
	fields := slices.DeleteFunc(slices.Clone(e.snap.Schema.Fields), func(f schema.Field) bool { return !e.Reads(f.ID) })
	columns := &schema.Schema{ID: e.snap.Schema.ID, Fields: fields}
	if len(fields) == 0 { // a segment needs a column
		columns.Fields = []schema.Field{{ID: 1, Name: "row", Type: arrow.FixedWidthTypes.Boolean, Nullable: true}}
	}
	maxRows := int64(format.BlockRows)
	if !e.grouped && len(e.order) == 0 {
		maxRows = min(maxRows, e.window())
	}

	return func(yield func(*Plan, error) bool) {
		var chunk streamChunk
		flush := func() bool {
			e.budget.Hold(chunkCopies * chunk.bytes)
			defer e.budget.Hold(-chunkCopies * chunk.bytes)
			plan, err := e.withChunk(columns, chunk.batches)
			chunk = streamChunk{}
			return yield(plan, err)
		}
		filter := index.WithoutFields(e.pred, eval.IsPathField)
		err := e.opts.stream(ctx, fields, filter, func(batch arrow.RecordBatch) bool {
			chunk.batches = append(
				chunk.batches, array.NewRecordBatch(columns.Arrow(), batch.Columns(), batch.NumRows()),
			)
			chunk.rows += batch.NumRows()
			chunk.bytes += schema.BatchBytes(batch)
			hasRoom := chunk.rows < maxRows && chunk.bytes < maxChunkBytes
			return hasRoom || flush()
		})
		if err != nil {
			yield(nil, err)
		} else if chunk.rows > 0 {
			flush()
		}
	}
}

func (p *Plan) withChunk(columns *schema.Schema, batches []arrow.RecordBatch) (_ *Plan, err error) {
	chunk := *p
	chunk.opts.stream = nil
	chunk.opts.overlay = &overlay{}
	chunk.segments, err = chunk.opts.overlay.add(columns, batches)
	return &chunk, err
}
