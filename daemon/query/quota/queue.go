package quota

import (
	"slices"
	"time"
)

// queue decides which task gets the next free worker. It is a fair queue of flows: of those
// that wait, the flow that has had the least time is first. For
//
//	flow   has had  waiting
//	ann    900 ms   a1 a2 a3
//	bob     40 ms   b1
//
// the order is b1, a1, a2, a3. A flow that comes back after a pause starts at the time of the
// flow that was served last. So nobody saves time up, and nobody waits for those who come later.
//
// A queue is plain data. Its owner has the lock.
type queue struct {
	workers  int // for all tasks
	reserved int // additional ones, for small queries only

	running int // tasks
	large   int // those that are not of small queries
	flows   []*flow
	now     time.Duration // time of the flow that was served last
	free    []*waiter     // for reuse; their channels are empty
}

// flow is the tasks of a user: those of small queries, or the others.
type flow struct {
	user    string
	small   bool
	queries int // that are open

	had     time.Duration // time of workers
	running int
	waiting []*waiter
}

// waiter is a task that waits for a worker. ready gets an element when it has one.
type waiter struct{ ready chan struct{} }

// guessedTime is the time that a running task counts for, until the real time is known.
const guessedTime = 10 * time.Millisecond

// open returns the flow of a new query.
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

// close ends a query of f.
func (q *queue) close(f *flow) {
	f.queries--
	if f.queries == 0 {
		q.flows = slices.DeleteFunc(q.flows, func(o *flow) bool { return o == f })
	}
}

// hasWorker reports whether a task of f may start now.
func (q *queue) hasWorker(f *flow) bool {
	return q.running < q.workers+q.reserved && (f.small || q.large < q.workers)
}

// tryStart starts a task of f if a worker is free. Nobody waits for such a worker, because end
// gives it to those who wait.
func (q *queue) tryStart(f *flow) bool {
	if !q.hasWorker(f) {
		return false
	}
	q.arrive(f)
	q.start(f)
	return true
}

// arrive is called before each new task of f.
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

// wait adds a task of f to those that wait.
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

// withdraw removes a task that waits. It reports false if the task has a worker already.
func (q *queue) withdraw(f *flow, w *waiter) bool {
	at := slices.Index(f.waiting, w)
	if at < 0 {
		return false
	}
	f.waiting = slices.Delete(f.waiting, at, at+1)
	return true
}

// end ends a task of f, which took so long, and gives its worker to the next one.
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

// next returns the flow whose first task may start, or nil.
func (q *queue) next() (first *flow) {
	for _, f := range q.flows {
		if len(f.waiting) > 0 && q.hasWorker(f) && (first == nil || f.had < first.had) {
			first = f
		}
	}
	return first
}
