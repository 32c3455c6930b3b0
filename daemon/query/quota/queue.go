package quota

import (
	"slices"
	"time"
)

// queue assigns free workers to tasks by fair queuing: the waiting flow that has used the least worker time goes first.
// For
//
//	flow   used     waiting
//	ann    900 ms   a1 a2 a3
//	bob     40 ms   b1
//
// the order is b1, a1, a2, a3. A flow that resumes after a pause starts at the virtual time of the flow served last, so
// idle flows accumulate no credit and cannot starve waiting flows.
//
// A queue is not synchronized; the pool's lock guards it.
type queue struct {
	workers  int // for all tasks
	reserved int // additional workers, for small queries only
	// additional workers, for small flows without a running task, so that no single user can occupy all workers
	lastResort int

	running int // running tasks
	large   int // running tasks of large queries
	flows   []*flow
	now     time.Duration // virtual time: worker time of the flow served last
	free    []*waiter     // for reuse; their channels are empty
}

// flow is one user's task queue and used worker time, the unit of fair queuing. Small and large queries have separate
// flows.
type flow struct {
	user    string
	small   bool
	queries int // open queries

	had     time.Duration // worker time used
	running int
	waiting []*waiter
}

// waiter is a task that waits for a worker. ready is signaled when a worker is assigned.
type waiter struct{ ready chan struct{} }

// guessedTime is the worker time charged to a user when a task starts, until the real duration is known.
const guessedTime = 10 * time.Millisecond

// open registers a new query with its user's fair-queuing flow, which it creates if necessary.
func (q *queue) open(user string, small bool) *flow {
	at := slices.IndexFunc(q.flows, func(f *flow) bool { return f.user == user && f.small == small })
	if at < 0 {
		at = len(q.flows)
		q.flows = append(q.flows, &flow{user: user, small: small})
	}
	f := q.flows[at]
	f.queries++
	return f
}

// close unregisters a query from its user's fair-queuing flow, and removes the flow with its last query.
func (q *queue) close(f *flow) {
	f.queries--
	if f.queries == 0 {
		q.flows = slices.DeleteFunc(q.flows, func(o *flow) bool { return o == f })
	}
}

// hasWorker reports whether a worker is free for a task in flow f. Large queries cannot use the reserved workers.
func (q *queue) hasWorker(f *flow) bool {
	if f.small && f.running == 0 {
		return q.running < q.workers+q.reserved+q.lastResort
	}
	return q.running < q.workers+q.reserved && (f.small || q.large < q.workers)
}

// tryStart assigns a free worker to a task in flow f, if there is any. This never overtakes a waiting task, because end
// hands workers to waiters first.
func (q *queue) tryStart(f *flow) bool {
	if !q.hasWorker(f) {
		return false
	}
	q.arrive(f)
	q.start(f)
	return true
}

// arrive advances an idle fair-queuing flow to the current virtual time, so that idling earns no credit. Call it before
// each new task.
func (q *queue) arrive(f *flow) {
	if f.running == 0 && len(f.waiting) == 0 {
		f.had = max(f.had, q.now)
	}
}

func (q *queue) start(f *flow) {
	q.now = max(q.now, f.had)
	f.had += guessedTime
	f.running++
	q.running++
	if !f.small {
		q.large++
	}
}

// wait enqueues a task in its user's flow, to wait for a worker.
func (q *queue) wait(f *flow) *waiter {
	q.arrive(f)
	if len(q.free) == 0 {
		q.free = append(q.free, &waiter{ready: make(chan struct{}, 1)})
	}
	last := len(q.free) - 1
	w := q.free[last]
	q.free = q.free[:last]
	f.waiting = append(f.waiting, w)
	return w
}

// withdraw removes a waiting task. It returns false if the task already has a worker.
func (q *queue) withdraw(f *flow, w *waiter) bool {
	at := slices.Index(f.waiting, w)
	if at < 0 {
		return false
	}
	f.waiting = slices.Delete(f.waiting, at, at+1)
	return true
}

// end charges a finished task's duration to its user's flow, and hands its worker to the next waiting task.
func (q *queue) end(f *flow, took time.Duration) {
	f.had += took - guessedTime
	f.running--
	q.running--
	if !f.small {
		q.large--
	}
	for next := q.next(); next != nil; next = q.next() {
		w := next.waiting[0]
		next.waiting = slices.Delete(next.waiting, 0, 1)
		q.start(next)
		w.ready <- struct{}{}
	}
}

// next returns the fair-queuing flow to serve next: the waiting flow with the least used worker time for which a worker
// is free, or nil.
func (q *queue) next() (first *flow) {
	for _, f := range q.flows {
		if len(f.waiting) > 0 && q.hasWorker(f) && (first == nil || f.had < first.had) {
			first = f
		}
	}
	return first
}
