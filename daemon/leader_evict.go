package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/fault"
)

// evictInterval is the time between two checks for disks that stay down.
const evictInterval = 5 * time.Second

// watchDownDisks evicts disks that stay down, while this node leads, until ctx ends.
func (le *leader) watchDownDisks(ctx context.Context) {
	var evaluate *liveness.DiskDetector
	var since time.Time
	tick := time.NewTicker(evictInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !le.n.engine.Catalog.Leads() {
			evaluate = nil
			le.evictions.Store(nil)
			continue
		}
		if evaluate == nil {
			evaluate = liveness.NewDiskDetector(liveness.DiskConfig{})
			since = time.Now()
		}
		le.evictDisks(ctx, evaluate, time.Since(since))
	}
}

// evictDisks is one round of watchDownDisks.
func (le *leader) evictDisks(ctx context.Context, evaluate *liveness.DiskDetector, now time.Duration) {
	view := le.n.engine.Catalog.View()
	lost, pending := evaluate.Round(now, diskSigns(view), le.whyKept)
	le.storeEvictions(pending)
	if lost == "" {
		return
	}
	le.n.cfg.Logger.Warn("a disk is evicted; its shards are rebuilt on other disks", "disk", lost, "reason", catalog.StayedDown)
	if err := le.n.engine.Must(ctx, evict(lost)); err != nil {
		le.n.cfg.Logger.Warn("evicting a disk", "disk", lost, "error", err)
	}
	le.n.engine.WakeRepair()
}

func evict(disk string) catalog.Command {
	return catalog.Command{SetDiskState: &catalog.SetDiskState{Disk: disk, State: catalog.DiskLost, Reason: catalog.StayedDown}}
}

// diskSigns returns the state of the disks for the detector. Disks of an unreachable node
// and disks that are being replaced do not count as down.
func diskSigns(view *catalog.State) (all []liveness.DiskSign) {
	for _, d := range view.Disks() {
		n, ok := view.Node(d.Node)
		all = append(all, liveness.DiskSign{
			Disk: d.ID, Epoch: view.EpochOf(d.Node),
			Down: d.State == catalog.DiskDown && d.ReplacedBy == "" && ok && n.State == catalog.NodeUp,
		})
	}
	return all
}

// whyKept returns why a disk that is down must not be evicted, or "": rows would be lost,
// it may be needed to read rows while other disks are unreachable, or no other disk has
// space for any of its slots.
func (le *leader) whyKept(disk string) string {
	after, err := le.checkRowLoss(evict(disk), "")
	if err != nil {
		return fault.FromError(err).Message
	}
	if away := repair.CountUnreadable(after); away > 0 {
		return fmt.Sprintf("other disks are unreachable, and it may be needed to read %d stripes", away)
	}
	switch slots, kept, err := repair.CountUnplaceable(after, disk, le.n.engine.Shards.Fill); {
	case err != nil:
		return err.Error()
	case kept > 0 && kept == slots:
		return fmt.Sprintf("no other disk has space for its %d slots in placement groups", kept)
	}
	return ""
}

// storeEvictions saves the pending evictions for the report of this node.
func (le *leader) storeEvictions(pending []liveness.PendingLoss) {
	all := make([]health.PendingEviction, 0, len(pending))
	for _, f := range pending {
		all = append(all, health.PendingEviction{Disk: f.Disk, Seconds: int64(f.In.Seconds()), Held: f.Held})
	}
	le.evictions.Store(&all)
}

// checkRowLoss rejects a command that would evict the last readable copies of any rows.
// It returns the state after the command.
func (le *leader) checkRowLoss(cmd catalog.Command, hint string) (after *catalog.State, err error) {
	view, after, r := le.n.engine.Catalog.DryRun(cmd)
	if r.Err != nil {
		return view, nil // proposing it returns the error
	}
	now := repair.CountUnrecoverable(view)
	then := repair.CountUnrecoverable(after)
	if then <= now {
		return after, nil
	}
	return after, fault.Errorf(fault.Conflict, "%d stripes would lose more shards than can be rebuilt: their rows would be lost for good", then-now).
		WithHint("bring it back, or wait until repairs have ended (tarn status); to lose these rows: %s --force", hint)
}
