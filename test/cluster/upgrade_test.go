package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// nextBuild has the linker flags for a binary of this commit that claims to be the next release,
// with one more protocol.
const nextBuild = "-X main.version=next -X github.com/tarnlake/tarn/daemon/catalog.simulateNext=yes"

// TestUpgrade replaces the binary of one node after the other, while rows are
// appended and read. Halfway one node goes back to the old build. The cluster
// changes its protocol only after the last node.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	next := filepath.Join(t.TempDir(), "tarn")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags", nextBuild, "-o", next, "./cmd/tarn")
	build.Dir = kit.Path()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building tarn: %v\n%s", err, out)
	}

	c := &cluster{t: t, disks: 2, merge: smallMerges}
	c.form(3)
	w := newWorkload(c, "log")
	w.fillStripe()
	w.run(3, 2)
	w.more(100)

	c.runAs(c.Nodes[0], next)
	w.more(20)
	c.runAs(c.Nodes[1], next)
	w.more(20)
	c.runAs(c.Nodes[1], testproc.Tarn)
	w.more(20)
	c.runAs(c.Nodes[1], next)
	w.more(20)
	if c.usesProtocol(t.Context(), catalog.NewestProtocol+1) {
		t.Error("the cluster has changed its protocol before the last node was upgraded")
	}
	c.runAs(c.Nodes[2], next)
	c.until("the next protocol", func(ctx context.Context) bool {
		return c.usesProtocol(ctx, catalog.NewestProtocol+1)
	})
	w.more(20)

	w.check()
	for _, n := range c.Nodes {
		c.verify(n, "log")
	}
	for _, n := range c.Nodes {
		n.Stop()
		fsck(n)
	}
}

// runAs restarts a node with another binary, waits until the cluster is
// healthy, and writes and reads through each pair of builds.
func (c *cluster) runAs(n *testproc.Node, binary string) {
	c.t.Helper()
	before := c.nodeInfo(n.Name).Version
	n.Stop()
	n.Program = binary
	testproc.Restart(n)
	c.AwaitVoters()
	c.untilHealthy()
	if now := c.nodeInfo(n.Name).Version; now == before {
		c.t.Fatalf("%s runs version %s as before; want another build", n.Name, now)
	}

	w := newWorkload(c, fmt.Sprintf("step%d", len(c.tables())))
	for _, n := range c.Nodes {
		if err := w.append(c.dialAt(n.Addr), patience); err != nil {
			c.t.Errorf("%s: %v", n.Name, err)
		}
	}
	w.check()
}

func (c *cluster) usesProtocol(ctx context.Context, p catalog.Protocol) bool {
	s, err := c.dial().Status(ctx)
	return err == nil && s.Protocol == int(p)
}

func (c *cluster) tables() []wire.TableInfo {
	c.t.Helper()
	all, err := c.dial().Tables(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return all
}

// untilHealthy waits until every node is up and says that there is no problem.
func (c *cluster) untilHealthy() {
	c.t.Helper()
	c.untilWhole()
	for _, n := range c.Nodes {
		cl := c.dialAt(n.Addr)
		var last wire.Health
		c.t.Cleanup(func() { c.t.Logf("%s said last: %+v", n.Name, last) })
		c.until("health", func(ctx context.Context) bool {
			s, err := cl.Status(ctx)
			last = s.Health
			return err == nil && s.Ready && len(last.Problems) == 0 && last.Quarantined == 0
		})
	}
}

// fsck reads all files of a stopped node. It may have files that the catalog does not know: of a
// commit that was under way, or of a stripe that was moved and dropped just before the stop.
func fsck(n *testproc.Node) {
	n.T.Helper()
	out, _ := exec.Command(n.Program, "fsck", "--dir", n.Dir, "--output", "json").Output() // status 1 is for problems
	var report offline.FsckReport
	err := json.Unmarshal(out, &report)
	if err != nil || !report.Catalog.Intact || len(report.Disks) != len(n.Disks) || report.Disks[0].Shards == 0 {
		n.T.Errorf("%s: tarn fsck: %v\n%s", n.Name, err, out)
	}
	for _, p := range report.Problems {
		if p.Kind != recovery.Unknown {
			n.T.Errorf("%s: tarn fsck: %+v", n.Name, p)
		}
	}
}
