package scan

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/readahead"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
)

// A scan holds no worker while it waits for a disk. Its stages are
//
//	segmentQueue ─▶ blockTasks ─▶ package readahead ─▶ workers
//	opens segments  prunes blocks  reads their pages    lend themselves out during any other read
//
// and only the last one needs workers.

// blockScan is the work of a query on its blocks.
type blockScan[T any, R ordered.Sized] struct {
	tasks func(context.Context) iter.Seq2[T, error]
	need  func(context.Context, T) readahead.Need
	work  func(context.Context, T) (R, error)
	brief bool // see ordered.Workers
}

// run yields the results in the order of the tasks. When the loop ends, all work and all reads have stopped.
func (s blockScan[T, R]) run(ctx context.Context, e *execution) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		ahead := readahead.Scan[T]{
			Budget:   e.budget,
			Need:     func(t T) readahead.Need { return s.need(ctx, t) },
			Cautious: e.mayStopEarly() || e.hasLateColumns(),
		}
		workers := &ordered.Workers[readahead.Task[T], R]{
			HeldBytes: e.limits.HeldBytes,
			TaskBytes: e.limits.TaskBytes,
			Budget:    e.budget,
			Brief:     s.brief,
			Reserves:  func(t readahead.Task[T]) int64 { return t.Reserves },
			Work: func(ctx context.Context, t readahead.Task[T]) (R, error) {
				defer t.Release()
				return s.work(t.Context(ctx), t.Task)
			},
		}

		suspend := func() func() { return e.budget.Suspend(e.scratchBytes()) }
		for result, err := range workers.Run(format.WithWaiter(ctx, suspend), ahead.Run(ctx, s.tasks(ctx))) {
			if !yield(result, err) || err != nil {
				cancel() // Run waits for its helpers, and these may wait for a disk
				return
			}
		}
	}
}

// scratchBytes estimates the memory of a running task.
func (p *Plan) scratchBytes() int64 {
	rowBytes, _ := workOf(p)
	return rowBytes * int64(p.opts.SliceRows)
}

// mayStopEarly reports whether the result may be complete, or no longer wanted, before the last block is read.
func (p *Plan) mayStopEarly() bool { return p.isTop() || (!p.grouped && len(p.order) == 0) }

// lastStep returns the last step whose columns the first pass over a block may read.
func (p *Plan) lastStep() step {
	if p.isTop() {
		return forOrder
	}
	return forOutput
}

// hasLateColumns reports whether some columns are only read in blocks where a row passes the filter.
func (p *Plan) hasLateColumns() bool {
	return p.filter != nil && len(p.columns[p.lastStep()]) > len(p.columns[forFilter])
}

// lateShare is the share of blocks with a matching row from which late columns are read ahead for all blocks. A hard
// disk reads about twelve pages in the time of one seek.
const lateShare = 1.0 / 8

// maskBytes is the size of an index.Mask.
const maskBytes = format.BlockRows / 8

// need returns what a task will probably have to read from a disk.
func (p *Plan) need(ctx context.Context, t task) readahead.Need {
	need := readahead.Need{Reader: t.r, Reserves: t.reserves}
	if t.mask != nil {
		need.Bytes = maskBytes
	}
	if t.groups != nil {
		need.Bytes = t.groups.Size()
	}
	if t.r == nil || t.groups != nil || p.opts.counts {
		return need
	}
	need.Bytes += t.r.Memory() / int64(t.r.Blocks()) // the cache of readers may drop it meanwhile

	upTo := forFilter
	passed := p.matchingBlocks.passed.Load()
	isLikely := passed > 0 && float64(passed) >= lateShare*float64(p.matchingBlocks.tried.Load())
	if t.all || t.found == index.Exact || isLikely {
		upTo = p.lastStep()
	}
	need.Spans, _ = t.r.ColdSpans(ctx, t.block, p.columns[upTo]) // the worker will meet the error, too
	if len(need.Spans) > 0 && p.grouped && !p.readsRows(t) {
		need.Spans = nil
	}
	return need
}

// openedSegment is what the planning of a segment's blocks needs from disks.
type openedSegment struct {
	seg *catalog.Segment
	nth int // index of seg in Plan.segments

	done  chan struct{} // closed when the fields below are set; nil: the segment was not opened ahead
	r     *format.Reader
	found *index.Rows // nil: not looked up yet
}

