package pipeline

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/contain"
)

// queue has the waiting requests of one table. Its goroutine leads all groups, and not the first caller as in Pebble,
// because a caller may leave, and a Kafka connection must read on while its batches wait.
type queue[R Request] struct {
	p          *Pipeline[R]
	table      catalog.TableID
	rules      groupRules
	wake       chan struct{} // signals that the next group may be due at another time
	unfinished atomic.Int64  // requests that are waiting, or in the running group

	// Pipeline.mu guards these.
	waiting []R
	demand  demand // of waiting
	peak    int    // the highest value of unfinished since the start of the last group

	// Only run uses these.
	committer Committer[R]
	previous  previousGroup
	timer     *time.Timer
}

func newQueue[R Request](p *Pipeline[R], table catalog.TableID) *queue[R] {
	return &queue[R]{
		p:     p,
		table: table,
		rules: groupRules{maxRequests: p.cfg.MaxRequests, throttlesFullGroups: p.cfg.ThrottlesFullGroups},
		wake:  make(chan struct{}, 1),
		timer: time.NewTimer(p.cfg.IdleTimeout),
	}
}

func (q *queue[R]) pushLocked(r R) {
	t := r.ticket()
	t.unfinished = &q.unfinished
	q.peak = max(q.peak, int(q.unfinished.Add(1)))
	q.waiting = append(q.waiting, r)
	q.demand.count(t, 1)
	q.demand.lastArrival = time.Now()

	// Most appends of a busy table only join a group that waits for the flush interval, and need no context switch.
	changesDue := len(q.waiting) == 1 || q.demand.byUrgency[AfterInterval] < len(q.waiting) || q.rules.isFull(q.demand)
	if !changesDue {
		return
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue[R]) withdrawLocked(r R) bool {
	i := slices.IndexFunc(q.waiting, func(other R) bool { return other.ticket() == r.ticket() })
	if i < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.demand.count(r.ticket(), -1)
	return true
}

func (q *queue[R]) currentDemand() demand {
	q.p.mu.Lock()
	defer q.p.mu.Unlock()
	return q.demand
}

// run commits groups until the queue is idle, or the pipeline stops.
func (q *queue[R]) run() {
	defer q.timer.Stop()
	q.committer = q.p.cfg.NewCommitter(q.table)
	for q.awaitRequest() && q.awaitDue() {
		release, err := q.p.slots.acquire(q.p.ctx)
		if err != nil {
			break
		}
		q.commitNextGroup()
		release()
	}

	// No request can arrive any more: the queue was removed, or the pipeline has stopped.
	for group := q.take(); len(group) > 0; group = q.take() {
		finishRemaining(group, ErrStopping)
	}
}

// awaitRequest waits until the queue has a request. It returns false if the pipeline stops, or if it has removed the
// idle queue.
func (q *queue[R]) awaitRequest() bool {
	for q.currentDemand().requests == 0 {
		q.timer.Reset(q.p.cfg.IdleTimeout)
		select {
		case <-q.wake:
		case <-q.timer.C:
			return !q.removeIfEmpty()
		case <-q.p.ctx.Done():
			return false
		}
	}
	return true
}

func (q *queue[R]) removeIfEmpty() (isRemoved bool) {
	q.p.mu.Lock()
	defer q.p.mu.Unlock()
	if len(q.waiting) > 0 {
		return false
	}
	delete(q.p.queues, q.table)
	return true
}

// awaitDue waits until the next group may start. It returns false if the pipeline stops.
func (q *queue[R]) awaitDue() bool {
	pace := q.p.cfg.Pace(q.table)
	for {
		delay := time.Until(q.previous.nextDue(q.rules, pace, q.currentDemand()))
		if delay <= 0 {
			return true
		}

		q.timer.Reset(delay)
		select {
		case <-q.wake:
		case <-q.timer.C:
		case <-q.p.ctx.Done():
			return false
		}
	}
}

// take removes the requests of the next group from the queue.
func (q *queue[R]) take() []R {
	q.p.mu.Lock()
	defer q.p.mu.Unlock()

	var taken demand
	for _, r := range q.waiting {
		if q.rules.isFull(taken) {
			break
		}
		taken.count(r.ticket(), 1)
		q.demand.count(r.ticket(), -1)
	}
	group := slices.Clone(q.waiting[:taken.requests])
	q.waiting = slices.Delete(q.waiting, 0, taken.requests)
	q.peak = int(q.unfinished.Load())
	return group
}

// commitNextGroup commits the next group, and records it for the pacing of its successor.
func (q *queue[R]) commitNextGroup() {
	group := q.take()
	if len(group) == 0 { // all requests were withdrawn
		return
	}

	began := time.Now()
	q.commit(group)
	q.previous = previousGroup{
		began:     began,
		ended:     time.Now(),
		wasShared: len(group) > 1,
		expected:  q.expectedAfter(group),
	}
}

var errUnanswered = errors.New("BUG: pipeline: a committer has neither finished nor returned a request")

// commit finishes all requests of a group.
func (q *queue[R]) commit(group []R) {
	err := contain.Call(q.p.cfg.Name, func() error {
		rest := slices.Clone(group)
		for len(rest) > 0 && q.p.ctx.Err() == nil {
			rest = q.committer(rest)
		}
		finishRemaining(rest, ErrStopping)

		if slices.ContainsFunc(group, func(r R) bool { return !r.ticket().IsFinished() }) {
			return errUnanswered
		}
		return nil
	})
	if err != nil {
		finishRemaining(group, InDoubt(err))
		q.committer = q.p.cfg.NewCommitter(q.table) // its state may disagree with the catalog
	}
}

// expectedAfter returns previousGroup.expected for a finished group. The length of the queue would count a client twice
// if it has returned already. A client whose request has failed is not expected, because it may pause before a retry.
func (q *queue[R]) expectedAfter(group []R) int {
	failed := 0
	for _, r := range group {
		if r.ticket().err != nil {
			failed++
		}
	}

	q.p.mu.Lock()
	defer q.p.mu.Unlock()
	return q.peak - failed
}
