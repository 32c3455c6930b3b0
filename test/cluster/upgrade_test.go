package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
)

// oldBuild is the commit whose clusters can be upgraded to this build node by
// node. It is the last one before packages and names were rearranged, which
// must not change files or messages between nodes. Choose a newer commit when
// this build no longer speaks the protocols of this one.
const oldBuild = "0e94d715253a1697a04414d1f1e8bcf7ece22788"

// TestUpgrade replaces the binary of one node after the other, while rows are
// appended and read. Halfway one node goes back to the old build.
func TestUpgrade(t *testing.T) {
	long(t)
	old := binaryOf(t, oldBuild)
	c := &cluster{t: t, disks: 2, merge: smallMerges, bin: old}
	c.form(3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(100)
	c.wantParity("log")

	c.runAs(c.nodes[0], bin)
	w.more(20)
	c.runAs(c.nodes[1], bin)
	w.more(20)
	c.runAs(c.nodes[1], old)
	w.more(20)
	c.runAs(c.nodes[1], bin)
	w.more(20)
	c.runAs(c.nodes[2], bin)
	w.more(20)

	w.check()
	for _, n := range c.nodes {
		c.verify(n, "log")
	}
	for _, n := range c.nodes {
		n.stop()
		n.fsck()
	}
}

// runAs restarts a node with another binary, waits until the cluster is
// healthy, and writes and reads through each pair of builds.
func (c *cluster) runAs(n *node, binary string) {
	c.t.Helper()
	before := c.nodeInfo(n.name).Version
	n.stop()
	n.bin = binary
	c.restart(n)
	c.untilVoting()
	c.untilHealthy()
	if now := c.nodeInfo(n.name).Version; now == before {
		c.t.Fatalf("%s runs version %s as before; want another build", n.name, now)
	}

	w := newWorkload(c, fmt.Sprintf("step%d", len(c.tables())))
	for _, n := range c.nodes {
		if err := w.append(c.dialAt(n.addr), patience); err != nil {
			c.t.Errorf("%s: %v", n.name, err)
		}
	}
	w.check()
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
	for _, n := range c.nodes {
		cl := c.dialAt(n.addr)
		var last wire.Health
		c.t.Cleanup(func() { c.t.Logf("%s said last: %+v", n.name, last) })
		c.until("health", func(ctx context.Context) bool {
			s, err := cl.Status(ctx)
			last = s.Health
			return err == nil && s.Ready && len(last.Problems) == 0 && last.Quarantined == 0
		})
	}
}

// fsck reads all files of a stopped node. It may have files that the catalog does not know: of a
// commit that was under way, or of a stripe that was moved and dropped just before the stop.
func (n *node) fsck() {
	n.t.Helper()
	out, _ := exec.Command(n.bin, "fsck", "--dir", n.dir, "--output", "json").Output() // status 1 is for problems
	var report offline.FsckReport
	if err := json.Unmarshal(out, &report); err != nil || !report.Catalog.Intact || len(report.Disks) != len(n.disks) || report.Disks[0].Shards == 0 {
		n.t.Errorf("%s: tarn fsck: %v\n%s", n.name, err, out)
	}
	for _, p := range report.Problems {
		if p.Kind != recovery.Unknown {
			n.t.Errorf("%s: tarn fsck: %+v", n.name, p)
		}
	}
}

// binaryOf builds the binary of a commit, once for each clone. It skips the
// test if the clone does not have the commit.
func binaryOf(t *testing.T, commit string) string {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	if err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skipf("no upgrade from commit %.7s, because this clone does not have it; try: git fetch --unshallow", commit)
	}
	binary := filepath.Join(root, ".cache", "builds", commit, "tarn")
	if _, err := os.Stat(binary); err == nil {
		return binary
	}

	source := t.TempDir()
	build := fmt.Sprintf(`set -eo pipefail
		git -C "$ROOT" archive %[1]s | tar -x
		go build -buildvcs=false -ldflags '-X main.version=%.7[1]s' -o "$BINARY.new" ./cmd/tarn
		mv "$BINARY.new" "$BINARY"`, commit)
	cmd := exec.Command("bash", "-c", build)
	cmd.Dir = source
	cmd.Env = append(os.Environ(), "ROOT="+root, "BINARY="+binary, "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building commit %.7s: %v\n%s", commit, err, out)
	}
	return binary
}
