package scan

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
)

// Run yields the result in batches. A batch is valid until the next batch; call Retain to keep it longer. An error is
// the last item: CANCELED or DEADLINE_EXCEEDED if ctx ends, LIMIT_EXCEEDED for too much memory, INVALID_ARGUMENT for a
// value that cannot be computed, or an error of the Opener or a reader. When the loop ends, all work has stopped.
func (p *Plan) Run(ctx context.Context, o Opener) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for part, err := range p.RunStored(ctx, o, 0) {
			if !yield(part.Batch, err) {
				return
			}
		}
	}
}

// wrapError adds error codes to context errors and to errors from segment files.
func wrapError(err error) error {
	if f, ok := errors.AsType[*exchange.SegmentError](err); ok {
		err = f.Err
	}

	var e *fault.Error
	switch {
	case errors.As(err, &e):
		return err
	case errors.Is(err, context.Canceled):
		return fault.Errorf(fault.Canceled, "the query was canceled: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return fault.Errorf(fault.DeadlineExceeded, "the query exceeded its deadline: %w", err)
	case errors.Is(err, format.ErrCorrupt):
		return fault.Errorf(fault.Corrupt, "%w", err).WithHint("tarn segment verify")
	case errors.Is(err, format.ErrUnsupported):
		return fault.Errorf(fault.Unsupported, "%w", err)
	}

	return err
}

// errEnough ends a scan early, because LIMIT is reached or the consumer has stopped.
var errEnough = errors.New("enough rows")

// execution is one run of a plan on this node.
type execution struct {
	*Plan
	opener Opener
	accept format.Features // of the stored blocks that the consumer can decode; 0: all blocks are decoded
	budget *quota.Query
	limits ordered.Limits
}

// begin registers an execution with the node's pool of query workers and memory. The caller must close its budget.
func (p *Plan) begin(ctx context.Context, o Opener, accept format.Features) *execution {
	if !p.passesThrough() || p.isStreamed() {
		accept = 0
	}
	b := p.opts.Pool.Open(ctx, quota.Config{
		User:  p.opts.User,
		Limit: p.opts.MemoryBytes,
		Small: isSmall(p),
		Meter: p.opts.Meter,
		Evict: p.opts.Evict,
	})
	for _, j := range p.q.Joins {
		b.Hold(joinCopies * int64(len(j.Rows)))
	}
	return &execution{Plan: p, opener: o, accept: accept, budget: b, limits: ordered.Limits{
		Pool:      p.opts.Pool,
		Budget:    b,
		HeldBytes: heldBytes(p),
		TaskBytes: taskBytes(p),
		SliceRows: p.opts.SliceRows,
		BatchRows: p.opts.BatchRows,
	}}
}

// joinCopies estimates the memory of a join, with its decoded columns and its index, as a multiple of its encoded size.
const joinCopies = 4

// smallRows is the row limit up to which a query gets the priority of small queries.
const smallRows = 4 * format.BlockRows

// isSmall reports whether catalog metadata shows that a query reads few rows. Examples are count(*), which the catalog
// answers, and the first rows of a table. markingSmall finds the other small queries.
func isSmall(p *Plan) bool {
	if p.opts.SliceRows < format.BlockRows || p.isStreamed() {
		return false
	}
	if p.takesAnyRows() && p.window() <= format.BlockRows {
		return true
	}

	rows := int64(0)
	for _, seg := range p.segments {
		if !p.answeredBy(seg) {
			rows += seg.Rows
		}
		if rows > smallRows {
			return false
		}
	}

	return true
}

// maxWaitingRows limits the bytes of result rows buffered for a client, so that a stalled client holds little memory.
const maxWaitingRows = 8 << 20

// heldBytes returns the limit on finished results that are buffered before they are merged or sent.
func heldBytes(p *Plan) int64 {
	if !p.grouped && len(p.order) == 0 {
		return min(p.opts.MemoryBytes/4, maxWaitingRows)
	}
	return p.opts.MemoryBytes / 4
}

// taskBytes returns the scratch memory to borrow from the cache for each running task. It is 0 unless the query's rows
// are so wide that blocks are split.
func taskBytes(p *Plan) int64 {
	if p.opts.SliceRows >= format.BlockRows {
		return 0
	}
	return p.opts.Pool.TaskBytes()
}

func (e *execution) run(ctx context.Context, w *writer) error {
	if e.limit == 0 {
		return nil
	}

	if e.isTop() && !e.isStreamed() { // it reads blocks twice
		return e.runTop(ctx, w)
	}

	if e.grouped {
		return e.runGrouped(ctx, w)
	}
	return e.writeResults(e.blockResults(ctx), w)
}

// writeResults writes the output rows of blocks or of groups, sorted if the query has ORDER BY.
func (e *execution) writeResults(results iter.Seq2[*blockResult, error], w *writer) error {
	if len(e.order) > 0 {
		return e.runSorted(results, w)
	}

	for result, err := range results {
		if err != nil {
			return err
		}
		if err := w.writeBlockResult(result); err != nil {
			return err
		}
	}

	return nil
}

// blockResults yields the output rows of an ungrouped query's blocks, in table order.
func (e *execution) blockResults(ctx context.Context) iter.Seq2[*blockResult, error] {
	return scanBlocks(ctx, e, func(ctx context.Context, e *execution, t task) (*blockResult, error) {
		out, err := e.work(ctx, t, e.accept)
		if out != nil {
			out.Segment = t.nth
		}
		return out, err
	})
}

// blockOutput is a pointer to the result of one block.
type blockOutput interface {
	comparable
	ordered.Sized
}

// blockWork processes one block. e has the task's segment, so for a Stream it has the plan of a chunk.
type blockWork[R blockOutput] func(ctx context.Context, e *execution, t task) (R, error)

// scanBlocks processes the plan's blocks in parallel, and yields the results that are not nil in table order.
func scanBlocks[R blockOutput](ctx context.Context, e *execution, work blockWork[R]) iter.Seq2[R, error] {
	if e.isStreamed() {
		return scanStream(ctx, e, work)
	}

	var none R
	scan := blockScan[task, R]{
		tasks: func(ctx context.Context) iter.Seq2[task, error] {
			return e.markingSmall(e.tasks(ctx, e.opener, e.accept))
		},
		need:  e.need,
		brief: e.opts.counts,
		work: func(ctx context.Context, t task) (R, error) {
			if err := ctx.Err(); err != nil {
				return none, &exchange.SegmentError{Segment: t.nth, Err: err}
			}
			out, err := work(ctx, e, t)
			if err != nil {
				return none, &exchange.SegmentError{Segment: t.nth, Err: err}
			}

			e.opts.Meter.Done(t.count())
			if e.analyzed != nil && e.readsRows(t) {
				e.analyzed.add(t)
			}
			return out, nil
		},
	}
	return func(yield func(R, error) bool) {
		for result, err := range scan.run(ctx, e) {
			if result == none && err == nil {
				continue
			}
			if !yield(result, err) || err != nil {
				return
			}
		}
	}
}

func (e *execution) runSorted(results iter.Seq2[*blockResult, error], w *writer) error {
	s, err := e.collectSorted(results)
	if err != nil {
		return err
	}
	for part, err := range s.Rows() {
		if err != nil {
			return err
		}
		if err := w.writeSorted(part); err != nil {
			return err
		}
	}
	return nil
}

// collectSorted buffers the rows for an ORDER BY in a sorter, which drops rows that cannot be within LIMIT + OFFSET.
func (e *execution) collectSorted(results iter.Seq2[*blockResult, error]) (*sorting.Sorter, error) {
	s := sorting.NewSorter(e.limits, e.window())
	for result, err := range results {
		if err == nil {
			err = s.Add(&result.Rows)
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// writer yields rows in batches, and applies OFFSET and LIMIT. It buffers small results until they fill a batch.
type writer struct {
	ctx       context.Context
	p         *Plan
	budget    *quota.Query
	yield     func(Part, error) bool
	skip      int64 // rows of OFFSET to skip
	remaining int64
	waiting   []*sorting.Rows
	rows      int   // buffered rows
	bytes     int64 // approximate size of the buffered rows
	held      int64 // the part of bytes that is charged to budget
	shared    dictionaries
}

// writeBlockResult adds one block's result rows, decoded or still encoded, to the query result.
func (w *writer) writeBlockResult(out *blockResult) error {
	if out.stored != nil {
		return w.writeStored(out.stored)
	}
	if out.Bytes >= maxWaitingRows { // so that large values are not copied
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.bytes += out.Bytes
	return w.write(out.Arrays, out.N)
}

// write adds rows to the query result, applying OFFSET and LIMIT. It returns errEnough when LIMIT is reached.
func (w *writer) write(arrays []arrow.Array, n int) error {
	from := min(w.skip, int64(n))
	w.skip -= from
	to := min(int64(n), from+min(w.remaining, int64(n)))
	w.remaining -= to - from
	if to-from >= int64(w.p.opts.BatchRows) { // large results are not copied into a combined batch
		if err := w.flush(); err != nil {
			return err
		}
	}
	if to > from {
		w.rows += int(to - from)
		w.waiting = append(w.waiting, &sorting.Rows{N: int(to - from), Arrays: eval.SliceArrays(arrays, from, to)})
	}

	hasRoom := w.rows < w.p.opts.BatchRows && w.bytes < maxWaitingRows && w.remaining > 0
	if hasRoom && w.budget.TryHold(w.bytes-w.held) { // under memory pressure, batches are smaller
		w.held = w.bytes
		return nil
	}

	if err := w.flush(); err != nil {
		return err
	}

	if w.remaining == 0 {
		return errEnough
	}

	return nil
}

// writeSorted writes a part of a sorted result at once. Collecting several would copy them on one core.
func (w *writer) writeSorted(part *sorting.Rows) error {
	if err := w.write(part.Arrays, part.N); err != nil {
		return err
	}
	return w.flush()
}

// flush yields the buffered rows.
func (w *writer) flush() error {
	defer w.budget.Hold(-w.held)
	w.held = 0
	w.bytes = 0
	if w.rows == 0 {
		return nil
	}

	all, err := sorting.Concat(w.waiting)
	w.waiting = nil
	w.rows = 0
	if err != nil {
		return err
	}

	arrays, err := w.p.outputArrays(all.Arrays)
	if err != nil {
		return err
	}

	for from := 0; from < all.N; from += w.p.opts.BatchRows {
		to := min(all.N, from+w.p.opts.BatchRows)
		rec := array.NewRecordBatch(w.p.output, eval.SliceArrays(arrays, int64(from), int64(to)), int64(to-from))
		ok := w.yield(Part{Batch: rec, Rows: to - from}, nil)
		rec.Release()
		if !ok {
			return errEnough
		}
	}

	return nil
}

// outputArrays converts computed columns to the types of the result.
func (p *Plan) outputArrays(arrays []arrow.Array) ([]arrow.Array, error) {
	if p.output == p.schema {
		return arrays, nil
	}

	out := slices.Clone(arrays)
	for i, a := range arrays {
		f := p.output.Field(i)
		if sameType(a.DataType(), f.Type) {
			continue
		}
		var err error
		out[i], err = convert.SQLValues(eval.Mem, a, p.q.TimeZone)
		if err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "column %q: %w", f.Name, err)
		}
	}
	return out, nil
}
