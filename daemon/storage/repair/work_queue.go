package repair

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// maxRebuilds is how many shards a node rebuilds at a time, so that reading, writing and
// syncing overlap.
const maxRebuilds = 4

// outcome is the result of rebuilding one shard.
type outcome struct {
	item
	err error
}

// rebuildAll rebuilds the shards of a queue, a few at a time. The caller must read the
// channel to its end, which comes soon after the end of ctx.
func (r *Rebuilder) rebuildAll(ctx context.Context, l *workQueue) <-chan outcome {
	outcomes := make(chan outcome, maxConfirmed)
	var workers sync.WaitGroup
	for range maxRebuilds {
		workers.Go(func() {
			for ctx.Err() == nil {
				i, view, ok := l.next()
				if !ok {
					return
				}
				outcomes <- outcome{i, r.rebuild(ctx, view, i)}
			}
		})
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
	items   []item
	started map[catalog.ShardAt]attempt // in this pass
	again   time.Time                   // time of the next refresh
	closed  bool                        // the pass has ended
}

// attempt holds a postponed rebuild's retry time and last delay. again is zero while the shard is being rebuilt and
// afterwards.
type attempt struct {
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
	l := &workQueue{r: r, started: map[catalog.ShardAt]attempt{}}
	l.refresh(view)
	return l
}

func (l *workQueue) refresh(view *catalog.State) {
	start := time.Now()
	l.items = l.r.queue(view)
	l.view = view
	now := time.Now()
	l.again = now.Add(max(refreshInterval, refreshShare*now.Sub(start)))
}

// retry requeues a shard whose rebuild failed temporarily, with exponential backoff.
func (l *workQueue) retry(i item) {
	l.mu.Lock()
	defer l.mu.Unlock()
	after := max(retryAfter, 2*l.started[i.shard()].delay)
	l.started[i.shard()] = attempt{time.Now().Add(after), after}
}

// next returns the most urgent shard that may be rebuilt now, and the state that it is
// from.
func (l *workQueue) next() (item, *catalog.State, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && l.r.View != nil && !time.Now().Before(l.again) {
		l.refresh(l.r.View())
	}

	for !l.closed && len(l.items) > 0 {
		i := l.items[0]
		l.items = l.items[1:]
		a, begun := l.started[i.shard()]
		if !begun || (!a.again.IsZero() && !time.Now().Before(a.again)) {
			l.started[i.shard()] = attempt{delay: a.delay}
			return i, l.view, true
		}
	}

	l.closed = true
	return item{}, nil, false
}
