package engine

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// repairEvery is how often the node checks placement groups and missing shards.
var repairEvery = 2 * time.Second

func init() { tuning.InTests(&repairEvery, 500*time.Millisecond) }

// Place creates placement groups and reassigns their disks as needed, if this node is the Raft leader.
func (e *Engine) Place(ctx context.Context) error {
	if !e.Catalog.Leads() {
		return nil
	}

	view := e.Catalog.View()
	now := placementInput{index: view.Index()}
	for _, d := range view.Topology.Disks() {
		now.fills = append(now.fills, e.Shards.Fill(d.ID))
	}
	last := e.planned.Load()
	isUnchanged := last != nil && last.index == now.index && slices.Equal(last.fills, now.fills)
	if isUnchanged {
		return nil
	}

	if err := repair.UpdatePlacement(ctx, view, e.Shards.Fill, e.Must); err != nil {
		return err
	}
	e.planned.Store(&now)
	return nil
}

// placementInput identifies the inputs of a placement plan, so that an idle cluster is not planned again.
type placementInput struct {
	index uint64
	fills []tiering.Fill
}

// placementJob returns the periodic job that updates the placement groups on the Raft leader, and then triggers shard
// rebuilds on every node.
func (e *Engine) placementJob() job.Job {
	return job.Job{Name: "placement", Every: repairEvery, Wake: e.placeNow, Run: func(ctx context.Context) error {
		defer e.rebuildNow.Send()
		return e.Place(ctx)
	}}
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
			e.rebuildNow.Send()
		}
	}
}

// rebuildJob rebuilds the shards that are missing on the disks of this node.
func (e *Engine) rebuildJob() job.Job {
	return job.Job{Name: "repair", IsHeavy: true, Wake: e.rebuildNow, Run: func(ctx context.Context) error {
		placed, err := e.rebuild(ctx)
		if placed > 0 && err == nil {
			e.rebuildNow.Send() // more shards may be missing
		}
		return err
	}}
}

func (e *Engine) rebuild(ctx context.Context) (placed int, err error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return 0, err
	}
	if !repair.IsPending(view) {
		e.Rebuilt.EndRepair()
	}
	e.repairing.Store(true)
	defer e.repairing.Store(false)
	return e.Rebuild.Pass(ctx, view)
}

// ReportDamage queues a damaged shard for a rebuild. It never blocks. If the queue is full, it
// drops the shard, because the next read or scrub reports it again.
func (e *Engine) ReportDamage(at topology.ShardAt, err error) {
	if e.cfg.Damaged != nil {
		e.cfg.Damaged(at, err)
	}
	e.queueDamaged(at)
}

func (e *Engine) queueDamaged(at topology.ShardAt) {
	select {
	case e.damaged <- at:
	default:
	}
}

// WakeRepair starts the next check of placement groups and missing shards now.
func (e *Engine) WakeRepair() { e.placeNow.Send() }

// Repairing reports whether shards are being rebuilt on this node right now.
func (e *Engine) Repairing() bool { return e.repairing.Load() }
