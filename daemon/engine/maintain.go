package engine

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/tuning"
)

// maintainEvery is the default of Config.MaintainEvery.
var maintainEvery = 10 * time.Second

func init() { tuning.InTests(&maintainEvery, time.Second) }

// maintenanceJob expires old versions, moves unreferenced files to the trash, and empties old trash.
func (e *Engine) maintenanceJob() job.Job {
	every := e.cfg.MaintainEvery
	trash := newTrashClock()
	var leases leaseTimer
	return job.Job{Name: "maintenance", Delay: every, Every: every, Run: func(ctx context.Context) error {
		e.warnOnce("expiring leases", "all", e.expireLeases(ctx, &leases))
		e.warnOnce("advancing the catalog's time", "all", e.advanceIdleClock(ctx))
		e.Expire(ctx)
		e.Readers.ForgetDeleted()
		e.ClearMoved(ctx)
		e.KeepBallast()
		e.emptyOldTrash(trash)
		e.Relieve()
		e.purgeDropped(ctx)
		return nil
	}}
}

// emptyOldTrash deletes the files that have been in the trash for Config.TrashFor, except after a leap.
func (e *Engine) emptyOldTrash(trash trashClock) {
	if e.CheckNoLeap() != nil {
		return
	}
	ripe := trash.olderThan(tuning.Period(e.cfg.TrashFor))
	for _, m := range e.Shards.LocalDisks() {
		e.warnOnce("emptying the trash", m.ID(), m.EmptyTrash(ripe))
	}
}

// warnOnce logs the error of a task on a disk, unless its previous run has failed too. err may be nil.
func (e *Engine) warnOnce(task string, disk any, err error) {
	key := [2]any{task, disk}
	if err == nil {
		e.failing.Delete(key)
	} else if _, known := e.failing.Swap(key, nil); !known {
		e.cfg.Logger.Warn(task, "disk", disk, "error", err)
	}
}

// Reclaim permanently deletes the garbage on this node's disks, and the files that went to the trash at the catalog
// index since or later. It returns the freed bytes.
func (e *Engine) Reclaim(ctx context.Context, since uint64) (freed int64, _ error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return 0, err
	}
	e.Sweeper.Reclaim(ctx, view)

	var errs []error
	for _, m := range e.Shards.LocalDisks() {
		trash, listErr := m.Deleted()
		for _, f := range trash {
			if f.Index >= since {
				freed += f.Size
			}
		}
		emptyErr := m.EmptyTrash(func(index uint64) bool { return index >= since })
		errs = append(errs, listErr, emptyErr)
	}
	e.Relieve()
	return freed, errors.Join(errs...)
}

// groupsByDisk lists for each disk the placement groups that use it, or are still moving shards off it.
type groupsByDisk map[string]map[topology.GroupID]bool

func groupsByDiskOf(view *catalog.State) groupsByDisk {
	now := groupsByDisk{}
	for _, g := range view.Topology.Groups() {
		for _, s := range g.Slots {
			for _, disk := range []string{s.Disk, s.From} {
				if now[disk] == nil {
					now[disk] = map[topology.GroupID]bool{}
				}
				now[disk][g.ID] = true
			}
		}
	}
	return now
}

// left reports whether any placement group that used a disk in the earlier state, before, no longer uses it.
func (now groupsByDisk) left(disk string, before groupsByDisk) bool {
	for g := range before[disk] {
		if !now[disk][g] {
			return true
		}
	}
	return false
}

// ClearMoved trashes the shards of placement groups that have moved off this node's disks since the last call.
func (e *Engine) ClearMoved(ctx context.Context) {
	e.moving.Lock()
	defer e.moving.Unlock()
	now := groupsByDiskOf(e.Catalog.View())
	before := e.placed
	for _, m := range e.Shards.LocalDisks() {
		if !now.left(m.ID(), before) {
			continue
		}
		if _, err := e.Sweeper.Reconcile(ctx, m); err != nil {
			e.cfg.Logger.Warn("removing shards that were moved to other disks", "disk", m.ID(), "error", err)
			now[m.ID()] = before[m.ID()] // retried by the next call
		}
	}
	e.placed = now
}

// trashClock records when this process first saw each trash directory. The catalog has already released these files;
// the delay only lets an operator undelete them.
type trashClock struct {
	first map[uint64]time.Time
	seen  map[uint64]bool // the keys that the latest pass saw
}

func newTrashClock() trashClock {
	return trashClock{first: map[uint64]time.Time{}, seen: map[uint64]bool{}}
}

// olderThan begins a pass over the trash. It forgets the expired directories that the previous pass did not see.
// Younger ones stay, so that a disk that fails for one pass does not restart their delay.
func (c trashClock) olderThan(age time.Duration) func(index uint64) bool {
	now := time.Now()
	maps.DeleteFunc(c.first, func(index uint64, first time.Time) bool { return !c.seen[index] && now.Sub(first) > age })
	clear(c.seen)
	return func(index uint64) bool {
		c.seen[index] = true
		if _, ok := c.first[index]; !ok {
			c.first[index] = now
		}
		return now.Sub(c.first[index]) > age
	}
}

// Expire drops old table versions, unless this node's clock is wrong, and trashes their segments.
func (e *Engine) Expire(ctx context.Context) {
	inUse, known := e.versionsInUse()
	view := e.Catalog.View()
	isCatalogAhead := view.Time().Sub(e.Catalog.Now()) > catalog.ClockLag
	isClockRight := !isCatalogAhead && e.CheckClock() == nil && !time.Now().Before(e.expireFrom)
	mayExpire := e.Catalog.Leads() && known && isClockRight
	if mayExpire && view.Expirable(e.Catalog.Now(), inUse...) {
		if err := e.Must(ctx, catalog.Command{Change: &catalog.ExpireVersions{InUse: inUse}}); err != nil {
			e.cfg.Logger.Warn("dropping old versions", "error", err)
			return
		}
	}

	e.sweep(ctx)
}

// versionsInUse returns the table versions that queries on any node read, and false if the other nodes' versions are
// not known yet.
func (e *Engine) versionsInUse() ([]catalog.TableVersion, bool) {
	own := e.PinnedVersions()
	if e.cfg.VersionsInUse == nil {
		return own, true
	}
	others, known := e.cfg.VersionsInUse()
	return append(own, others...), known
}

// KeepBallast reserves space on the catalog's disk, so that deletes still work when the disk is full.
func (e *Engine) KeepBallast() {
	if e.cfg.Replica.Volume != nil {
		return // the catalog is in memory
	}
	if err := e.Catalog.KeepBallast(); err != nil {
		e.cfg.Logger.Warn("reserving disk space for the catalog", "error", err)
	}
}
