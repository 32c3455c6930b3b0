package quota

import (
	"context"
	"slices"
)

// A task that reads large values needs more than TaskBytes, and reserves its memory before it starts. If there is none
// to spare, a query first passes on all its results, so that those who wait hold nothing for which others wait.

// TryReserve is TryHold for the memory of a large task. It does not overtake the queries that wait in Reserve.
func (q *Query) TryReserve(bytes int64) bool {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.line) == 0 && p.hasSpare(bytes) && q.reserve(bytes)
}

// Reserve waits for the memory of a large task, which has a worker and lends it to others meanwhile. Queries get their
// turns in order of arrival. Hold releases the memory. Reserve fails if no memory is released for a long time.
//
// A task that does not fit starts in a pool that is not full, if other queries hold little or it has waited for
// evictAfter. They may be waiting for this query, as the coordinator of a scan does. So one task at a time may exceed
// the pool.
func (q *Query) Reserve(ctx context.Context, bytes int64) error {
	p := q.pool
	p.mu.Lock()
	p.line = append(p.line, q)
	resume := q.lendWorker(0)
	p.mu.Unlock()
	defer resume()
	defer q.leaveLine()

	return q.waitForMemory(ctx, func() bool { return true }, func(isLate bool) bool {
		mayExceed := p.free(q) >= 0 && (isLate || p.used-q.bytes <= p.limit/4)
		return p.line[0] == q && (bytes <= p.free(q) || mayExceed) && q.reserve(bytes)
	})
}

// reserve charges the memory of a large task, and returns true. The caller holds the lock.
func (q *Query) reserve(bytes int64) bool {
	q.largest = max(q.largest, bytes)
	q.pool.lend(bytes)
	q.pool.add(q, bytes)
	return true
}

func (q *Query) leaveLine() {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.line, q)
	p.line = slices.Delete(p.line, at, at+1)
	p.wake()
}
