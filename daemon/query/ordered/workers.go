// Package ordered processes tasks in parallel and yields their results in order.
package ordered

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/internal/contain"
)

// Sized is a result that reports its memory use in bytes.
type Sized interface{ Size() int64 }

// job is a started task, with its result once it is done.
type job[T, R any] struct {
	task   T
	bytes  int64 // see Workers.Reserves
	waits  bool  // these were not free when it started
	done   bool
	result R
	err    error
}

// Workers processes tasks with the workers of a pool, and yields the results in the
// order of the tasks. While the consumer waits for the next result, it processes a task
// itself. So a query with many short tasks rarely waits for another thread to wake up.
//
// Other workers run ahead of the consumer by a limited number of tasks. No task starts while
// finished results have more than HeldBytes, or while the pool is full. The run ends with the
// first error in the order of tasks, when the consumer stops, or with ctx. Then all goroutines
// have ended.
//
// The iterator of the tasks may wait for a disk, so it is never called with a worker of the pool.
type Workers[T any, R Sized] struct {
	HeldBytes int64        // limit on buffered results
	TaskBytes int64        // memory of a task while it runs
	Budget    *quota.Query // also counts the memory of finished results
	Work      func(ctx context.Context, task T) (R, error)
	Brief     bool // tasks usually take less time than waking a thread, so the consumer first works alone

	// Reserves returns the memory that a large task must reserve before it runs, or 0. It may be nil.
	Reserves func(task T) int64

	// Drains means that the query cannot release its memory before these tasks are done. So if no task has started and
	// the pool admits none, the consumer processes one outside the pool.
	Drains bool

	began  time.Time
	isIdle func() bool // p.idle, bound once because a method value allocates
	next   func() (T, error, bool)

	mu      sync.Mutex
	changed sync.Cond    // signals changes of the fields below
	queue   []*job[T, R] // started tasks whose results were not yielded, in order; short
	free    []*job[T, R] // for reuse
	ready   []*job[T, R] // taken from the iterator and not started, in order; short
	spare   int          // len(ready), less one for each goroutine that has claimed a task
	drained bool         // the iterator has ended
	ended   bool         // no more tasks start
	isShort bool         // a large task lacks memory, so no task starts before the next result is released
	held    int64        // bytes of results that the consumer has not processed
	pulling bool         // a goroutine is in the iterator
	pulled  sync.Cond    // signals the end of that
	helpers int
	group   sync.WaitGroup
}

// Run yields the results of all tasks. It may be called once.
func (p *Workers[T, R]) Run(ctx context.Context, tasks iter.Seq2[T, error]) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		p.changed.L = &p.mu
		p.pulled.L = &p.mu
		p.isIdle = p.idle
		p.began = time.Now()
		wake := context.AfterFunc(ctx, p.wakeAll)
		var stop func()
		p.next, stop = iter.Pull2(tasks)
		defer func() { // also frees results that were not yielded
			wake()
			cancel()
			p.wakeAll()
			p.group.Wait()
			stop()
			p.Budget.Hold(-p.held)
		}()
		p.consume(ctx, yield)
	}
}

func (p *Workers[T, R]) wakeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changed.Broadcast()
}

// consume is the calling goroutine's loop: it yields results in order, and processes tasks itself while the next result
// is not ready.
func (p *Workers[T, R]) consume(ctx context.Context, yield func(R, error) bool) {
	meter := p.Budget.Meter()
	meter.Idle() // it waits, or counts as a worker
	defer meter.Busy()
	for {
		j, end := p.waitFirst(ctx)
		switch {
		case end == errNoWorker:
			p.process(ctx)
			continue
		case end != nil:
			if end != errNoTasks {
				var none R
				yield(none, end)
			}
			return
		case j == nil:
			p.begin(ctx)
			continue
		}
		start := time.Now()
		bytes := j.result.Size() // before the consumer may change the result
		meter.Busy()
		wantsMore := yield(j.result, j.err)
		meter.Idle()
		if !wantsMore || j.err != nil {
			return
		}
		p.release(ctx, j, bytes, time.Since(start) > wakeTime)
	}
}

