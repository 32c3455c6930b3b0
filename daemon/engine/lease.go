package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// maxLeaseStep limits the time that one tick adds, because the whole cluster may have been suspended since the last.
const maxLeaseStep = wire.LeaseTimeout / 5

// leaseTimer measures how long the cluster has had a leader since the last renewal of each lease. Every node has one,
// so an election does not restart the timeout. Neither an outage nor a wrong wall clock ends a lease. The zero value is
// empty.
type leaseTimer struct {
	ages     map[catalog.LeaseRenewal]time.Duration
	lastTick time.Time // zero: there was no leader
}

// tick returns the leases that have not been renewed for wire.LeaseTimeout, and forgets all that are not given.
func (t *leaseTimer) tick(leases catalog.VersionLeases, hasLeader bool, now time.Time) (due []catalog.LeaseRenewal) {
	if !hasLeader {
		t.lastTick = time.Time{}
		return nil
	}
	step := min(now.Sub(cmp.Or(t.lastTick, now)), maxLeaseStep)
	t.lastTick = now

	ages := map[catalog.LeaseRenewal]time.Duration{}
	for _, l := range leases {
		renewal := catalog.LeaseRenewal{ID: l.ID, Sequence: l.Sequence}
		age, isKnown := t.ages[renewal]
		if isKnown {
			age += step
		}
		ages[renewal] = age
		if age >= wire.LeaseTimeout {
			due = append(due, renewal)
		}
	}
	t.ages = ages
	return due
}

// expireLeases deletes the leases of clients that have died or are cut off. Any node may, because the leader may have
// just started. The command of a node that lags has no effect, because it names an old renewal.
func (e *Engine) expireLeases(ctx context.Context, timer *leaseTimer) error {
	due := timer.tick(e.Catalog.View().Leases, e.Catalog.Leader() != "", time.Now())
	if len(due) == 0 {
		return nil
	}
	return e.Must(ctx, catalog.Command{Change: &catalog.ExpireLeases{Leases: due}})
}
