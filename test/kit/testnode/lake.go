package testnode

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// NewManual is New for a test that inspects files. The node writes no routine checkpoints, and merges only if cfg has
// a MergeTarget.
func NewManual(t testing.TB, cfg daemon.Config) *Node {
	cfg.NoMerge = cfg.MergeTarget == 0
	cfg.CheckpointEvery = time.Hour
	cfg.ReadCache = 8 << 20
	return New(t, cfg)
}

// StartWithDisks starts a node of NewManual with a number of disks.
func StartWithDisks(t testing.TB, disks int) *Node {
	n := NewManual(t, daemon.Config{})
	n.AddDisks(disks)
	n.Start()
	return n
}

// StartWithoutPacks starts a node of NewManual whose disk is warm, so that each shard is a file.
func StartWithoutPacks(t testing.TB) *Node {
	n := NewManual(t, daemon.Config{})
	n.AddDisks(1)
	n.Config.Disks[0].Tier = "warm"
	n.Start()
	return n
}

// StartMerging starts a node with this target size for merged segments, in bytes; a
// fresh segment of ten rows has about 1.5 KB.
func StartMerging(t *testing.T, disks int, target int64) *Node {
	t.Helper()
	n := NewManual(t, daemon.Config{MergeTarget: target})
	n.AddDisks(disks)
	n.Start()
	return n
}

// StartRecording returns a single node with a result cache. retention is Config.SystemRetention.
func StartRecording(t testing.TB, retention time.Duration) *Node {
	return Start(t, daemon.Config{ResultCache: 1 << 20, SystemRetention: retention})
}

// Commit applies a catalog command.
func (n *Node) Commit(change catalog.Change) {
	n.T.Helper()
	if err := n.Engine.Must(auth.AsNode(n.T.Context()), catalog.Command{Change: change}); err != nil {
		n.T.Fatal(err)
	}
}

// SegmentFiles returns the names of the shards on the disks of a running node.
func (n *Node) SegmentFiles() map[string]bool {
	names := map[string]bool{}
	for _, disk := range n.Engine.Shards.LocalDisks() {
		for _, name := range testshard.Names(n.T, disk) {
			names[name] = true
		}
	}
	return names
}

// Disk returns the status of the disk at a path.
func (n *Node) Disk(path string) wire.Disk {
	n.T.Helper()
	all, err := rpc.Call(n.T.Context(), n.Client, wire.ActionDisks, wire.None{})
	if err != nil {
		n.T.Fatal(err)
	}
	for _, d := range all.Disks {
		if d.Path == path {
			return d
		}
	}
	n.T.Fatalf("no disk in %s: %+v", path, all.Disks)
	return wire.Disk{}
}

// IsRepaired reports whether no shard is missing or waits for a move.
func IsRepaired(view *catalog.State) bool {
	missing := 0
	view.Topology.Incomplete(func(topology.Location) bool { missing++; return false })
	return missing == 0
}

// SegmentProblems verifies the segments of the table t.
func (n *Node) SegmentProblems() []wire.SegmentProblem {
	n.T.Helper()
	report, err := n.Client.VerifySegments(n.T.Context(), wire.VerifySegments{Table: "t"})
	if err != nil {
		n.T.Fatal(err)
	}
	return report.Problems
}

// CleanTopics applies the retention and compaction of topics, as of a time from now.
func (n *Node) CleanTopics(after time.Duration) {
	n.T.Helper()
	if err := n.Services.Topics.Clean(auth.AsNode(n.T.Context()), time.Now().Add(after)); err != nil {
		n.T.Fatal(err)
	}
}

// Merger returns a merger that is not started.
func (n *Node) Merger() *merge.Merger {
	cfg := n.Engine.MergeConfig(n.Engine.Ingester())
	cfg.Target = 4 << 10
	return merge.New(cfg)
}

// Table returns the newest version of t.
func (n *Node) Table() *catalog.Snapshot {
	n.T.Helper()
	table, err := n.Engine.Catalog.View().Table("t")
	if err != nil {
		n.T.Fatal(err)
	}
	return table
}

// Week is a retention that no test outlasts.
const Week = 7 * 24 * time.Hour

// VersionOf returns the newest version of a table.
func (n *Node) VersionOf(name string) int64 {
	n.T.Helper()
	table, err := n.Engine.Catalog.View().Table(name)
	if err != nil {
		n.T.Fatal(err)
	}
	return int64(table.Version)
}