// errNoTasks means that all results were yielded.
var errNoTasks = errors.New("no more tasks")

// errNoWorker means that the consumer must process a task without a worker; see Workers.Drains.
var errNoWorker = errors.New("no worker")

// waitFirst waits for the next result in order. It returns nil, with a worker taken from the
// pool, if the consumer should process a task instead.
func (p *Workers[T, R]) waitFirst(ctx context.Context) (*job[T, R], error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case len(p.queue) > 0 && p.queue[0].done:
			j := p.queue[0]
			p.queue = slices.Delete(p.queue, 0, 1)
			return j, nil
		case len(p.queue) == 0 && p.ended:
			return nil, errNoTasks
		case p.mayBegin() && !p.drained && p.spare < p.lookahead():
			p.pull()
			continue
		case p.mayBegin() && p.spare > 0 && p.Budget.TryEnter():
			p.spare--
			if p.spare > 0 && p.helpers == 0 {
				p.startHelpers(ctx, p.Budget.Workers()-1)
			}
			return nil, nil
		case len(p.queue) == 0 && p.Drains:
			p.spare-- // perhaps that of a helper, which waits for the pool
			return nil, errNoWorker
		case len(p.queue) == 0 && p.helpers == 0: // other queries use all workers or all memory
			p.startHelpers(ctx, 1)
		}
		p.changed.Wait()
	}
}

// mayBegin reports whether another task may start.
func (p *Workers[T, R]) mayBegin() bool {
	return !p.ended && !p.isShort && p.held <= p.HeldBytes && len(p.queue) < 2*p.Budget.Workers()
}

// lookahead returns how many tasks the consumer wants to know of. It starts other workers only if there is a second
// task, because waking a thread takes as long as a point lookup.
func (p *Workers[T, R]) lookahead() int {
	if p.helpers > 0 || p.Budget.Workers() <= 1 {
		return 1
	}
	if p.Brief && time.Since(p.began) <= aloneTime {
		return 1
	}
	return 2
}

// idle reports whether no task is running and no result is waiting for the consumer.
func (p *Workers[T, R]) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) == 0 && p.held == 0
}

// wakeTime is about how long it takes to wake another thread. If the consumer needs longer for
// a result, another worker is started.
const wakeTime = 50 * time.Microsecond

// aloneTime is how long the consumer processes Brief tasks without other workers.
const aloneTime = 10 * wakeTime

// release frees a result that the consumer has processed. long means that processing took more than wakeTime.
func (p *Workers[T, R]) release(ctx context.Context, j *job[T, R], bytes int64, long bool) {
	p.Budget.Hold(-bytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held -= bytes
	p.isShort = len(p.queue) > 0 && p.queue[0].waits
	*j = job[T, R]{}
	p.free = append(p.free, j)
	p.changed.Broadcast()
	if long && p.helpers == p.Budget.Workers()-1 && !p.ended {
		p.startHelpers(ctx, p.Budget.Workers())
	}
}

// startHelpers starts background worker goroutines until the given number is running.
func (p *Workers[T, R]) startHelpers(ctx context.Context, helpers int) {
	for ; p.helpers < helpers; p.helpers++ {
		p.group.Go(func() {
			for p.admit(ctx) {
				p.begin(ctx)
			}
		})
	}
}

// admit waits until another task may start and a worker is free. It returns false when there
// is nothing left to do.
func (p *Workers[T, R]) admit(ctx context.Context) bool {
	if !p.claim(ctx) {
		return false
	}
	err := p.Budget.Enter(ctx, p.isIdle)
	if err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.append(&job[T, R]{done: true, err: err})
	}
	return err == nil
}

// claim waits until another task is ready and may start. It returns false if none is left for the caller.
func (p *Workers[T, R]) claim(ctx context.Context) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.ended || ctx.Err() != nil:
			return false
		case !p.mayBegin() || (p.drained && p.spare <= 0): // another goroutine may give up its claim
			p.changed.Wait()
		case p.spare <= 0:
			p.pull()
		default:
			p.spare--
			return true
		}
	}
}

