// Package quota divides the workers and the memory of a node among its queries. For
//
//	pool := quota.NewPool(170<<20, 2)
//	query := pool.Open(ctx, quota.Config{User: "ann", Limit: 170 << 20})
//	defer query.Close()
//
// the query calls Take before it allocates memory for longer than one block, and Enter before
// it works on a block.
//
//	queue.go  who gets the next free worker: fair shares by user, and a reserve for small queries
//	query.go  what one query has
//	evict.go  which query ends if the memory is not enough for all
//
// Decision 0122 has the reasons.
package quota

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tarnlake/tarn/fault"
)

// Pool has the workers and the memory that all queries of a node share. The memory of all
// queries is limited to the pool, plus TaskBytes for each worker. It is safe for concurrent use.
type Pool struct {
	limit     int64
	taskBytes int64
	cache     Lender // is smaller by the memory in use; may be nil
	suspects  *Pool  // see Suspects
	alone     chan struct{}

	mu      sync.Mutex
	used    int64
	small   int64         // the part of used that small queries have
	freed   chan struct{} // closed when memory is released; nil: nobody waits
	workers queue
	queries map[*Query]bool
	users   map[string]*user
}

// user is what the queries of a user have together.
type user struct {
	queries int
	bytes   int64
}

// Lender is a cache that shrinks while others use its memory.
type Lender interface{ Lend(bytes int64) }

// Limits of the memory that a worker may use for a block without counting it.
const (
	minTaskBytes = 32 << 20
	maxTaskBytes = 64 << 20
)

// Parts of the limit that some queries have beyond it, so that the others cannot use them up.
const (
	smallPart   = 16 // for small queries
	suspectPart = 8  // for suspects
)

// suspectTaskBytes is TaskBytes for suspects.
const suspectTaskBytes = 8 << 20

// NewPool returns a pool with a memory limit in bytes, and the number of tasks that may run at
// the same time.
func NewPool(limit int64, workers int) *Pool {
	p := newPool(limit, workers)
	p.taskBytes = min(max(limit/int64(3*workers), minTaskBytes), maxTaskBytes)
	p.suspects = newPool(limit/suspectPart, 1)
	p.suspects.taskBytes = suspectTaskBytes
	return p
}

func newPool(limit int64, workers int) *Pool {
	return &Pool{limit: limit, alone: make(chan struct{}, 1), workers: queue{workers: workers, reserved: (workers + 3) / 4}, queries: map[*Query]bool{}, users: map[string]*user{}}
}

// BorrowFrom takes the memory of queries out of a cache, which shrinks meanwhile. Call it
// before the first query.
func (p *Pool) BorrowFrom(c Lender) {
	p.cache = c
	p.suspects.cache = c
}

// Suspects returns the small part of the pool for suspects: queries whose node has ended
// before. Call Alone first.
func (p *Pool) Suspects() *Pool { return p.suspects }

// maxTurn is how long a suspect runs alone. What ends a node does so soon, and a client may read
// its result for hours.
const maxTurn = 10 * time.Second

// Alone waits until the turn of another suspect is over: when it has ended, or after maxTurn. The
// caller must call leave.
func (p *Pool) Alone(ctx context.Context) (leave func(), err error) {
	select {
	case p.alone <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	leave = sync.OnceFunc(func() { <-p.alone })
	time.AfterFunc(maxTurn, leave)
	return leave, nil
}

// TaskBytes is the memory that a worker may use for a block without counting it.
func (p *Pool) TaskBytes() int64 { return p.taskBytes }

// Limit is the memory for all queries in bytes.
func (p *Pool) Limit() int64 { return p.limit }

// Held returns the bytes in use.
func (p *Pool) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// free returns how much memory q may still take. It is negative if the pool is full. The caller
// has the lock.
func (p *Pool) free(q *Query) int64 {
	free := p.limit - p.used
	if q.cfg.Small {
		free = max(free, p.limit/smallPart-p.small)
	}
	return free
}

// mayStart reports whether there is memory for a task of q. While memory is short, a query whose
// client does not read starts none, so that it does not take what others were evicted for. The
// caller has the lock.
func (p *Pool) mayStart(q *Query) bool {
	if p.used > p.limit/2 && q.paused(time.Now()) {
		return false
	}
	return p.free(q) >= 0
}

// add counts bytes, which may be negative. The caller has the lock.
func (p *Pool) add(q *Query, bytes int64) {
	p.used += bytes
	q.bytes += bytes
	q.user.bytes += bytes
	if q.cfg.Small {
		p.small += bytes
	}
	if bytes < 0 && p.freed != nil {
		close(p.freed)
		p.freed = nil
	}
}

// lend tells the cache how much memory queries use.
func (p *Pool) lend(bytes int64) {
	if p.cache != nil && bytes != 0 {
		p.cache.Lend(bytes)
	}
}

// whenFreed returns a channel that is closed when memory is released. The caller has the lock.
func (p *Pool) whenFreed() <-chan struct{} {
	if p.freed == nil {
		p.freed = make(chan struct{})
	}
	return p.freed
}

func (p *Pool) errFull() error {
	return fault.Errorf(fault.LimitExceeded, "other queries use the %s of memory that the node has for queries, and released none for %v", SizeText(p.limit), maxIdleWait).
		WithHint("retry when fewer queries are running or their clients have read the results, or raise the memory limit of the node")
}

// maxIdleWait is how long a query waits for memory of other queries if they release none.
const maxIdleWait = 10 * time.Second

// SizeText returns a number of bytes for messages.
func SizeText(n int64) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d bytes", n)
}
