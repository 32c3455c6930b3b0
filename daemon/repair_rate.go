package daemon

import (
	"context"

	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/tiering/disktier"
	"golang.org/x/time/rate"
)

// RepairRates has the default rate limit for moving shards to a node, in bytes per second, by the node's fastest tier.
// Config.RepairRate overrides it.
var RepairRates = map[string]int64{"hot": 256 << 20, "warm": 128 << 20, "cold": 64 << 20, "archive": 32 << 20}

// repairThrottle limits the speed of repair, so that ingest and queries have enough
// bandwidth. By default it limits only moves, and lost shards are rebuilt at full speed.
func (dm *diskManager) repairThrottle() func(ctx context.Context, lost bool, bytes int64) error {
	perSecond := dm.repairRate()
	limiter := rate.NewLimiter(rate.Limit(perSecond), int(perSecond)) // a burst makes up for one idle second
	return func(ctx context.Context, lost bool, bytes int64) error {
		if lost && dm.n.cfg.RepairRate <= 0 {
			return nil
		}
		return repair.Throttle(ctx, limiter, bytes)
	}
}

func (dm *diskManager) repairRate() int64 {
	if dm.n.cfg.RepairRate > 0 {
		return dm.n.cfg.RepairRate
	}
	dm.listMu.Lock()
	defer dm.listMu.Unlock()
	fastest := RepairRates[disktier.Names[len(disktier.Names)-1]]
	for _, d := range dm.n.id.Disks {
		fastest = max(fastest, RepairRates[d.Tier])
	}
	return fastest
}
