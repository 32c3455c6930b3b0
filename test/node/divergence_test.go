package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// stopAndDiverge stops a node, gives it a schema that no other node has, and returns its configuration.
func stopAndDiverge(c *testnode.Cluster, i int) daemon.Config {
	kit.NoError(c.T, c.Nodes[i].Engine.Catalog.EraseBefore(0)) // takes a snapshot if there is none
	cfg := c.SameAddresses(i)
	c.Stop(i)
	time.Sleep(time.Second) // snapshots are named by their time
	testnode.Diverge(c.T, c.Dirs[i], &catalog.CreateSchema{Name: "ghost"})
	return cfg
}

// wantReplicaProblem checks the status and the alerts of a node. An empty code means equal catalogs.
func wantReplicaProblem(t *testing.T, n *testnode.Node, code, advice string) {
	t.Helper()
	alerts := firingAlerts(t, n)
	for other, alert := range map[string]string{
		health.ReplicaDiverged:   "TarnReplicaDiverged:critical",
		health.ReplicasDiffer:    "TarnReplicasDiffer:critical",
		health.ReplicaUncompared: "TarnReplicaUncompared:warning",
	} {
		kit.WantEqual(t, "the problem "+other, len(problemTexts(n, other)) == 1, other == code)
		kit.WantEqual(t, "the alert "+alert, strings.Contains(alerts, alert), other == code)
	}
	for _, p := range n.Health(t.Context()).Problems {
		if p.Code == code && !strings.HasSuffix(p.Next, advice) {
			t.Errorf("the status advises %q; want %q", p.Next, advice)
		}
	}
}

// rebuildReplica follows the advice of the status for a stopped node.
func rebuildReplica(t *testing.T, c *testnode.Cluster, i int, cfg daemon.Config) {
	kit.Must(offline.Rejoin(t.Context(), nil, c.Dirs[i], false, yes))
	c.StartWith(i, cfg)
	time.Sleep(25 * time.Second) // two comparisons
	for _, n := range c.Nodes {
		n.Want("SELECT count(*) FROM t", "200")
	}
	wantReplicaProblem(t, c.Nodes[0], "", "")
}

func rejoinAdvice(i int) string {
	return fmt.Sprintf("run on the machine of node node%d: tarn recover --rejoin --dir DIR, and start it again", i)
}

func TestDivergedReplicaStopsAndIsRebuilt(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.Nodes[0].WatchMetrics()
		cfg := stopAndDiverge(c, 2)
		diverged := testnode.New(t, cfg) // without a client, because it may stop at once
		kit.NoError(t, diverged.TryStart())
		defer time.AfterFunc(time.Minute, func() { diverged.Close() }).Stop()
		err := diverged.Wait()
		if !fault.IsCode(err, fault.Corrupt) {
			t.Fatalf("the node stops with %v; want CORRUPT within a minute", err)
		}

		err = testnode.New(t, cfg).TryStart()
		isRefused := strings.Contains(fmt.Sprint(err), "has diverged")
		if !isRefused || !strings.Contains(fault.FromError(err).Hint, "--rejoin") {
			t.Fatalf("the next start returns %v; want that the catalog has diverged, and must rejoin", err)
		}
		kit.NoError(t, c.AppendNumbers(0, 100, 100))
		time.Sleep(15 * time.Second) // until the node is down
		wantReplicaProblem(t, c.Nodes[0], health.ReplicaDiverged, rejoinAdvice(2))
		kit.WantEqual(t, "the next command", c.Nodes[0].Health(t.Context()).Next, rejoinAdvice(2))

		rebuildReplica(t, c, 2, cfg)
	})
}

// TestDivergenceOfTwoNodesIsOnlyAnAlarm has a single voter, which cannot outvote the other node.
func TestDivergenceOfTwoNodesIsOnlyAnAlarm(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 2)
		c.Nodes[0].WatchMetrics()
		cfg := stopAndDiverge(c, 1)
		c.StartWith(1, cfg)
		time.Sleep(30 * time.Second)
		wantReplicaProblem(t, c.Nodes[0], health.ReplicasDiffer, "stop node node1, "+rejoinAdvice(1))
		kit.NoError(t, c.AppendNumbers(1, 100, 100))

		c.Stop(1)
		rebuildReplica(t, c, 1, cfg)
	})
}
