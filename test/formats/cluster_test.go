package formats

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// A golden cluster has what one node never writes: a Raft configuration with several voters, the logs, identities and
// certificates of nodes that have joined, their lists of peers, and stripes that span nodes.

const clusterNodes = 3

// addresses are those at which the other nodes remember a node.
type addresses struct {
	Listen string `json:"listen"`
	Gossip string `json:"gossip"`
}

// threeNodes returns a stopped cluster whose nodes have directories of the lake.
func (l *lake) threeNodes(t *testing.T, mergeTarget int64) *testnode.Cluster {
	c := &testnode.Cluster{
		T:      t,
		Config: daemon.Config{MergeTarget: mergeTarget, NoMerge: mergeTarget == 0},
		Disks:  2,
		Nodes:  make([]*testnode.Node, clusterNodes),
		Admin:  l.Admin,
	}
	for i := range clusterNodes {
		c.Dirs = append(c.Dirs, l.path(fmt.Sprint("node", i)))
	}
	return c
}

// runCluster writes a golden cluster to a new directory. One node joins before the data, and one gets a snapshot.
func (g *generator) runCluster(t *testing.T, dir string) {
	kit.NoError(t, os.Mkdir(dir, 0o755))
	testnode.VirtualAt(t, goldenDay, func(t *testing.T) {
		c := g.threeNodes(t, stripeBytes)
		c.Form(1)
		g.n, g.Admin = c.Nodes[0], c.Admin
		c.Join(1)
		g.n.Age()
		c.Join(2)
		c.Grow(clusterNodes)
		g.writeBasics()
		g.writeLedger()
		time.Sleep(time.Minute) // of virtual time, for the feed and the placement
		for _, n := range c.Nodes {
			g.want.Nodes = append(g.want.Nodes, addresses{n.Addr(), n.GossipAddr()})
		}
		g.want.Objects = describe(c.View(0))
		g.want.Time = time.Now().UTC().Add(time.Minute).Truncate(time.Minute)
	})
	g.pack(t, filepath.Join(dir, "nodes.tar.zst"))
	writeJSON(t, filepath.Join(dir, "nodes.json"), g.want)
}

// TestGoldenCluster starts the cluster of each release without one of its nodes, which returns later.
func TestGoldenCluster(t *testing.T) {
	for _, set := range kit.Must(filepath.Glob("testdata/*")) {
		t.Run(filepath.Base(set), func(t *testing.T) {
			var want expectation
			readJSON(t, filepath.Join(set, "cluster/nodes.json"), &want)
			l := unpack(t, filepath.Join(set, "cluster/nodes.tar.zst"))
			testnode.VirtualAt(t, want.Time, func(t *testing.T) { testCluster(t, l, want) })
		})
	}
}

func testCluster(t *testing.T, l *lake, want expectation) {
	c := l.threeNodes(t, 0)
	var configs []daemon.Config
	for i, at := range want.Nodes {
		report := kit.Must(offline.Fsck(t.Context(), nil, c.Dirs[i], nil))
		kit.WantEqual(t, "the problems of fsck", fmt.Sprint(report.Problems), "[]")
		kit.WantEqual(t, "the voters", len(report.Catalog.Voters), clusterNodes)

		cfg := c.ConfigOf(i)
		cfg.Listen = at.Listen
		cfg.Gossip = at.Gossip
		configs = append(configs, cfg)
	}

	const last = clusterNodes - 1
	c.StartAll(configs[:last])
	want.checkContent(c.Nodes[1], l.UserToken)

	c.StartWith(last, configs[last])
	c.View(last) // it has caught up
	want.checkObjects(c.Nodes[last], nil)
	want.checkContent(c.Nodes[last], l.UserToken)
	c.Nodes[last].Query("UPDATE ledger SET amount = 0 WHERE id = 3")
	c.Nodes[0].Want("SELECT amount FROM ledger WHERE id = 3", "0")
}
