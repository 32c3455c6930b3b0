package gateway

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// An engine plans a query once and reads its files much later. Meanwhile merges replace segments, which retention may
// drop after ten seconds. So a version that an engine has planned with is leased for a while.
const (
	leaseTime  = 15 * time.Minute
	renewEvery = 3 * time.Second
)

// leases tracks the table versions that query engines may still be reading, to protect them from retention. The zero
// value is empty. It is safe for concurrent use.
type leases struct {
	mu    sync.Mutex
	until map[wire.TableVersion]time.Time
}

// begin starts or extends a lease that protects a table version from retention.
func (l *leases) begin(table string, version int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until == nil {
		l.until = map[wire.TableVersion]time.Time{}
	}
	l.until[wire.TableVersion{Table: table, Version: version}] = now.Add(leaseTime)
	if len(l.until) > wire.MaxKeepVersions {
		delete(l.until, l.leastNeeded())
	}
}

// extend renews the leases on all versions that contain e, a replaced segment that some engine is still reading.
func (l *leases) extend(table string, e wire.Entry, now time.Time) {
	if e.Until == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for v := range l.until {
		if v.Table == table && e.Added <= v.Version && v.Version < e.Until {
			l.until[v] = now.Add(leaseTime)
		}
	}
}

// leastNeeded picks the lease to evict: the version with the nearest neighbors, which share most of its segments. If no
// version lies between two others, it picks the lease that expires first.
func (l *leases) leastNeeded() wire.TableVersion {
	all := l.sorted()
	least := slices.MinFunc(all, func(a, b wire.TableVersion) int { return l.until[a].Compare(l.until[b]) })
	nearest := int64(math.MaxInt64)
	for i := 1; i+1 < len(all); i++ {
		if gap := all[i+1].Version - all[i-1].Version; all[i-1].Table == all[i+1].Table && gap < nearest {
			least = all[i]
			nearest = gap
		}
	}
	return least
}

func (l *leases) sorted() []wire.TableVersion {
	return slices.SortedFunc(maps.Keys(l.until), func(a, b wire.TableVersion) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Version, b.Version))
	})
}

// running returns the table versions whose retention leases have not expired.
func (l *leases) running(now time.Time) []wire.TableVersion {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.until, func(_ wire.TableVersion, until time.Time) bool { return !now.Before(until) })
	return l.sorted()
}

// renewLeases periodically tells a node which table versions to retain for running queries. The leases expire on the
// node, and the gateway may have switched nodes.
func (g *Gateway) renewLeases(ctx context.Context) {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if versions := g.leases.running(g.cfg.now()); len(versions) > 0 {
			_ = g.lake.KeepVersions(ctx, versions) // requests already report an unavailable cluster
		}
	}
}
