package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/tiering"
)

func (e *Engine) newCheckpointer() *recovery.Checkpointer {
	return recovery.NewCheckpointer(recovery.CheckpointConfig{
		View:            e.Catalog.View,
		Log:             e.Catalog.Entries,
		Manifests:       e.Catalog.Manifests.Store,
		Disks:           e.checkpointDisks,
		Keys:            e.Keys.Keys,
		Catalog:         e.Catalog,
		IsSecondDevice:  e.cfg.IsSecondDevice,
		IncrementalFrom: e.cfg.IncrementalFrom,
		Logger:          e.cfg.Logger,
	})
}

// checkpointDisks returns the local disks, except failed ones that are being removed: each checkpoint would try in vain
// to delete the older ones there.
func (e *Engine) checkpointDisks() []*tiering.Disk {
	disks := e.Shards.LocalDisks()
	staying := replica.Staying(e.Catalog.View(), disks)
	return slices.DeleteFunc(disks, func(m *tiering.Disk) bool {
		return m.Suspect() != nil && !slices.Contains(staying, m)
	})
}

// SweepManifests deletes the manifests that no reader, Raft snapshot or checkpoint of this node needs.
func (e *Engine) SweepManifests() error {
	return e.Catalog.Manifests.Collect(e.checkpointManifests)
}

// checkpointJob writes a catalog checkpoint to this node's active disks whenever the catalog has changed, and to all
// its disks when the node stops.
func (e *Engine) checkpointJob() job.Job {
	return job.Job{
		Name:  "checkpoint",
		Pause: func() time.Duration { return max(e.cfg.CheckpointEvery, e.Checkpoints.Spacing()) },
		Run: func(context.Context) error {
			e.Checkpoints.UpdateIdle()
			return errors.Join(e.Checkpoints.SaveOn(), e.SweepManifests())
		},
		Release: func() { e.SaveCheckpoint(true /* wakesIdleDisks */) },
	}
}

// SaveCheckpoint writes a catalog checkpoint now, for a change that a recovery from disks must not undo. A failure is
// only logged, because the change is committed, and the checkpoint job tries again.
func (e *Engine) SaveCheckpoint(wakesIdleDisks bool) {
	var woken []*tiering.Disk
	if wakesIdleDisks {
		woken = e.Shards.LocalDisks()
	}
	if err := e.Checkpoints.SaveOn(woken...); err != nil {
		e.cfg.Logger.Warn("cannot write a catalog checkpoint", "error", err)
	}
}

// sweep collects garbage. Each sweep costs a checkpoint, so a large catalog is swept less often, unless space is short.
func (e *Engine) sweep(ctx context.Context) {
	view := e.Catalog.View()
	lastSweep := time.Unix(0, e.swept.Load())
	isShort := e.isSpaceShort(view)
	if time.Since(lastSweep) < e.Checkpoints.Spacing() && !isShort {
		return
	}
	e.swept.Store(time.Now().UnixNano())
	if isShort { // writers are waiting
		e.Sweeper.Sweep(ctx, view)
		return
	}
	e.Sweeper.SweepInBackground(ctx, view)
}

// EraseManifests is SweepManifests for a purge; see replica.Manifests.Erase.
func (e *Engine) EraseManifests(disk *tiering.Disk) (kept []string, _ error) {
	return e.Catalog.Manifests.Erase(disk, e.checkpointManifests)
}

func (e *Engine) checkpointManifests(m *tiering.Disk) ([]string, error) {
	return recovery.ManifestsOn(e.Keys.Keys, m)
}
