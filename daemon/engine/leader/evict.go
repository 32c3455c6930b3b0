package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/job"
)

// EvictInterval is the time between two checks for disks that stay down.
const EvictInterval = 5 * time.Second

// EvictionJob returns the job that evicts disks that stay down.
func (le *Leader) EvictionJob() job.Job {
	var detector *liveness.DiskDetector
	var since time.Time
	return job.Job{
		Name:  "disk-eviction",
		Owner: job.Leader,
		Delay: EvictInterval,
		Every: EvictInterval,
		Run: func(ctx context.Context) error {
			if detector == nil {
				detector = liveness.NewDiskDetector(liveness.DiskConfig{})
				since = time.Now()
			}
			le.EvictDisks(ctx, detector, time.Since(since))
			return nil
		},
		Release: func() {
			detector = nil
			le.evictions.Store(nil)
		},
	}
}

// EvictDisks checks once for disks that have stayed down too long, and marks at most one as lost, so that its shards
// are rebuilt elsewhere. now is the time since this node became the leader.
func (le *Leader) EvictDisks(ctx context.Context, detector *liveness.DiskDetector, now time.Duration) {
	view := le.Engine.Catalog.View()
	lost, pending := detector.Round(now, diskSigns(view, le.Engine.Catalog.Now()), le.whyKept)
	le.storeEvictions(pending)
	if lost == "" {
		return
	}
	le.Logger.Warn("a disk is evicted; its shards are rebuilt on other disks", "disk", lost,
		"reason", topology.StayedDown)
	if err := le.Engine.Must(ctx, evictCommand(lost)); err != nil {
		le.Logger.Warn("evicting a disk", "disk", lost, "error", err)
	}
	le.Engine.WakeRepair()
}

func evictCommand(disk string) catalog.Command {
	return catalog.Command{Change: &catalog.SetDiskState{
		Disk:   disk,
		State:  topology.DiskLost,
		Reason: topology.StayedDown,
	}}
}

// diskSigns returns each disk's state as input for the disk failure detector. Disks of a node that is unreachable or in
// maintenance, and disks that are being replaced, do not count as down.
func diskSigns(view *catalog.State, now time.Time) (all []liveness.DiskSign) {
	for _, d := range view.Topology.Disks() {
		n, ok := view.Topology.Node(d.Node)
		nodeWorks := ok && n.State == topology.NodeUp && !n.InMaintenance(now)
		all = append(all, liveness.DiskSign{
			Disk:  d.ID,
			Epoch: view.Epochs.Of(d.Node),
			Down:  d.State == topology.DiskDown && d.ReplacedBy == "" && nodeWorks,
		})
	}
	return all
}

// whyKept returns why a disk that is down must not be evicted, or "": rows would be lost, it may be needed to read rows
// while other disks are unreachable, one node would store all new rows, or no other disk has space for its shards.
func (le *Leader) whyKept(disk string) string {
	after, err := le.CheckRowLoss(evictCommand(disk), "")
	if err != nil {
		return fault.FromError(err).Message
	}
	if err := shards.CheckSecondNode(le.Engine.Catalog.View(), after); err != nil {
		return fault.FromError(err).Message
	}
	if away := repair.CountUnreadable(after); away > 0 {
		return fmt.Sprintf("other disks are unreachable, and it may be needed to read %d stripes", away)
	}

	slots, kept, err := repair.CountUnplaceable(after, disk, le.Engine.Shards.Fill)
	switch {
	case err != nil:
		return err.Error()
	case kept > 0 && kept == slots:
		return "no other disk has space for its shards"
	}
	return ""
}

// storeEvictions saves the pending disk evictions for this node's health report.
func (le *Leader) storeEvictions(pending []liveness.PendingLoss) {
	all := make([]health.PendingEviction, 0, len(pending))
	for _, f := range pending {
		all = append(all, health.PendingEviction{Disk: f.Disk, Seconds: int64(f.In.Seconds()), Held: f.Held})
	}
	le.evictions.Store(&all)
}

// CheckRowLoss rejects a command that would evict the last readable copies of any rows.
// It returns the state after the command.
func (le *Leader) CheckRowLoss(cmd catalog.Command, hint string) (after *catalog.State, err error) {
	view, after, r := le.Engine.Catalog.DryRun(cmd)
	if r.Err != nil {
		return view, nil // proposing it returns the error
	}
	now := repair.CountUnrecoverable(view)
	then := repair.CountUnrecoverable(after)
	if then <= now {
		return after, nil
	}
	return after, fault.Errorf(fault.Conflict,
		"%d stripes would lose more shards than can be rebuilt: their rows would be lost for good", then-now).
		WithHint("bring the disk or node back online, or wait for the repair to finish (tarn status); "+
			"to lose these rows: %s --force", hint)
}
