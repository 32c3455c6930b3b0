// Package quota divides the workers and the memory of a node among its queries. For
//
//	pool := quota.NewPool(170<<20, 2)
//	query := pool.Open(ctx, quota.Config{User: "ann", Limit: 170 << 20})
//	defer query.Close()
//
// the query calls Take before it allocates memory for longer than one block, and Enter before it works on a block.
//
//	queue.go  worker scheduling: fair shares by user, and a reserve for small queries
//	query.go  memory and worker accounting for one query
//	large.go  tasks that need more than a worker's scratch memory
//	disk.go   read-ahead: a queue for each disk, and its memory
//	evict.go  eviction of queries when memory runs out
//
// docs/internals/security.md#memory-and-workers-of-queries has the reasons.
package quota

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// Pool holds the workers and the memory that all queries of a node share. Total query memory is bounded by the pool's
// limit plus TaskBytes per worker. It is safe for concurrent use.
type Pool struct {
	limit     int64
	taskBytes int64
	cache     Lender // shrinks by the memory in use; may be nil
	suspects  *Pool  // see Suspects
	alone     chan struct{}
	disks     diskQueues

	mu      sync.Mutex
	used    int64
	small   int64         // bytes of used that belong to small queries
	readers int           // queries that hold memory for read-ahead
	freed   chan struct{} // closed when memory is released; nil without waiters
	line    []*Query      // wait in Reserve, in order of arrival
	workers queue
	queries map[*Query]bool
	users   map[string]*user
}

// user totals one user's queries and memory.
type user struct {
	queries int
	bytes   int64
}

// Lender is a cache that shrinks while queries borrow its memory.
type Lender interface{ Lend(bytes int64) }

// Bounds on the unaccounted memory that a worker may use for a block.
const (
	minTaskBytes = 32 << 20
	maxTaskBytes = 64 << 20
)

// Memory reserves on top of the pool's limit, each as a divisor of that limit. Ordinary queries cannot use them.
const (
	smallPart   = 16 // for small queries
	suspectPart = 8  // for suspects
)

// suspectTaskBytes is a worker's scratch memory limit for queries that may have crashed a node.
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
	return &Pool{
		limit:   limit,
		alone:   make(chan struct{}, 1),
		workers: queue{workers: workers, reserved: (workers + 3) / 4, lastResort: 1},
		queries: map[*Query]bool{},
		disks:   diskQueues{byName: map[string]*diskQueue{}},
		users:   map[string]*user{},
	}
}

// BorrowFrom makes the cache shrink by the memory that queries use. Call it before the first query.
func (p *Pool) BorrowFrom(c Lender) {
	p.cache = c
	p.suspects.cache = c
}

// Suspects returns the small, separate pool for queries that may have crashed a node. Call Alone first, so that they
// run one at a time.
func (p *Pool) Suspects() *Pool { return p.suspects }

// maxTurn limits how long a query that may have crashed a node keeps other such queries waiting. A crash comes early,
// whereas a client may read its result for hours.
const maxTurn = 10 * time.Second

// Alone admits queries that may have crashed a node one at a time. It waits for the caller's turn, which lasts until
// leave is called, as it must be, or for maxTurn.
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

// TaskBytes returns the scratch memory that a worker may use for one block. It does not count toward the pool's limit.
func (p *Pool) TaskBytes() int64 { return p.taskBytes }

// Limit returns the memory limit for all queries, in bytes.
func (p *Pool) Limit() int64 { return p.limit }

// Held returns the memory that all queries use, in bytes.
func (p *Pool) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// free returns how much memory query q may still reserve. It is negative if the pool is full. The caller holds the
// lock.
func (p *Pool) free(q *Query) int64 {
	free := p.limit - p.used
	if q.cfg.Small {
		reserve := p.limit / smallPart
		share := reserve / int64(len(p.users)) // remains for each user, even if another user has filled the reserve
		free = max(free, reserve-p.small, share-q.user.bytes)
	}
	return free
}

// mayStart reports whether there is memory for a task of q. Under memory pressure, a query whose client has stopped
// reading starts no tasks, so that it does not take the memory freed by evictions. The caller holds the lock.
func (p *Pool) mayStart(q *Query) bool {
	if p.used > p.limit/2 && q.paused(time.Now()) {
		return false
	}
	return p.free(q) >= 0
}

// add charges memory to query q, or releases it if bytes is negative. The caller holds the lock.
func (p *Pool) add(q *Query, bytes int64) {
	p.used += bytes
	q.bytes += bytes
	q.user.bytes += bytes
	if q.cfg.Small {
		p.small += bytes
	}
	if bytes < 0 {
		p.wake()
	}
}

// wake makes the queries that wait for memory check again. The caller holds the lock.
func (p *Pool) wake() {
	if p.freed != nil {
		close(p.freed)
		p.freed = nil
	}
}

// lend shrinks the cache by the bytes that queries have taken, or lets it grow again if bytes is negative.
func (p *Pool) lend(bytes int64) {
	if p.cache != nil && bytes != 0 {
		p.cache.Lend(bytes)
	}
}

// whenFreed returns a channel that is closed when memory is released. The caller holds the lock.
func (p *Pool) whenFreed() <-chan struct{} {
	if p.freed == nil {
		p.freed = make(chan struct{})
	}
	return p.freed
}

func (p *Pool) errFull() error {
	return fault.Errorf(fault.LimitExceeded,
		"out of query memory: other queries use all of the node's %s, and released none for %v",
		SizeText(p.limit), maxIdleWait).
		WithHint("retry when fewer queries are running or their clients have read the results, " +
			"or raise the memory limit of the node")
}

// maxIdleWait is how long a query waits for memory while other queries release none.
const maxIdleWait = 10 * time.Second

// SizeText formats a byte count for messages.
func SizeText(n int64) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d bytes", n)
}
