package quota

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// pauseTime is how long sending a result to the client may block before the query counts as paused, and is evicted
// first.
const pauseTime = time.Second

// makeRoom cancels other queries until q can reserve the given bytes of memory. It returns false if that is impossible.
// Evicted queries release their memory asynchronously. The caller holds the lock.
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

// victim returns the query to evict so that q gets memory, or nil: the largest query whose client has stopped reading,
// otherwise the largest query of a user who exceeds a fair share.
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
		case victim == nil || (paused && !wasPaused) || (paused == wasPaused && other.bytes > victim.bytes):
			victim = other
			wasPaused = paused
		}
	}
	return victim
}

// paused reports whether the client has stopped reading results. Large values take longer to send. The caller holds the
// lock.
func (q *Query) paused(now time.Time) bool {
	since := q.sending.Load()
	return since != 0 && now.UnixNano()-since > int64(pauseTime)*(1+min(q.largest/minTaskBytes, 4))
}

func (q *Query) evictError() error {
	if q.paused(time.Now()) {
		return fault.Errorf(fault.LimitExceeded,
			"query evicted: the client did not read the result, and other queries needed its %s of memory",
			SizeText(q.bytes)).
			WithHint("read results without pauses, or write them to a file first")
	}
	return fault.Errorf(fault.LimitExceeded,
		"query evicted: it held %s, and other users needed their share of query memory", SizeText(q.bytes)).
		WithHint("retry when fewer queries are running, narrow the filter, or raise the memory limit of the node")
}
