package quota

import (
	"time"

	"github.com/tarnlake/tarn/fault"
)

// pauseTime is how long a client may take for a message before its query counts as paused.
const pauseTime = time.Second

// makeRoom evicts other queries until bytes more fit for q. It reports false if that is not
// possible. Evicted queries release their memory soon after. The caller has the lock.
func (p *Pool) makeRoom(q *Query, bytes int64) bool {
	missing := bytes - p.free(q)
	for other := range p.queries {
		if other.evicted {
			missing -= other.bytes
		}
	}

	for missing > 0 {
		victim := p.victim(q, bytes)
		if victim == nil {
			return false
		}
		victim.evicted = true
		missing -= victim.bytes
		victim.cfg.Evict(victim.evictError())
	}

	return true
}

// victim returns the query that q may evict: the largest one whose client does not read, else
// the largest one of a user with more than a fair share. It is nil if there is none.
func (p *Pool) victim(q *Query, bytes int64) (victim *Query) {
	share := p.limit / int64(len(p.users))
	fair := q.user.bytes+bytes <= share
	now := time.Now()
	wasPaused := false
	for other := range p.queries {
		paused := other.paused(now)
		switch {
		case other == q || other.evicted || other.bytes == 0 || other.cfg.Evict == nil:
		case !paused && !(fair && other.user != q.user && other.user.bytes > share):
		case victim == nil || paused && !wasPaused || paused == wasPaused && other.bytes > victim.bytes:
			victim = other
			wasPaused = paused
		}
	}
	return victim
}

// paused reports whether the client takes no results.
func (q *Query) paused(now time.Time) bool {
	since := q.sending.Load()
	return since != 0 && now.UnixNano()-since > int64(pauseTime)
}

func (q *Query) evictError() error {
	if q.paused(time.Now()) {
		return fault.Errorf(fault.LimitExceeded, "the client did not read the result, and other queries needed the %s of memory that it held", SizeText(q.bytes)).
			WithHint("read results without pauses, or write them to a file first")
	}
	return fault.Errorf(fault.LimitExceeded, "other users needed their share of the memory for queries, and this query held %s", SizeText(q.bytes)).
		WithHint("retry when fewer queries are running, narrow the filter, or raise the memory limit of the node")
}
