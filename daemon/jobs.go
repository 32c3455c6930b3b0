package daemon

import (
	"context"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Intervals of background jobs.
const (
	epochInterval     = time.Second
	removedInterval   = 2 * time.Second
	retentionInterval = 10 * time.Minute
)

// startJobs starts the background jobs of a node that is ready. The engine starts its own jobs. ctx is the node's
// own, so a job must replace its principal before it runs a user's SQL.
func (n *Node) startJobs(ctx context.Context) {
	n.engine.Jobs.Start(ctx,
		n.removedDisksJob(),
		n.disks.checkJob(),
		n.clockJob(),
		n.readCountsJob(),
		n.archiver.Job(),
		n.leader.EvictionJob(),
		n.retentionJob(),
		n.topicCleanupJob(),
		n.lifecycleJob(),
		n.backups.ScheduleJob(),
	)
	n.engine.Jobs.Start(ctx, n.services.ownJobs()...)
	n.engine.Jobs.Start(ctx, n.services.userJobs()...)
}

// startClusterJobs starts the jobs that a cluster node needs while it is still starting.
func (n *Node) startClusterJobs(ctx context.Context) {
	n.engine.Jobs.Start(ctx, n.network.maintainJob(), n.network.discoveryJob(), n.network.links.Job())

	member, evicted := context.WithCancel(ctx)
	epoch := job.Job{
		Name:    "epoch-check",
		Delay:   epochInterval,
		Every:   epochInterval,
		Release: evicted,
		Run: func(context.Context) error {
			if !n.checkEpoch() {
				evicted()
			}
			return nil
		},
	}
	n.engine.Jobs.Start(member, epoch, n.leader.MembershipJob())
}

// connectLeader gives the leader's jobs their dependencies, once the engine is open.
func (n *Node) connectLeader() {
	le := &n.leader
	le.Node = n.id.Node
	le.Engine = n.engine
	le.Logger = n.cfg.Logger
	le.Clock = n.clock
	le.Wall = n.cfg.Clock.Wall
	le.SlowLog = n.disks.slowLog.Load
	le.LogFill = n.logFill
	le.LogsFaster = n.disks.logsFaster
	if n.network != nil {
		le.Peers = n.network.peers
		le.Links = n.network.links
		le.Gossip = n.network.gossip
	}
}

// checkEpoch stops the node and returns false if the cluster has revoked this process's right to commit (closed its
// epoch). That happens if the node was evicted, or if a copy of it has started.
func (n *Node) checkEpoch() bool {
	own := n.ownEpoch()
	view := n.engine.Catalog.View()
	if own == 0 || view.Epochs.Of(n.id.Node) == own {
		return true
	}

	reason := "another process has started with the same identity: was the directory copied?"
	hint := "start it again: the shards on its disks will be used"
	switch node, ok := view.Topology.Node(n.id.Node); {
	case !ok:
		reason = "it was removed"
		hint = rejoinHint
	case node.LockedOut():
		reason = node.Reason
		hint = rejoinHint
	case node.State == topology.NodeLost:
		reason = node.Reason
	}

	n.fail(fault.Errorf(fault.Conflict, "the cluster has evicted this node: %s", reason).WithHint("%s", hint))
	return false
}

// removedDisksJob returns the job that deletes disks from node.json once they were removed from the cluster.
func (n *Node) removedDisksJob() job.Job {
	seen := map[string]bool{}
	return job.Job{Name: "removed-disks", Every: removedInterval, Run: func(context.Context) error {
		n.disks.forgetRemoved(n.engine.Catalog.View(), seen)
		return nil
	}}
}

// retentionJob deletes rows that are older than their table's storage policy allows. The first run comes early, so that
// a node that restarts often also deletes them.
func (n *Node) retentionJob() job.Job {
	return job.Job{
		Name:  "retention",
		Owner: job.Leader,
		Delay: time.Minute,
		Every: tuning.Period(retentionInterval),
		Run: func(ctx context.Context) error {
			if n.engine.CheckClock() != nil {
				return nil
			}
			return n.deleteOldRows(ctx)
		},
	}
}

// lifecycleJob applies the lifecycle rules of buckets. Their ages are in days, and a run reads the metadata of all
// matching objects.
func (n *Node) lifecycleJob() job.Job {
	return job.Job{
		Name:  "bucket-lifecycle",
		Owner: job.Leader,
		Delay: time.Minute,
		Every: tuning.Period(time.Hour),
		Run: func(ctx context.Context) error {
			if n.engine.CheckClock() != nil {
				return nil
			}
			return n.services.Buckets.Expire(ctx, n.clock.Now())
		},
	}
}

// readCountsJob loads the partition read counts from their file, and saves them periodically and when the node stops.
func (n *Node) readCountsJob() job.Job {
	if err := n.engine.Places.Reads.Load(n.keys.Keys, filepath.Join(n.cfg.Dir, readsFile)); err != nil {
		n.cfg.Logger.Warn("cannot load partition read counts; counting from 0", "error", err)
	}
	return job.Job{
		Name:  "read-counts",
		Delay: tuning.Period(retentionInterval),
		Every: tuning.Period(retentionInterval),
		Run:   func(context.Context) error { return n.saveReads() },
		Release: func() {
			if err := n.saveReads(); err != nil {
				n.cfg.Logger.Warn("cannot save partition read counts", "error", err)
			}
		},
	}
}

const readsFile = "reads.json"

func (n *Node) saveReads() error {
	return n.engine.Places.Reads.Save(n.keys.Keys, filepath.Join(n.cfg.Dir, readsFile))
}
