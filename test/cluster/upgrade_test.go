package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestUpgrade upgrades a cluster of the last release under load, rolls it back, upgrades it again and finalizes.
func TestUpgrade(t *testing.T) {
	old := lastRelease.build(t)
	c := &cluster{t: t, disks: 2, merge: smallMerges, program: old}
	c.form(3)
	vault := filepath.Join(c.dir, "vault")
	kit.NoError(t, os.Mkdir(vault, 0o755))
	w := newWorkload(c, "log")
	w.fillStripe()
	w.run(3, 2)
	daily := newDailyWork(c)
	daily.runOnAll()
	roll := func(program string, nodes ...*testproc.Node) {
		for _, n := range nodes {
			c.runAs(n, program)
			daily.runOnAll()
			w.more(kit.Size(10, 50))
		}
	}

	roll(testproc.Tarn, c.Nodes[:2]...)
	wantOutput(t, c.Tarn("status"), "cannot be finalized yet: node n2 runs")
	wantOutput(t, c.Try("cluster", "finalize").Stderr, "cannot be finalized: node n2 runs")
	wantNewFeatureRefused(c.Nodes[0])
	roll(testproc.Tarn, c.Nodes[2])
	wantOutput(t, c.Tarn("status"), "can be undone until you run: tarn cluster finalize")
	wantNewFeatureRefused(c.Nodes[2])
	onTrial := newWorkload(c, "on_trial")
	onTrial.fillStripe()
	c.Tarn("backup", "create", vault, "--new")

	roll(old, c.Nodes...)
	c.verify(c.Nodes[0], onTrial.table)
	c.Tarn("backup", "restore", vault, "--table", onTrial.table, "--as", "restored")
	onTrial.table = "restored"
	onTrial.check()

	roll(testproc.Tarn, c.Nodes...)
	wantOutput(t, c.Tarn("cluster", "finalize"), "finalized: the cluster now uses protocol")
	wantOutput(t, c.Tarn("audit", "list"), "cluster finalize")
	kit.WantEqual(t, "the error of the new feature", useNewFeature(c.Nodes[1]).Stderr, "")
	finalized := newWorkload(c, "finalized")
	finalized.fillStripe()
	daily.runOnAll()
	roll(testproc.Tarn, c.Nodes[0])
	c.Nodes[0].WantQuery("SELECT v FROM measured", "2.5")
	c.Tarn("backup", "create", vault)

	w.check()
	finalized.check()
	for _, n := range c.Nodes {
		c.verify(n, w.table)
	}
	for _, n := range c.Nodes {
		n.Stop()
		wantRefusedBy(old, n)
		fsck(n)
	}
	wantBackupRefused(t, vault, old)
}

// TestUpgradeOfASingleNode does the same without a cluster. Each process is killed, so the next one replays its log.
func TestUpgradeOfASingleNode(t *testing.T) {
	old := lastRelease.build(t)
	n := startAs(t, old)
	n.Query("CREATE TABLE steps (n BIGINT)")
	steps := 0
	runAs := func(program string) {
		n.Program = program
		n.Restart()
		steps++
		n.Query(fmt.Sprintf("INSERT INTO steps VALUES (%d)", steps))
		n.Query("CREATE OR REPLACE TABLE steps AS SELECT * FROM steps")
		n.WantQuery("SELECT sum(n) FROM steps", fmt.Sprint(steps*(steps+1)/2))
	}

	runAs(testproc.Tarn)
	wantNewFeatureRefused(n)
	runAs(old)
	runAs(testproc.Tarn)
	wantOutput(t, n.Tarn("status"), "can be undone until you run: tarn cluster finalize")
	n.Tarn("cluster", "finalize")
	kit.WantEqual(t, "the error of the new feature", useNewFeature(n).Stderr, "")
	n.Kill()
	wantRefusedBy(old, n)
	runAs(testproc.Tarn)
	n.WantQuery("SELECT v FROM measured", "2.5")

	n.Stop()
	lost := filepath.Join(t.TempDir(), "lost")
	disk := kit.Must(filepath.Glob(filepath.Join(n.Dir, "*", "*", "disk.json")))[0]
	wantRefused(t, exec.Command(old, "recover", "--from-disks", "--dir", lost, "--disk", filepath.Dir(disk)))
}

// TestUpgradeBesideAJournal rolls a node back while it has a journal, which must not affect a later recovery.
func TestUpgradeBesideAJournal(t *testing.T) {
	old := lastRelease.build(t)
	n := testproc.NewNode(t)
	n.Program = old
	n.Disks = []string{n.Dir + "-disk"}
	mountDisks(n, "1g")
	defer func() { kit.NoError(t, syscall.Unmount(n.Disks[0], syscall.MNT_DETACH)) }()
	n.Start()
	n.Query("CREATE TABLE steps (n BIGINT)")
	runAs := func(program string) {
		n.Program = program
		n.Restart()
		n.Query("INSERT INTO steps VALUES (1)")
	}
	loseDir := func() {
		n.Dir = filepath.Join(t.TempDir(), "lake")
		cmd := exec.Command(testproc.Tarn, "recover", "--from-disks", "--yes", "--dir", n.Dir, "--disk", n.Disks[0])
		cmd.Env = n.ServerCommand().Env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}

	runAs(testproc.Tarn)
	runAs(old)
	n.Stop()
	if len(kit.Must(filepath.Glob(filepath.Join(n.Disks[0], "catalog", "*.journal")))) == 0 {
		t.Fatal("the disk has no journal")
	}
	fsck(n)
	loseDir()

	runAs(old)
	runAs(testproc.Tarn)
	n.Kill()
	loseDir()
	n.Restart()
	n.WantQuery("SELECT count(*) FROM steps", "4")
}