// begin processes the next task. The caller has claimed a task, and has taken a worker from the pool.
func (p *Workers[T, R]) begin(ctx context.Context) {
	start := time.Now()
	defer func() { p.Budget.Leave(time.Since(start)) }()
	p.process(ctx)
}

func (p *Workers[T, R]) process(ctx context.Context) {
	j := p.start()
	if j == nil {
		return
	}
	if j.waits {
		if err := p.Budget.Reserve(ctx, j.bytes); err != nil {
			p.finish(j, err)
			return
		}
	}
	if j.bytes > 0 {
		defer p.Budget.Hold(-j.bytes)
	} else if p.TaskBytes > 0 {
		p.Budget.Borrow(p.TaskBytes)
		defer p.Budget.Borrow(-p.TaskBytes)
	}
	err := contain.Call("a scan", func() (err error) {
		j.result, err = p.Work(ctx, j.task)
		return err
	})
	p.finish(j, err)
}

// start queues the first ready job, or returns nil and gives up the caller's claim. Tasks start in order, so that the
// result that the consumer needs never waits for later tasks.
func (p *Workers[T, R]) start() *job[T, R] {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mayBegin() || len(p.ready) == 0 {
		p.spare++
		return nil
	}
	j := p.ready[0]
	p.isShort = j.bytes > 0 && !p.Budget.TryReserve(j.bytes)
	if p.isShort && (len(p.queue) > 0 || p.held > 0) {
		p.spare++
		return nil
	}

	j.waits = p.isShort
	p.ready = slices.Delete(p.ready, 0, 1)
	p.append(j)
	if j.done { // the consumer may reuse it at once
		return nil
	}
	return j
}

// pull takes a task from the iterator, or waits for the goroutine that does. The caller holds mu, which pull releases
// meanwhile.
func (p *Workers[T, R]) pull() {
	if p.pulling {
		p.pulled.Wait()
		return
	}

	p.pulling = true
	p.mu.Unlock()
	task, more, err := p.take()
	p.mu.Lock()
	p.pulling = false
	p.pulled.Broadcast()
	if more || err != nil {
		p.ready = append(p.ready, p.jobOf(task, err))
		p.spare++
	}
	p.drained = !more || err != nil
	p.endIfDrained()
}

// jobOf returns a new or reused job record for a task. If the task iterator returned an error, the job is already done.
func (p *Workers[T, R]) jobOf(task T, err error) *job[T, R] {
	if len(p.free) == 0 {
		p.free = append(p.free, new(job[T, R]))
	}
	last := len(p.free) - 1
	j := p.free[last]
	p.free = p.free[:last]
	j.task = task
	j.err = err
	j.done = err != nil
	if p.Reserves != nil && !j.done {
		j.bytes = p.Reserves(task)
	}
	return j
}

// take returns the task iterator's next item.
func (p *Workers[T, R]) take() (task T, more bool, _ error) {
	err := contain.Call("a scan", func() (err error) {
		task, err, more = p.next()
		return err
	})
	return task, more, err
}

// append adds a job to the ordered result queue. After a failed job, no more tasks start. The caller holds mu.
func (p *Workers[T, R]) append(j *job[T, R]) {
	p.queue = append(p.queue, j)
	if j.done {
		p.ended = true
		p.changed.Broadcast()
	}
	p.endIfDrained()
}

func (p *Workers[T, R]) endIfDrained() {
	if p.drained && len(p.ready) == 0 {
		p.ended = true
		p.changed.Broadcast()
	}
}

func (p *Workers[T, R]) finish(j *job[T, R], err error) {
	var bytes int64
	if err == nil {
		bytes = j.result.Size()
		p.Budget.Hold(bytes)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	j.done = true
	j.err = err
	p.held += bytes
	if len(p.queue) > 0 && p.queue[0] == j {
		p.changed.Broadcast()
	}
}
