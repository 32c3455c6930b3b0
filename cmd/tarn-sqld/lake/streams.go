package lake

import (
	"context"
	"iter"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
)

// One goroutine on each side serves a connection to the node, which limits a scan on a machine with many cores. So a
// large scan is divided into ranges of segments, each with a stream on a connection of its own. While DuckDB reads it
// on one thread, to keep the order of the rows, the ranges are read one after another.

const (
	defaultStreamRows = 4 << 20   // see Engine.streamRows
	streamBytes       = 128 << 20 // of Go's memory limit for each stream, which decodes blocks in advance
	listedShare       = 16        // segments are listed only for a scan of at least one in so many rows
)

type batchSeq = iter.Seq2[arrow.RecordBatch, error]

// scanTable yields the rows of a table's scan. See duck.Scan for unordered.
func (e *Engine) scanTable(ctx context.Context, t *table, q *expr.Query, unordered <-chan struct{}) batchSeq {
	return func(yield func(arrow.RecordBatch, error) bool) {
		if ranges := e.segmentRanges(ctx, t, q); len(ranges) > 1 {
			e.scanRanges(ctx, q, ranges, unordered)(yield)
		} else {
			scanOn(ctx, e.node, q)(yield)
		}
	}
}

// segmentRanges returns the segments for each stream of a scan. It returns nil for a small scan, and after an error.
func (e *Engine) segmentRanges(ctx context.Context, t *table, q *expr.Query) [][]string {
	streams := min(int64(len(e.streams)), t.info.Rows/e.streamRows)
	if streams < 2 || !t.isStored() || t.info.Kind != wire.KindTable || t.changed || expr.Contains(q.Where, isLookup) {
		return nil
	}

	streams = min(streams, debug.SetMemoryLimit(-1)/streamBytes)
	if streams > 1 && q.Where != nil {
		plan, err := e.node.Explain(ctx, q)
		if err != nil || plan.RowsRead < t.info.Rows/listedShare {
			return nil
		}
		streams = min(streams, plan.RowsRead/e.streamRows)
	}
	if streams < 2 {
		return nil
	}

	list, err := e.node.Segments(ctx, q.Table, q.At)
	if err != nil {
		return nil
	}
	return divideSegments(list.Segments, int(streams))
}

// isLookup reports whether a condition usually leaves few rows.
func isLookup(e *expr.Expr) bool { return e.Op == expr.Eq || e.Op == expr.In || e.Op == expr.Among }

// divideSegments returns up to count ranges with about the same number of rows. None is empty.
func divideSegments(segments []wire.Segment, count int) [][]string {
	total := int64(1)
	for _, s := range segments {
		total += s.Rows
	}

	ranges := make([][]string, count)
	before := int64(0)
	for _, s := range segments {
		i := (before + s.Rows/2) * int64(count) / total
		ranges[i] = append(ranges[i], s.ID)
		before += s.Rows
	}
	return slices.DeleteFunc(ranges, func(ids []string) bool { return ids == nil })
}

// scanRanges merges the streams of a scan. Each starts when the previous one has ended, or when unordered is closed.
func (e *Engine) scanRanges(ctx context.Context, q *expr.Query, ranges [][]string, unordered <-chan struct{}) batchSeq {
	return func(yield func(arrow.RecordBatch, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		var mu sync.Mutex
		wanted := true
		deliver := func(batch arrow.RecordBatch, err error) bool {
			mu.Lock()
			defer mu.Unlock()
			wanted = wanted && yield(batch, err) && err == nil
			if !wanted {
				cancel()
			}
			return wanted
		}

		var streams sync.WaitGroup
		defer streams.Wait()
		for i, segments := range ranges {
			part := *q
			part.Segments = segments
			ended := make(chan struct{})
			streams.Go(func() {
				defer close(ended)
				err := contain.Call("a stream of a scan", func() error {
					scanOn(ctx, e.streams[i], &part)(deliver)
					return nil
				})
				if err != nil {
					deliver(nil, err)
				}
			})
			select {
			case <-ended:
			case <-unordered:
			}
		}
	}
}

// scanOn runs a query on the nodes. If they refuse its filter, they send all rows instead, because DuckDB filters them
// anyway.
func scanOn(ctx context.Context, node *rpc.Client, q *expr.Query) batchSeq {
	return func(yield func(arrow.RecordBatch, error) bool) {
		mayRetry := q.Where != nil
		for batch, err := range node.Scan(ctx, q) {
			if mayRetry && err != nil && isRefusal(err) {
				unfiltered := *q
				unfiltered.Where = nil
				node.Scan(ctx, &unfiltered)(yield)
				return
			}
			mayRetry = false
			if !yield(batch, err) {
				return
			}
		}
	}
}

func isRefusal(err error) bool {
	code := fault.FromError(err).Code
	return code == fault.InvalidArgument || code == fault.Unsupported || code == fault.LimitExceeded
}