// startAs starts a single node with a build.
func startAs(t *testing.T, program string, flags ...string) *testproc.Node {
	t.Helper()
	n := testproc.NewNode(t, flags...)
	n.Program = program
	n.Start()
	return n
}

// wantBackupRefused checks that a finalized cluster's backup needs both this build and its finalization.
func wantBackupRefused(t *testing.T, vault, old string) {
	t.Helper()
	n := startAs(t, old, "--vault-roots", filepath.Dir(vault))
	restore := []string{"backup", "restore", vault, "--table", "finalized"}
	wantOutput(t, n.Try(restore...).Stderr, "needs a newer Tarn")
	n.Program = testproc.Tarn
	n.Restart()
	wantOutput(t, n.Try(restore...).Stderr, "tarn cluster finalize")
	n.Tarn("cluster", "finalize")
	n.Tarn(restore...)
}

// wantRefusedBy checks that an older build refuses a stopped node's files with the reason, and leaves them unchanged.
func wantRefusedBy(old string, n *testproc.Node) {
	n.T.Helper()
	before := filesOf(n)
	config := n.Config
	config.Program = old
	wantRefused(n.T, config.ServerCommand("--listen", n.Addr))
	for _, args := range [][]string{{"fsck"}, {"recover"}, {"recover", "--rejoin"}, {"recover", "--from-disks"}} {
		wantRefused(n.T, exec.Command(old, append(args, "--dir", n.Dir)...))
	}
	wantSameFiles(n, before)
}

func wantSameFiles(n *testproc.Node, before map[string][]byte) {
	n.T.Helper()
	after := filesOf(n)
	kit.WantEqual(n.T, "the number of files", len(after), len(before))
	for path, content := range before {
		if !bytes.Equal(after[path], content) {
			n.T.Errorf("the refusal has changed %s", path)
		}
	}
}

func wantRefused(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	child := kit.Must(testproc.Spawn(cmd))
	defer child.Kill()
	if child.ExitCode() == 0 {
		t.Errorf("%s has succeeded", child)
	}
	wantOutput(t, child.Output(), "needs a newer Tarn: its cluster uses protocol")
}

func wantOutput(t testing.TB, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Fatalf("the output lacks %q:\n%s", want, got)
	}
}

// useNewFeature makes a decimal column a float, which the last release cannot do.
func useNewFeature(n *testproc.Node) testproc.Result {
	n.T.Helper()
	n.Query("CREATE OR REPLACE TABLE measured (v DECIMAL(10,2))")
	n.Query("INSERT INTO measured VALUES (2.5)")
	return n.Try("query", "ALTER TABLE measured ALTER v TYPE DOUBLE")
}

func wantNewFeatureRefused(n *testproc.Node) {
	n.T.Helper()
	wantOutput(n.T, useNewFeature(n).Stderr, "tarn cluster finalize")
}

// filesOf returns the content of a node's files, by path. It omits those that a running node removes meanwhile.
func filesOf(n *testproc.Node) map[string][]byte {
	files := map[string][]byte{}
	for _, dir := range append([]string{n.Dir}, n.Disks...) {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if content, err := os.ReadFile(path); err == nil {
				files[path] = content
			}
			return nil
		})
	}
	return files
}

// runAs restarts a node with a binary, waits until the cluster is
// healthy, and writes and reads through each pair of builds.
func (c *cluster) runAs(n *testproc.Node, binary string) {
	c.t.Helper()
	before := c.nodeInfo(n.Name).Version
	isOtherBuild := n.Program != binary
	n.Stop()
	n.Program = binary
	n.Flags = append(n.Flags, "--sqld", sqldBeside(binary))
	testproc.Restart(n)
	c.AwaitVoters()
	c.untilHealthy()
	if now := c.nodeInfo(n.Name).Version; (now != before) != isOtherBuild {
		c.t.Fatalf("%s runs version %s after %s; want that of %s", n.Name, now, before, binary)
	}

	w := newWorkload(c, fmt.Sprintf("step%d", len(c.tables())))
	for _, n := range c.Nodes {
		if err := w.append(c.dialAt(n.Addr), patience); err != nil {
			c.t.Errorf("%s: %v", n.Name, err)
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
	cmd := exec.Command(n.Program, "fsck", "--dir", n.Dir, "--output", "json")
	cmd.Env = n.ServerCommand().Env // with another tuning, a replay of the log would expire other versions

	out, _ := cmd.Output() // status 1 is for problems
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
