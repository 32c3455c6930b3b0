package quota

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/progress"
)

// Config has a query's user, memory limit and scheduling class.
type Config struct {
	User  string // identity for fair sharing of workers and memory; may be empty
	Limit int64  // memory limit for Take, in bytes
	Small bool   // the query reads little, and does not queue behind large queries

	// Meter, which may be nil, counts the query's goroutine and its workers as busy, except while they wait.
	Meter *progress.Meter

	// Evict cancels the query and its RPC when other queries need its memory. It must not block. If nil, the query is
	// never evicted.
	Evict func(reason error)
}

// Query tracks one query's use of the node's shared workers and memory. It is safe for concurrent use.
type Query struct {
	pool *Pool
	cfg  Config
	ctx  context.Context
	flow *flow
	user *user

	sending atomic.Int64 // when the current Send began, in Unix nanoseconds; 0: none

	// Guarded by the lock of the pool.
	bytes   int64 // all memory
	taken   int64 // bytes reserved by Take
	ahead   int64 // bytes reserved by TakeAhead
	largest int64 // bytes of the largest task that has reserved memory
	evicted bool
}

// Open registers a query, which is canceled with ctx. The caller must call Close.
func (p *Pool) Open(ctx context.Context, cfg Config) *Query {
	cfg.Meter.Busy()
	p.mu.Lock()
	defer p.mu.Unlock()
	u := p.users[cfg.User]
	if u == nil {
		u = &user{}
		p.users[cfg.User] = u
	}
	u.queries++
	q := &Query{pool: p, cfg: cfg, ctx: ctx, flow: p.workers.open(cfg.User, cfg.Small), user: u}
	p.queries[q] = true
	return q
}

// Close releases all memory of the query. All tasks must have finished.
func (q *Query) Close() {
	q.cfg.Meter.Idle()
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	q.addAhead(-q.ahead)
	p.lend(-q.bytes)
	p.add(q, -q.bytes)
	p.workers.close(q.flow)
	delete(p.queries, q)
	q.user.queries--
	if q.user.queries == 0 {
		delete(p.users, q.cfg.User)
	}
}

// MarkSmall gives the query the priority of Config.Small. None of its tasks may be running, or waiting for a worker.
func (q *Query) MarkSmall() {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if q.cfg.Small {
		return
	}
	q.cfg.Small = true
	p.small += q.bytes
	p.workers.close(q.flow)
	q.flow = p.workers.open(q.cfg.User, true)
}

// Workers returns how many tasks of large queries may run at the same time.
func (q *Query) Workers() int { return q.pool.workers.workers }

// Context returns the context with which the query is canceled.
func (q *Query) Context() context.Context { return q.ctx }

// Meter returns Config.Meter.
func (q *Query) Meter() *progress.Meter { return q.cfg.Meter }

// Err returns an error if the query was canceled.
func (q *Query) Err() error { return q.ctx.Err() }

// Hold accounts for memory that is already allocated, or releases it if bytes is negative. Hold cannot fail, but no
// task starts while the pool is full.
func (q *Query) Hold(bytes int64) {
	q.pool.lend(bytes)
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	q.pool.add(q, bytes)
}

// TryHold is Hold for memory that the query can do without. It reports whether there was room.
func (q *Query) TryHold(bytes int64) bool {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.hasSpare(bytes) {
		return false
	}
	p.lend(bytes)
	p.add(q, bytes)
	return true
}

// Borrow shrinks the cache by the memory of a running task, or returns the memory if bytes is negative. It does not
// count toward the limits.
func (q *Query) Borrow(bytes int64) { q.pool.lend(bytes) }

// Crowded reports whether more than half of the node's query memory is in use.
func (q *Query) Crowded() bool { return q.pool.Held() > q.pool.limit/2 }

// Take reserves memory before it is allocated, or releases it if bytes is negative. It returns an error if the query's
// limit or the pool's limit would be exceeded. what names the SQL clause for the error message.
func (q *Query) Take(bytes int64, what string) error {
	for {
		freed, err := q.tryTake(bytes, what)
		if err != nil || freed == nil {
			return err
		}
		select {
		case <-freed:
		case <-q.ctx.Done():
			return q.ctx.Err()
		case <-time.After(maxIdleWait):
			return q.pool.errFull()
		}
	}
}

// tryTake reserves memory without blocking. If evicted queries are about to free the memory, it returns a channel to
// wait on instead.
func (q *Query) tryTake(bytes int64, what string) (freed <-chan struct{}, err error) {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case bytes > 0 && q.taken+bytes > q.cfg.Limit:
		return nil, q.errLimit(what)
	case bytes <= 0 || bytes <= p.free(q):
		p.lend(bytes)
		p.add(q, bytes)
		q.taken += bytes
		return nil, nil
	case p.makeRoom(q, bytes):
		return p.whenFreed(), nil
	case 2*(q.bytes+bytes) > p.limit: // this query alone, with its blocks in transit, would approach the limit
		return nil, q.errLimit(what)
	}
	return nil, fault.Errorf(fault.LimitExceeded,
		"out of query memory: the running queries need more than the node's %s; this query uses %s for %s",
		SizeText(p.limit), SizeText(q.taken+bytes), what).WithState(fault.OutOfMemory).
		WithHint("retry when fewer queries are running, or raise the memory limit of the node")
}

