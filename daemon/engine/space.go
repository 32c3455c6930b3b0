package engine

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/recent"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// spaceJob frees the space of deleted data while a disk is short of space. It runs more often than the maintenance,
// because writers are waiting. See docs/internals/storage.md.
func (e *Engine) spaceJob() job.Job {
	every := e.cfg.MaintainEvery / 5
	var lastShort time.Time
	return job.Job{Name: "space", Delay: every, Every: every, Run: func(ctx context.Context) error {
		needsCleanup := slices.ContainsFunc(e.Shards.LocalDisks(), (*tiering.Disk).NeedsCleanup)
		if needsCleanup || e.isSpaceShort(e.Catalog.View()) {
			lastShort = time.Now()
		}
		if time.Since(lastShort) > recent.Window { // until then, the parts of a failed upload become garbage
			return nil
		}
		e.warnOnce("reclaiming old versions", "all", e.reclaimVersions(ctx))
		if needsCleanup {
			e.sweep(ctx)
			e.Relieve()
		}
		return nil
	}}
}

// reclaimVersions expires the versions that only keep deleted objects and records, if this node leads.
func (e *Engine) reclaimVersions(ctx context.Context) error {
	inUse, isKnown := e.versionsInUse()
	if !e.Catalog.Leads() || !isKnown || e.CheckNoLeap() != nil {
		return nil
	}
	reclaim := &catalog.ReclaimVersions{InUse: inUse}
	if !reclaim.IsDue(e.Catalog.View(), e.Catalog.Now()) {
		return nil
	}
	return e.Must(ctx, catalog.Command{Change: reclaim})
}

// purgeDropped deletes the oldest dropped tables of the full tiers, if this node leads. It runs no more often than the
// other nodes report their disks, so that each purge can take effect before the next.
func (e *Engine) purgeDropped(ctx context.Context) {
	if !e.Catalog.Leads() {
		return
	}
	view := e.Catalog.View()
	purge := &catalog.PurgeDropped{Tiers: e.fullTiers(view)}
	if len(purge.Tiers) == 0 || !purge.IsDue(view) {
		return
	}

	e.cfg.Logger.Info("dropped tables are deleted early, because no disk of their tier has room", "tiers", purge.Tiers)
	if err := e.Must(ctx, catalog.Command{Change: purge}); err != nil {
		e.cfg.Logger.Warn("purging dropped tables", "error", err)
	}
}

// Relieve empties the trash of the disks that are short of space, oldest entries first. Free space then matters more
// than undeleting files.
func (e *Engine) Relieve() {
	for _, m := range e.Shards.LocalDisks() {
		emptied, err := m.EmptyTrashEarly()
		e.warnOnce("emptying the trash early", m.ID(), err)
		if emptied > 0 {
			e.cfg.Logger.Info("the trash was emptied early, the disk is nearly full", "disk", m.ID(),
				"deletions", emptied)
		}
	}
}

// isSpaceShort reports whether any disk of the cluster is short of space.
func (e *Engine) isSpaceShort(view *catalog.State) bool {
	return slices.ContainsFunc(view.Topology.Disks(), e.isShort)
}

func (e *Engine) isShort(d *topology.Disk) bool {
	return d.State != topology.DiskLost && e.cfg.IsShort != nil && e.cfg.IsShort(d.ID)
}

// fullTiers returns the tiers in which every disk is short of space, except for those that have failed or are leaving.
// A disk whose node does not answer is assumed to have room.
func (e *Engine) fullTiers(view *catalog.State) (full []string) {
	hasRoom := map[string]bool{}
	for _, d := range view.Topology.Disks() {
		if d.State == topology.DiskUp || d.State == topology.DiskSuspect {
			hasRoom[d.Tier] = hasRoom[d.Tier] || !e.isShort(d)
		}
	}
	for _, tier := range disktier.Names {
		if room, hasDisks := hasRoom[tier]; hasDisks && !room {
			full = append(full, tier)
		}
	}
	return full
}
