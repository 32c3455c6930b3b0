package repair

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
)

// maxRebuilds is how many shards a node rebuilds at a time, so that reading, writing and
// syncing overlap.
const maxRebuilds = 4

// rebuildResult is the result of rebuilding one shard.
type rebuildResult struct {
	stripeShard
	err error
}

// rebuildAll rebuilds the shards of a queue, a few at a time. The caller must read the
// channel to its end, which comes soon after the end of ctx.
func (r *Rebuilder) rebuildAll(ctx context.Context, q *workQueue) <-chan rebuildResult {
	outcomes := make(chan rebuildResult, maxConfirmed)
	work := func() {
		for ctx.Err() == nil {
			i, view, ok := q.next()
			if !ok {
				return
			}
			err := contain.Job("repair", func() error { return r.rebuild(ctx, view, i) })
			outcomes <- rebuildResult{i, err}
		}
	}
	var workers sync.WaitGroup
	for range maxRebuilds {
		workers.Go(func() { contain.Do("job repair", work) })
	}

	go func() {
		workers.Wait()
		close(outcomes)
	}()

	return outcomes
}

// workQueue holds the shards to rebuild in one repair pass, the most urgent first. A pass may take hours, in which more
// disks fail, so the queue is refreshed from the newest catalog state. It is safe for concurrent use.
type workQueue struct {
	r *Rebuilder

	mu      sync.Mutex
	view    *catalog.State
	items   []stripeShard
	started map[topology.ShardAt]rebuildAttempt // the rebuilds started in this pass
	again   time.Time                           // time of the next refresh
	closed  bool                                // the pass has ended
}

// rebuildAttempt holds a postponed rebuild's retry time and last delay. again is zero while the shard is being rebuilt
// and afterwards.
type rebuildAttempt struct {
	again time.Time
	delay time.Duration
}

// Refreshing the rebuild queue visits all missing shards, so it may take only 1/refreshShare of the time. A shard that
// had to wait is retried after retryAfter, with exponential backoff, so that it does not starve other shards.
const (
	refreshInterval = 2 * time.Second
	refreshShare    = 20
	retryAfter      = time.Minute
)

func (r *Rebuilder) newWorkQueue(view *catalog.State) *workQueue {
	q := &workQueue{r: r, started: map[topology.ShardAt]rebuildAttempt{}}
	q.refresh(view)
	return q
}

func (q *workQueue) refresh(view *catalog.State) {
	start := time.Now()
	q.items = q.r.missingShards(view)
	q.view = view
	now := time.Now()
	q.again = now.Add(max(refreshInterval, refreshShare*now.Sub(start)))
}

// retry requeues a shard whose rebuild failed temporarily, with exponential backoff.
func (q *workQueue) retry(shard stripeShard) {
	q.mu.Lock()
	defer q.mu.Unlock()
	after := max(retryAfter, 2*q.started[shard.shardAt()].delay)
	q.started[shard.shardAt()] = rebuildAttempt{time.Now().Add(after), after}
}

// next returns the most urgent shard that may be rebuilt now, and the state that it is
// from.
func (q *workQueue) next() (stripeShard, *catalog.State, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed && q.r.View != nil && !time.Now().Before(q.again) {
		q.refresh(q.r.View())
	}

	for !q.closed && len(q.items) > 0 {
		i := q.items[0]
		q.items = q.items[1:]
		a, begun := q.started[i.shardAt()]
		retryIsDue := !a.again.IsZero() && !time.Now().Before(a.again)
		if !begun || retryIsDue {
			q.started[i.shardAt()] = rebuildAttempt{delay: a.delay}
			return i, q.view, true
		}
	}

	q.closed = true
	return stripeShard{}, nil, false
}
