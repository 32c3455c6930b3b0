package pipeline

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// Committer commits as many requests of a group as can share a commit, and finishes them. It returns the others, which
// it must not have committed, and is called again with them at once. It may change the slice. The calls for one table
// never overlap.
type Committer[R Request] func(group []R) (rest []R)

// Config adapts a Pipeline to a feature. Its functions are called concurrently for different tables.
type Config[R Request] struct {
	// Name is the kind of work in the reports of panics; see package contain.
	Name string

	// NewCommitter returns the Committer of a table. A Committer may keep state between groups, but is replaced after a
	// panic, and after IdleTimeout without a request.
	NewCommitter func(catalog.TableID) Committer[R]
	IdleTimeout  time.Duration

	// Pace returns the current pace of a table. It is called once for each group.
	Pace func(catalog.TableID) Pace

	// MaxRequests is the number of requests at which a group is full, whatever their size. 0: no limit.
	MaxRequests int

	// ThrottlesFullGroups makes even a full group wait for Pace.Backpressure.
	ThrottlesFullGroups bool
}

// Pipeline forms the group commits of one feature, for all tables. It is safe for concurrent use.
type Pipeline[R Request] struct {
	cfg     Config[R]
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	slots   commitSlots
	running sync.WaitGroup

	mu     sync.Mutex // never held during a call to the feature
	queues map[catalog.TableID]*queue[R]
}

// New returns a Pipeline. Close it when done. It stops already when ctx ends, so that a feature can interrupt its
// running commits with the same context.
func New[R Request](ctx context.Context, cfg Config[R]) *Pipeline[R] {
	p := &Pipeline[R]{cfg: cfg, slots: newCommitSlots(), queues: map[catalog.TableID]*queue[R]{}}
	p.ctx, p.cancel = context.WithCancel(ctx)
	return p
}

// ErrStopping is the error of a write that was not committed because the node stops.
var ErrStopping = fault.Errorf(fault.Unavailable, "the node is stopping")

// InDoubt returns the error for a write that has panicked, perhaps after its proposal. Its files must stay.
func InDoubt(panicked error) error {
	return fault.Errorf(fault.OutcomeUnknown, "the outcome of the write is unknown: %w", panicked)
}

// Submit queues requests for a table, with no other request between them. It never waits, so the caller must have
// reserved their memory. The only error is ErrStopping, with which the requests are then finished, too.
func (p *Pipeline[R]) Submit(table catalog.TableID, requests ...R) error {
	if !p.enqueue(table, requests) {
		finishRemaining(requests, ErrStopping)
		return ErrStopping
	}
	return nil
}

func (p *Pipeline[R]) enqueue(table catalog.TableID, requests []R) (isAccepted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return false
	}

	q := p.queues[table]
	if q == nil {
		q = newQueue(p, table)
		p.queues[table] = q
		p.running.Go(q.run)
	}
	for _, r := range requests {
		q.pushLocked(r)
	}
	return true
}

// Withdraw removes a request from its table's queue, and reports whether it was still there. If so, it is never
// committed, and the caller must finish it.
func (p *Pipeline[R]) Withdraw(table catalog.TableID, r R) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[table]
	return q != nil && q.withdrawLocked(r)
}

// Close starts no further commit, fails the queued requests with ErrStopping, and returns when the running commits have
// ended.
func (p *Pipeline[R]) Close() {
	p.mu.Lock()
	p.cancel() // under the lock, so that no queue starts during the wait
	p.mu.Unlock()
	p.running.Wait()
}