// openAhead reads a segment's footer, metadata, indexes and deleted rows. It ignores errors, which segmentTasks will
// meet, too.
func (p *Plan) openAhead(ctx context.Context, o Opener, s *openedSegment) {
	r, err := p.openSegment(ctx, o, s.seg)
	if err != nil {
		return
	}
	s.r = r
	if r.LoadColumns(ctx, p.columns[p.lastStep()]) != nil {
		return
	}

	_, _ = p.deletedRows(ctx, &deletion.Files{Open: o.OpenSegment}, s.seg) // they stay in the cache
	if col, ok := countedColumn(p); ok {
		_, _ = valueDirectory(ctx, p, r, col)
	} else if p.filter != nil && !p.opts.NoPrune && p.pruneBy(s.seg, p.catalogZones(s.seg)) != index.All {
		s.found, _ = r.FindRows(ctx, p.older[s.seg.SchemaID].indexed(p.inBuckets(p.pred, s.seg)))
	}
}

const (
	// slowOpen is a time for planning a segment that is worth waking other threads.
	slowOpen = time.Millisecond

	// maxOpening is the number of segments that are opened at once. It exceeds the disks of a large machine.
	maxOpening = 32

	// maxOpeningColumns limits the columns of these segments, because each has metadata.
	maxOpeningColumns = 32 << 10
)

// segmentQueue opens the segments of a scan ahead and concurrently, once one of them was slow to open.
type segmentQueue struct {
	p      *Plan
	o      Opener
	isSlow bool
}

// planned records how long it took to plan the first task of a segment.
func (q *segmentQueue) planned(took time.Duration) { q.isSlow = q.isSlow || took >= slowOpen }

// depth returns how many segments to open ahead, after so many were yielded.
func (q *segmentQueue) depth(yielded int) int {
	most := min(maxOpening, maxOpeningColumns/max(1, len(q.p.snap.Schema.Fields)))
	switch {
	case !q.isSlow || q.p.ranksSegments(): // the rows of each segment may rule out the next
		return 0
	case q.p.mayStopEarly():
		return min(yielded, most)
	}
	return most
}

// all yields segments in their order. When the loop ends, none is being opened.
func (q *segmentQueue) all(ctx context.Context, segments iter.Seq2[int, *catalog.Segment]) iter.Seq[openedSegment] {
	return func(yield func(openedSegment) bool) {
		var ahead []*openedSegment
		defer func() {
			for _, s := range ahead {
				<-s.done
			}
		}()
		yielded := 0
		pop := func() bool {
			first := ahead[0]
			ahead = ahead[1:]
			<-first.done
			yielded++
			return yield(*first)
		}

		for nth, seg := range segments {
			if len(ahead) == 0 && q.depth(yielded) == 0 {
				yielded++
				if !yield(openedSegment{seg: seg, nth: nth}) {
					return
				}
				continue
			}
			ahead = append(ahead, q.start(ctx, seg, nth))
			if len(ahead) > q.depth(yielded) && !pop() {
				return
			}
		}
		for len(ahead) > 0 && pop() {
		}
	}
}

func (q *segmentQueue) start(ctx context.Context, seg *catalog.Segment, nth int) *openedSegment {
	s := &openedSegment{seg: seg, nth: nth, done: make(chan struct{})}
	if q.p.answeredBy(seg) {
		close(s.done)
		return s
	}
	go func() {
		defer close(s.done)
		contain.Do("a scan", func() { q.p.openAhead(ctx, q.o, s) })
	}()
	return s
}

// fewSegments may be opened to learn whether a query is small, although its LIMIT may not need them.
const fewSegments = 4

// markingSmall passes tasks on, and gives the query the priority of small queries if zone maps and indexes have left
// few blocks. It holds the first tasks back until it knows, so none has a worker yet.
func (e *execution) markingSmall(tasks iter.Seq2[task, error]) iter.Seq2[task, error] {
	mayPlanInVain := e.limit != math.MaxInt64 && len(e.segments) > fewSegments
	if mayPlanInVain || e.opts.SliceRows < format.BlockRows || e.IsInMemory() || isSmall(e.Plan) {
		return tasks
	}

	return func(yield func(task, error) bool) {
		var held []task
		flush := func() bool {
			for _, t := range held {
				if !yield(t, nil) {
					return false
				}
			}
			held = nil
			return true
		}
		rows := 0
		for t, err := range tasks {
			rows += t.cost()
			if err == nil && rows <= smallRows {
				held = append(held, t)
				continue
			}
			if !flush() || !yield(t, err) || err != nil {
				return
			}
		}
		if rows <= smallRows {
			e.budget.MarkSmall()
		}
		flush()
	}
}

// cost returns the work of a task, in rows.
func (t *task) cost() int {
	const least = 1 << 10
	if t.r == nil {
		return least
	}
	return max(t.rows, least)
}
