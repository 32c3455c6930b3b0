// Package readahead reads the pages of a scan before its workers need them. It joins the pages of consecutive blocks
// into extents, and submits each to the queue of its disk:
//
//	tasks     │ 0  1  2  3 │ 4  5  6  7 │ 8  9 …     in table order, in three segments
//	column a  │ a0 ── a3   │ a4 ── a7   │ a8 ──      an extent is one read
//	column b  │ b0 ── b3   │ b4 ── b7   │ b8 ──
//	disk      │ 1          │ 2          │ 3          all three read at once
//
// A task is passed on when its extents are in memory. The window of waiting tasks grows while its first task is not
// ready, up to the query's memory for read-ahead. A scan whose pages are in memory has no window, and no goroutine.
//
// Read-ahead only saves time. If memory is short or a read fails, the worker reads the page itself, and reports the
// error. docs/internals/scans.md#reading-from-disks has the reasons.
package readahead

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/format"
)

const (
	// maxExtentBytes is read in 40 ms by a hard disk, five times as long as it seeks. Larger reads would gain little,
	// and delay those of other queries.
	maxExtentBytes = 8 << 20

	// minGapBytes may always be skipped within an extent. Beyond that, a gap is at most as large as the page after it.
	minGapBytes = 4 << 10

	// smallStepBytes is the size of the reads of an extent for whose scratch memory there is no room.
	smallStepBytes = 256 << 10

	// maxSegments keeps the window within the readers that a node holds open.
	maxSegments = 128

	// entryBytes is about the memory of a waiting task, without what it points to.
	entryBytes = 256
)

// Need is what a task will read.
type Need struct {
	Reader *format.Reader
	Spans  []format.Span // from Reader.ColdSpans
	Bytes  int64         // memory that the task itself holds while it waits

	Reserves int64 // is passed on in Task
}

// Scan describes the tasks of a scan.
type Scan[T any] struct {
	Budget *quota.Query
	Need   func(T) Need

	// Cautious says that later tasks may be unnecessary, or that Need learns from finished tasks. The window then has
	// at most as many tasks as the square of the number that were passed on.
	Cautious bool
}

// Task is a task with the extents that were read for it.
type Task[T any] struct {
	Task     T
	Reserves int64     // see ordered.Workers
	extents  []*extent // sorted by offset
}

// Context returns the context for the reads of the task. It is valid until Release.
func (t Task[T]) Context(ctx context.Context) context.Context {
	if len(t.extents) == 0 {
		return ctx
	}
	loaded := make([]*format.Loaded, 0, len(t.extents))
	for _, e := range t.extents {
		if e.loaded != nil {
			loaded = append(loaded, e.loaded)
		}
	}
	return format.WithLoaded(ctx, loaded)
}

// Release frees the extents that no other task needs. Call it once; otherwise they count until the query is closed.
func (t Task[T]) Release() {
	for _, e := range t.extents {
		e.release()
	}
}

// extent is a span of a segment that is read at once.
type extent struct {
	format.Span
	reader *format.Reader
	budget *quota.Query
	users  atomic.Int32 // tasks, and the window while later tasks may join

	read   quota.Read
	done   chan struct{}  // closed after the read; nil: not submitted, so the span may still grow
	loaded *format.Loaded // set before done is closed; nil: the read has failed
}

func (e *extent) release() {
	if e.users.Add(-1) == 0 {
		e.loaded = nil
		e.budget.ReleaseAhead(e.Bytes)
	}
}

// canTake reports whether the extent has s, or may grow to have it.
func (e *extent) canTake(s format.Span) bool {
	gap := s.Offset - e.End()
	isNear := gap >= 0 && gap <= max(s.Bytes, minGapBytes)
	return e.Contains(s) || (e.done == nil && isNear && s.End()-e.Offset <= maxExtentBytes)
}

func (e *extent) load(scratch int64) {
	defer close(e.done)
	step := e.Bytes
	if scratch > 0 {
		if e.budget.TryHold(scratch) {
			defer e.budget.Hold(-scratch)
		} else {
			step = smallStepBytes
		}
	}
	e.loaded, _ = e.reader.Load(e.Span, step) // the worker will meet the error, too
}

func (e *extent) isDone() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// entry is a task in the window.
type entry[T any] struct {
	Task[T]
	reader *format.Reader
	bytes  int64 // reserved for the task itself
}

// window is the state of one run. Only the goroutine of the iterator uses it.
type window[T any] struct {
	Scan[T]
	ctx   context.Context
	yield func(Task[T], error) bool

	waiting  []entry[T]
	segments int // changes of the reader in waiting
	passed   int // tasks that were yielded

	recent    []*extent // of the last task that had any; all unsubmitted extents are among them
	openBytes int64     // of the unsubmitted extents
}

// Run yields tasks in their order, each when its pages are in memory. An error of tasks comes after the earlier tasks.
// When the loop ends, no read is running.
func (s Scan[T]) Run(ctx context.Context, tasks iter.Seq2[T, error]) iter.Seq2[Task[T], error] {
	return func(yield func(Task[T], error) bool) {
		w := &window[T]{Scan: s, ctx: ctx, yield: yield}
		defer w.close()
		var failure error
		for t, err := range tasks {
			failure = err
			if err != nil {
				break
			}
			if !w.push(t) {
				return
			}
		}

		w.replaceRecent(nil)
		for len(w.waiting) > 0 {
			if !w.pop() {
				return
			}
		}
		if failure != nil {
			yield(Task[T]{}, failure)
		}
	}
}

