package engine

import (
	"context"
	"log/slog"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/repair"
)

// repairEvery is how often the node checks placement groups and missing shards.
const repairEvery = 2 * time.Second

// Place updates the disks of the placement groups, if this node is the leader.
func (e *Engine) Place(ctx context.Context) error {
	if !e.Catalog.Leads() {
		return nil
	}
	return repair.UpdatePlacement(ctx, e.Catalog.View(), e.Shards.Fill, e.Must)
}

// keepPlaced updates placement groups periodically. After each update, missing shards are
// rebuilt.
func (e *Engine) keepPlaced(ctx context.Context) {
	tick := time.NewTicker(repairEvery)
	defer tick.Stop()
	waits := outage{what: "placement"}
	for {
		if err := e.Place(ctx); ctx.Err() == nil {
			waits.note(e.cfg.Logger, time.Now(), err)
		}
		wake(e.rebuildNow)
		select {
		case <-ctx.Done():
			return
		case <-e.placeNow:
		case <-tick.C:
		}
	}
}

// checkDamaged reads damaged shards again, and reports them to the catalog as missing if they
// are still damaged. It has its own goroutine, because reading from a failing disk is slow.
func (e *Engine) checkDamaged(ctx context.Context) {
	again := time.NewTicker(e.cfg.DoubtEvery)
	defer again.Stop()
	for {
		rebuild := false
		select {
		case <-ctx.Done():
			return
		case at := <-e.damaged:
			rebuild = e.Rebuild.ReportDamaged(ctx, e.Catalog.View(), at)
		case <-again.C:
			rebuild = e.Rebuild.RetryDamaged(ctx, e.Catalog.View())
		}
		if rebuild {
			wake(e.rebuildNow)
		}
	}
}

// keepRebuilt rebuilds the shards that are missing on the disks of this node.
func (e *Engine) keepRebuilt(ctx context.Context) {
	waits := outage{what: "repair"}
	for {
		placed, err := e.rebuild(ctx)
		if ctx.Err() == nil {
			waits.note(e.cfg.Logger, time.Now(), err)
		}
		if placed > 0 && err == nil {
			continue // more shards may be missing
		}
		select {
		case <-ctx.Done():
			return
		case <-e.rebuildNow:
		}
	}
}

func (e *Engine) rebuild(ctx context.Context) (placed int, err error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return 0, err
	}
	e.repairing.Store(true)
	defer e.repairing.Store(false)
	return e.Rebuild.Pass(ctx, view)
}

// ReportDamage queues a damaged shard for a rebuild. It never blocks. If the queue is full, it
// drops the shard, because the next read or scrub reports it again.
func (e *Engine) ReportDamage(at catalog.ShardAt, err error) {
	if e.cfg.Damaged != nil {
		e.cfg.Damaged(at, err)
	}
	e.tryLater(at)
}

func (e *Engine) tryLater(at catalog.ShardAt) {
	select {
	case e.damaged <- at:
	default:
	}
}

// WakeRepair starts the next check of placement groups and missing shards now.
func (e *Engine) WakeRepair() { wake(e.placeNow) }

// wake wakes the goroutine that waits for a channel of capacity 1.
func wake(waiting chan struct{}) {
	select {
	case waiting <- struct{}{}:
	default: // a signal is pending
	}
}

// outage logs a repeated failure only once when it begins and once when it ends.
type outage struct {
	what  string
	since time.Time // zero: no failure
}

// note logs the result of an attempt, if it has changed.
func (o *outage) note(log *slog.Logger, now time.Time, err error) {
	switch {
	case err == nil && !o.since.IsZero():
		log.Info(o.what+" goes on", "after", now.Sub(o.since).Round(time.Second))
		o.since = time.Time{}
	case err != nil && o.since.IsZero():
		log.Warn(o.what+" has to wait", "error", err)
		o.since = now
	case err != nil:
		log.Debug(o.what+" still has to wait", "error", err)
	}
}

// Repairing reports whether shards are being rebuilt on this node right now.
func (e *Engine) Repairing() bool { return e.repairing.Load() }
