package daemon

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/tiering"
)

// A slow disk delays all writes that include it. A disk is slow if its fsync takes slowTimes
// the median of comparable disks, and at least slowLeast, in every check for slowFor.
const (
	slowTimes = 5
	slowLeast = 50 * time.Millisecond
	slowFor   = time.Minute
)

// latencies remembers since when disks of this node have been slow. The zero value is
// empty. It is safe for concurrent use.
type latencies struct {
	mu   sync.Mutex
	slow map[string]time.Time
}

// evaluate returns why a disk is slow, or nil. took is the duration of an fsync on the
// disk, others that on comparable disks.
func (p *latencies) evaluate(now time.Time, disk string, took time.Duration, others []time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(others) < 2 || took < slowLeast || took < slowTimes*median(others) {
		delete(p.slow, disk)
		return nil
	}

	if p.slow == nil {
		p.slow = map[string]time.Time{}
	}

	if _, slow := p.slow[disk]; !slow {
		p.slow[disk] = now
	}

	if now.Sub(p.slow[disk]) < slowFor {
		return nil
	}

	return fmt.Errorf("it is slow: an fsync takes %v, and %v on others like it", took.Round(time.Millisecond), median(others).Round(100*time.Microsecond))
}

func median(all []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(all))[len(all)/2]
}

// evaluateLatencies compares the fsync latency of the disks and the log of this node with
// the reports of all nodes.
func (ds *disks) evaluateLatencies(view *catalog.State, reports map[string]health.Report) {
	for _, m := range ds.n.engine.Shards.LocalDisks() {
		took, _ := ds.syncTimes.Load(m.ID())
		known, _ := took.(time.Duration)
		m.SetSlow(ds.latencies.evaluate(time.Now(), m.ID(), known, latenciesBeside(view, m, reports)))
	}

	logs := map[string]time.Duration{}
	for node, r := range reports {
		if r.Log > 0 {
			logs[node] = r.Log
		}
	}

	others := maps.Clone(logs)
	delete(others, ds.n.id.Node)
	ds.logLatencies.Store(&logs)
	if err := ds.latencies.evaluate(time.Now(), "log", logs[ds.n.id.Node], slices.Collect(maps.Values(others))); err != nil {
		ds.slowLog.Store(&err)
	} else {
		ds.slowLog.Store(nil)
	}
}

// latenciesBeside returns the fsync latencies of the other disks on the same tier.
func latenciesBeside(view *catalog.State, m *tiering.Disk, reports map[string]health.Report) (all []time.Duration) {
	own, ok := view.Disk(m.ID())
	for _, r := range reports {
		for _, other := range r.Disks {
			if d, known := view.Disk(other.ID); ok && known && d.ID != own.ID && d.Tier == own.Tier && other.Sync > 0 {
				all = append(all, other.Sync)
			}
		}
	}
	return all
}

// logsFaster reports whether another node can lead if the log of this one is slow.
// Without this check, two slow nodes would hand the leadership to each other for ever.
func (ds *disks) logsFaster(node string) bool {
	latencies := ds.logLatencies.Load()
	if ds.slowLog.Load() == nil || latencies == nil {
		return true
	}
	other, known := (*latencies)[node]
	return known && slowTimes*other <= (*latencies)[ds.n.id.Node]
}