// push adds a task to the window, and passes on earlier ones to make room. It returns false if the run is over.
func (w *window[T]) push(t T) bool {
	need := w.Need(t)
	if len(w.recent) > 0 && w.recent[0].reader != need.Reader {
		w.replaceRecent(nil)
	}
	if len(need.Spans) == 0 && len(w.waiting) == 0 {
		return w.pass(Task[T]{Task: t, Reserves: need.Reserves})
	}

	own := entryBytes + need.Bytes
	most := w.mostGrowth(need.Spans)
	for !w.Budget.TakeAhead(own + most) {
		if len(w.waiting) == 0 {
			w.replaceRecent(nil)
			return w.pass(Task[T]{Task: t, Reserves: need.Reserves})
		}
		if !w.pop() {
			return false
		}
		most = w.mostGrowth(need.Spans)
	}
	extents, grown := w.cover(need)
	w.Budget.ReleaseAhead(most - grown)

	if n := len(w.waiting); n > 0 && w.waiting[n-1].reader != need.Reader {
		w.segments++
	}
	w.waiting = append(w.waiting, entry[T]{Task[T]{t, need.Reserves, extents}, need.Reader, own})
	if w.openBytes > w.Budget.AheadLimit()/3 { // so that the disks work while the workers do
		w.submitRecent()
	}

	if w.isFirstReady() && !w.pop() {
		return false
	}
	for w.segments >= maxSegments || (w.Cautious && len(w.waiting) > w.passed*w.passed) {
		if !w.pop() {
			return false
		}
	}
	return true
}

// mostGrowth returns an upper bound for the bytes that cover adds.
func (w *window[T]) mostGrowth(spans []format.Span) (bytes int64) {
	for _, s := range spans {
		if e := lastFrom(w.recent, s.Offset); e == nil || !e.Contains(s) {
			bytes += s.Bytes + max(s.Bytes, minGapBytes)
		}
	}
	return bytes
}

// lastFrom returns the last of the sorted extents that starts at or before an offset, or nil.
func lastFrom(extents []*extent, offset int64) *extent {
	after, _ := slices.BinarySearchFunc(extents, offset, func(e *extent, offset int64) int {
		if e.Offset <= offset {
			return -1
		}
		return 1
	})
	if after == 0 {
		return nil
	}
	return extents[after-1]
}

// cover returns extents that contain a task's spans, and the bytes that it has added to new and recent ones.
func (w *window[T]) cover(need Need) (extents []*extent, grown int64) {
	var last *extent
	for _, s := range need.Spans {
		e := lastFrom(w.recent, s.Offset)
		if e == nil || (last != nil && last.Offset > e.Offset) {
			e = last
		}
		if e == nil || !e.canTake(s) {
			e = &extent{Span: format.Span{Offset: s.Offset}, reader: need.Reader, budget: w.Budget}
			e.read.Order = w.passed + len(w.waiting)
		}
		if added := s.End() - e.End(); added > 0 {
			e.Bytes += added
			grown += added
		}
		if e != last {
			e.users.Add(1)
			extents = append(extents, e)
			last = e
		}
	}

	w.openBytes += grown
	if len(extents) > 0 {
		w.replaceRecent(extents)
	}
	return extents, grown
}

// replaceRecent submits the recent extents that are not among the next ones, because no later task will extend them.
func (w *window[T]) replaceRecent(next []*extent) {
	for _, e := range next {
		e.users.Add(1)
	}
	for _, e := range w.recent {
		if lastFrom(next, e.Offset) != e {
			w.submit(e)
		}
		e.release()
	}
	w.recent = next
}

func (w *window[T]) submitRecent() {
	for _, e := range w.recent {
		w.submit(e)
	}
}

// submit starts the read of an extent, unless that has happened.
func (w *window[T]) submit(e *extent) {
	if e.done != nil {
		return
	}
	w.openBytes -= e.Bytes
	disk, scratch := e.reader.WaitsFor(e.Span)
	e.done = make(chan struct{})
	e.read.Disk = disk
	e.read.Bytes = e.Bytes
	e.read.Run = func() { e.load(scratch) }
	w.Budget.Submit(&e.read)
}

func (w *window[T]) isFirstReady() bool {
	return !slices.ContainsFunc(w.waiting[0].extents, func(e *extent) bool { return !e.isDone() })
}

// pop waits for the extents of the first task, and passes it on. It returns false if the run is over.
func (w *window[T]) pop() bool {
	first := w.waiting[0]
	for _, e := range first.extents {
		w.submit(e)
	}
	for _, e := range first.extents {
		select {
		case <-e.done:
		case <-w.ctx.Done():
			w.yield(Task[T]{}, w.ctx.Err())
			return false
		}
	}

	w.waiting[0] = entry[T]{}
	w.waiting = w.waiting[1:]
	if len(w.waiting) > 0 && w.waiting[0].reader != first.reader {
		w.segments--
	}
	w.Budget.ReleaseAhead(first.bytes)
	return w.pass(first.Task)
}

func (w *window[T]) pass(t Task[T]) bool {
	w.passed++
	return w.yield(t, nil)
}

// close withdraws the reads that have not started, waits for the others, and frees the window.
func (w *window[T]) close() {
	for _, t := range w.waiting {
		for _, e := range t.extents {
			if e.done != nil && !e.isDone() && w.Budget.Withdraw(&e.read) {
				close(e.done)
			}
		}
	}
	for _, t := range w.waiting {
		for _, e := range t.extents {
			if e.done != nil {
				<-e.done
			}
		}
		t.Release()
		w.Budget.ReleaseAhead(t.bytes)
	}
	for _, e := range w.recent {
		e.release()
	}
}