func (q *Query) errLimit(what string) error {
	return fault.Errorf(fault.LimitExceeded, "the query exceeds its memory limit of %s in %s",
		SizeText(q.cfg.Limit), what).
		WithState(fault.QueryMemory).
		WithHint("narrow the filter, group by fewer values, or add a LIMIT to an ORDER BY; " +
			"or raise the memory limit of the node")
}

// Send calls one, which sends a result to the client, and tracks how long it blocks. A query whose client does not read
// is evicted first.
func (q *Query) Send(one func() bool) bool {
	q.sending.Store(time.Now().UnixNano())
	defer q.sending.Store(0)
	q.cfg.Meter.Idle()
	defer q.cfg.Meter.Busy()
	return one()
}

// Enter waits for a worker and for free memory. The caller must call Leave. Enter fails if no memory is released for a
// long time while the query is idle, because an idle query cannot free any memory itself.
func (q *Query) Enter(ctx context.Context, idle func() bool) error {
	for {
		if err := q.waitForMemory(ctx, idle, func(bool) bool { return q.pool.mayStart(q) }); err != nil {
			return err
		}
		if err := q.waitForWorker(ctx); err != nil {
			return err
		}
		q.cfg.Meter.Busy()
		if q.hasMemory() {
			return nil
		}
		q.Leave(0)
	}
}

// TryEnter takes a worker for one task if a worker and memory are free now, and reports whether it did. The caller must
// then call Leave.
func (q *Query) TryEnter() bool {
	p := q.pool
	p.mu.Lock()
	isStarted := p.mayStart(q) && p.workers.tryStart(q.flow)
	p.mu.Unlock()
	if isStarted {
		q.cfg.Meter.Busy()
	}
	return isStarted
}

// Leave returns a worker to the pool, and charges the elapsed time to the user.
func (q *Query) Leave(took time.Duration) {
	q.cfg.Meter.Idle()
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	q.pool.workers.end(q.flow, took)
}

// Suspend lends the worker of a running task to others, while the task waits for a disk. The task's scratch memory
// counts meanwhile; if there is no room for it, the task keeps its worker.
//
// resume never waits, because the task may hold a lock that all other workers need. So for a moment more tasks may run
// than there are workers.
func (q *Query) Suspend(scratch int64) (resume func()) {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.hasSpare(scratch) {
		return func() {}
	}
	return q.lendWorker(scratch)
}

// lendWorker is Suspend, whether there is room or not. The caller holds the lock.
func (q *Query) lendWorker(scratch int64) (resume func()) {
	p := q.pool
	p.add(q, scratch)
	p.workers.end(q.flow, 0)
	q.cfg.Meter.Idle()

	began := time.Now()
	return func() {
		q.cfg.Meter.Busy()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.add(q, -scratch)
		p.workers.start(q.flow)
		q.flow.had -= time.Since(began) // Leave charges the whole duration of the task
	}
}

func (q *Query) hasMemory() bool {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	return q.pool.mayStart(q)
}

// evictAfter is how long a query waits for memory before it evicts other queries.
const evictAfter = time.Second

// waitForMemory waits until admit returns true. admit is called with the lock; isLate says that evictAfter has passed.
func (q *Query) waitForMemory(ctx context.Context, idle func() bool, admit func(isLate bool) bool) error {
	start := time.Now()
	lastFreed := start
	for {
		evict := time.Since(start) >= evictAfter
		freed := q.memoryFreed(evict, admit)
		if freed == nil {
			return nil
		}
		if evict {
			start = time.Now()
		}
		select {
		case <-freed:
			lastFreed = time.Now()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(evictAfter):
			if time.Since(lastFreed) >= maxIdleWait && idle() {
				return q.pool.errFull()
			}
		}
	}
}

// memoryFreed returns nil if admit returns true. Otherwise it returns a channel that is closed when memory is released.
func (q *Query) memoryFreed(evict bool, admit func(isLate bool) bool) <-chan struct{} {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if admit(evict) {
		return nil
	}
	if evict && !q.paused(time.Now()) {
		p.makeRoom(q, p.limit/int64(max(8, len(p.users)))) // for more than one task
	}
	return p.whenFreed()
}

func (q *Query) waitForWorker(ctx context.Context) error {
	p := q.pool
	p.mu.Lock()
	if p.workers.tryStart(q.flow) {
		p.mu.Unlock()
		return nil
	}
	w := p.workers.wait(q.flow)
	p.mu.Unlock()

	var err error
	select {
	case <-w.ready:
	case <-ctx.Done():
		err = ctx.Err()
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil && !p.workers.withdraw(q.flow, w) {
		<-w.ready
		p.workers.end(q.flow, 0)
	}
	p.workers.free = append(p.workers.free, w)
	return err
}
