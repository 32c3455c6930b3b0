package engine

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// ScrubOf returns a local disk's scrubber.
func (e *Engine) ScrubOf(disk string) (*repair.Scrub, bool) {
	s, here := e.scrubs.Load(disk)
	if !here {
		return nil, false
	}
	return s.(*repair.Scrub), true
}

// OpenScrub creates the scrubber of a disk, which resumes from its saved progress.
func (e *Engine) OpenScrub(m *tiering.Disk) *repair.Scrub {
	cfg := e.cfg.Scrub
	cfg.Disk = m.ID()
	cfg.Shards = e.Shards
	cfg.View = e.Catalog.View
	cfg.Logger = e.cfg.Logger
	cfg.Compare = func(ctx context.Context, disk string) (missing int, _ error) {
		e.Catalog.Manifests.ScrubDisk(ctx, m)
		if _, err := e.checkpointManifests(m); err != nil {
			m.Wake() // so that new checkpoints replace the damaged one
		}
		return e.Sweeper.ReconcileDisk(ctx, disk)
	}
	cfg.ReportDamaged = e.damagedFound
	cfg.Yield = e.yieldToRepair
	cfg.SaveState = func(st repair.ScrubState) error { return e.cfg.KeepScrub(m.ID(), st) }

	s := repair.NewScrub(cfg, e.cfg.LoadScrub(m.ID()))
	e.scrubs.Store(m.ID(), s)
	for _, d := range s.Damaged() { // these shards may have become possible to rebuild
		e.queueDamaged(d.ShardAt)
	}
	return s
}

// markWhole clears the scrubber's damage record of a rebuilt shard.
func (e *Engine) markWhole(at topology.ShardAt) {
	if s, here := e.ScrubOf(at.Disk); here {
		s.Whole(at)
	}
}

// markMissing records a lost file as damage of its disk, so that the status names the disk.
func (e *Engine) markMissing(at topology.ShardAt) {
	if s, here := e.ScrubOf(at.Disk); here {
		s.Missing(at)
	}
}

// Detach removes a disk that no longer belongs to this node, and closes its files. Nothing more is read from its path,
// which may have another disk now.
func (e *Engine) Detach(disk string) {
	if m, here := e.Shards.LocalDisk(disk); here {
		m.SetSuspect(errDetached) // some readers may still hold the disk
	}
	e.Shards.Remove(disk)
	e.Readers.CloseFiles()
	if s, here := e.scrubs.LoadAndDelete(disk); here {
		s.(*repair.Scrub).Close()
	}
}

var errDetached = errors.New("the disk was detached from its node")

// damagedFound reports a damaged shard that a scrub has found, and returns whether it can be rebuilt. If not, it is
// retried later.
func (e *Engine) damagedFound(ctx context.Context, at topology.ShardAt, why error) (rebuilt bool) {
	defer e.WakeRepair()
	if e.cfg.Damaged != nil {
		e.cfg.Damaged(at, why)
	}
	rebuilt = e.Sweeper.Damaged(ctx, at, why)
	if !rebuilt {
		e.queueDamaged(at) // its intact parts may be needed until a node is back
	}
	return rebuilt
}

// yieldToRepair pauses a scrub until no shard is being rebuilt on this node.
func (e *Engine) yieldToRepair(ctx context.Context) error {
	for e.repairing.Load() {
		if retry.Sleep(ctx, yieldFor) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// yieldFor is how often a waiting scrub checks whether the repair has finished.
const yieldFor = 100 * time.Millisecond

// StartScrub starts scrubbing a local disk.
func (e *Engine) StartScrub(disk string) error {
	scrub, here := e.ScrubOf(disk)
	if !here {
		return fault.Errorf(fault.Unavailable, "disk %.64q is not on this node", disk)
	}
	scrub.Start()
	return nil
}
