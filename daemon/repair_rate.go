package daemon

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// RepairRates has the default rate limit for moving shards to a node, in bytes per second, by the node's fastest tier.
// Config.RepairRate overrides it.
var RepairRates = map[string]int64{"hot": 256 << 20, "warm": 128 << 20, "cold": 64 << 20, "archive": 32 << 20}

// repairThrottle limits the speed of repair, so that ingest and queries have enough
// bandwidth. By default it limits only moves, and lost shards are rebuilt at full speed.
func (dm *diskManager) repairThrottle() func(ctx context.Context, lost bool, bytes int64) error {
	limiter := repair.NewLimiter(dm.repairRate(), time.Now, retry.Sleep)
	return func(ctx context.Context, lost bool, bytes int64) error {
		if lost && dm.n.cfg.RepairRate <= 0 {
			return nil
		}
		return limiter.Wait(ctx, bytes)
	}
}

func (dm *diskManager) repairRate() int64 {
	if dm.n.cfg.RepairRate > 0 {
		return dm.n.cfg.RepairRate
	}
	dm.listMu.Lock()
	defer dm.listMu.Unlock()
	rate := RepairRates[disktier.Names[len(disktier.Names)-1]]
	for _, d := range dm.n.id.Disks {
		rate = max(rate, RepairRates[d.Tier])
	}
	return rate
}
