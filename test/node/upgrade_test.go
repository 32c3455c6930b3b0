package node_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

var (
	olderBuild = protocols.ProtocolRange{Oldest: 1, Newest: 1}
	newerBuild = protocols.ProtocolRange{Oldest: 1, Newest: 2}
)

// newOlderCluster returns a cluster of the older build, with 100 rows.
func newOlderCluster(t *testing.T, n int) *testnode.Cluster {
	c := &testnode.Cluster{T: t, Config: daemon.Config{Protocols: olderBuild}}
	c.Form(n)
	c.CreateNumbers(0)
	kit.NoError(t, c.AppendNumbers(0, 0, 100))
	return c
}

// restartAs restarts a node with another range of protocols.
func restartAs(c *testnode.Cluster, i int, protocols protocols.ProtocolRange) {
	c.T.Helper()
	cfg := configAs(c, i, protocols)
	c.Stop(i)
	c.StartWith(i, cfg)
}

// configAs returns the configuration for a restart of a node with another range of protocols
// and the same addresses.
func configAs(c *testnode.Cluster, i int, protocols protocols.ProtocolRange) daemon.Config {
	cfg := c.SameAddresses(i)
	cfg.Protocols = protocols
	return cfg
}

// finalize finalizes the upgrade through a node.
func finalize(c *testnode.Cluster, i int) (wire.Finalized, error) {
	return rpc.Call(c.T.Context(), c.Dial(i), wire.ActionFinalize, wire.None{})
}

// TestUpgradeOneByOne upgrades three nodes between appends, rolls them back, and upgrades them again. Only after the
// finalization does the cluster use the newer protocol, and reject older builds with the reason.
func TestUpgradeOneByOne(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Protocols: olderBuild}}
		c.Form(3)
		c.CreateNumbers(0)
		rows := int64(0)
		for _, build := range []protocols.ProtocolRange{newerBuild, olderBuild, newerBuild} {
			for i := range 3 {
				restartAs(c, i, build)
				c.Leader()
				kit.NoError(t, c.AppendNumbers(i, rows, 10))
				rows += 10
				if i == 2 {
					break
				}
				if _, err := finalize(c, i); !fault.IsCode(err, fault.Conflict) {
					t.Fatalf("finalizing with mixed builds: %v; want a conflict", err)
				}
			}
		}

		status := kit.Must(c.Dial(2).Status(t.Context()))
		if status.Protocol != 1 || !reflect.DeepEqual(status.Upgrade, &wire.Upgrade{Protocol: 2}) {
			t.Errorf("protocol %d with the upgrade %+v; want 1, ready for 2", status.Protocol, status.Upgrade)
		}
		kit.WantEqual(t, "the finalization", kit.Must(finalize(c, 2)), wire.Finalized{From: 1, To: 2})
		kit.WantEqual(t, "its repetition", kit.Must(finalize(c, 0)), wire.Finalized{From: 2, To: 2})

		back := configAs(c, 2, olderBuild)
		c.Stop(2)
		if err := testnode.New(t, back).TryStart(); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("an older build starts: %v; want that it is too old", err)
		}
		joiner := c.ConfigOf(3)
		joiner.Join = daemon.Join{Address: c.Running().Addr(), Token: c.JoinToken()}
		joiner.Protocols = olderBuild
		if err := testnode.New(t, joiner).TryStart(); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("an older build joins: %v; want that it is too old", err)
		}
		back.Protocols = newerBuild
		c.StartWith(2, back)
		if got, _ := sumsOn(c, 2); got != rows {
			t.Errorf("%d rows; want %d", got, rows)
		}
	})
}

// wantUnsupported checks a refusal and its advice.
func wantUnsupported(t *testing.T, what string, err error, advice string) {
	t.Helper()
	if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(fault.FromError(err).Hint, advice) {
		t.Errorf("%s: %v; want a refusal with the advice %q", what, err, advice)
	}
}

// TestNodeThatMissesTheFinalization keeps a node with the older build down. It blocks the finalization until it is
// evicted, and returns only with the newer build.
func TestNodeThatMissesTheFinalization(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newOlderCluster(t, 4)
		for i := range 3 {
			restartAs(c, i, newerBuild)
		}
		absent := configAs(c, 3, olderBuild)
		c.Stop(3)
		if _, err := finalize(c, 0); !fault.IsCode(err, fault.Conflict) {
			t.Fatalf("finalizing without a node: %v; want a conflict", err)
		}

		id := c.View(0).Topology.NameOwner("node3").ID
		c.Until("the node is down", func() bool {
			n, _ := c.View(0).Topology.Node(id)
			return n.State == topology.NodeDown
		})
		c.Nodes[0].Commit(&catalog.SetNodeState{Node: id, State: topology.NodeLost}) // as after 15 minutes
		kit.WantEqual(t, "the finalization", kit.Must(finalize(c, 0)), wire.Finalized{From: 1, To: 2})
		wantUnsupported(t, "the older build", testnode.New(t, absent).TryStart(), "upgrade tarn")

		absent.Protocols = newerBuild
		c.StartWith(3, absent)
		c.Nodes[3].Want("SELECT count(*) FROM t", "100")
	})
}

// TestSkippedRelease starts a build that no longer supports the cluster's protocol, and then the previous one again.
func TestSkippedRelease(t *testing.T) {
	for name, before := range map[string]protocols.ProtocolRange{"skipped": olderBuild, "not finalized": newerBuild} {
		t.Run(name, func(t *testing.T) {
			testnode.Virtual(t, func(t *testing.T) {
				c := newOlderCluster(t, 3)
				for i := range 3 {
					restartAs(c, i, before)
				}
				cfg := configAs(c, 2, protocols.ProtocolRange{Oldest: 2, Newest: 3})
				c.Stop(2)
				wantUnsupported(t, "the start", testnode.New(t, cfg).TryStart(), "tarn cluster finalize")

				cfg.Protocols = before
				c.StartWith(2, cfg)
				c.Nodes[2].Want("SELECT count(*) FROM t", "100")
			})
		})
	}
}

// TestOfflineToolsRefuseAFinalizedCatalog has no protocol marker, as on a node that has stopped before it applied the
// finalization. The catalog has nothing else that is new to this build.
func TestOfflineToolsRefuseAFinalizedCatalog(t *testing.T) {
	n := testnode.StartWithDisks(t, 1)
	n.Stop()
	n.Config.Protocols = protocols.ProtocolRange{Oldest: 1, Newest: protocols.NewestProtocol + 1}
	n.Start()
	testnode.Call(t, n.Client, wire.ActionFinalize, wire.None{})
	n.Stop()
	dir := n.Config.Dir
	for _, marker := range kit.Must(filepath.Glob(nodedir.RaftDir(dir) + "/protocol-*")) {
		kit.NoError(t, os.Remove(marker))
	}

	_, err := offline.Fsck(t.Context(), nil, dir, nil)
	wantUnsupported(t, "fsck", err, "upgrade tarn")
	_, err = offline.RecoverFromDisks(t.Context(), nil, t.TempDir(), n.Config.Disks, yes)
	wantUnsupported(t, "a recovery from the disks", err, "upgrade tarn")
	_, err = offline.Recover(t.Context(), nil, dir, yes)
	wantUnsupported(t, "a recovery", err, "upgrade tarn")
}
