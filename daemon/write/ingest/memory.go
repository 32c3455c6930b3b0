package ingest

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
)

// loadMemory returns each running load's share of the memory, in bytes.
func (g *Ingester) loadMemory() int64 { return max(g.memory/max(g.loads.Load(), 1), minLoadMemory) }

// minLoadMemory is the minimum memory per load, in bytes. It limits the number of concurrent loads.
const minLoadMemory = 1 << 20

// maxLoadWait is how long a load waits to start when the node runs its maximum number of loads.
const maxLoadWait = 30 * time.Second

// enterLoad waits until the caller's user may start another load. The caller must close the lease when the load ends.
func (g *Ingester) enterLoad(ctx context.Context) (*share.Lease, error) {
	waiting, cancel := context.WithTimeout(ctx, maxLoadWait)
	defer cancel()
	slot, err := g.running.Wait(waiting, share.CallerOf(ctx).User, 1)
	if err == nil || ctx.Err() != nil {
		return slot, err
	}
	return nil, fault.Errorf(fault.Unavailable, "this node is running %s, the limit for its memory",
		fault.Count(g.running.Used(), "load")).
		WithHint("retry when some loads have finished, or raise --memory-limit of the node")
}

// keyMemory is the part of a load's memory for its primary keys, in bytes.
func (g *Ingester) keyMemory() int64 { return g.loadMemory() / 2 }
