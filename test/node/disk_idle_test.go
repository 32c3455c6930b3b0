package node_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/capacity"
)

// coldWrites is a filesystem that logs each change and sync below a directory whose name ends with "-cold".
type coldWrites struct {
	capacity.FS
	log kit.Buffer
}

func (w *coldWrites) config() daemon.Config {
	return daemon.Config{CheckpointEvery: time.Second, FS: func(string) tiering.FS { return w }}
}

func (w *coldWrites) note(operation, path string, err error) error {
	if strings.Contains(path+"/", "-cold/") {
		fmt.Fprintln(&w.log, operation, path)
	}
	return err
}

func (w *coldWrites) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	f, err := w.FS.Create(path, mode)
	return f, w.note("create", path, err)
}

func (w *coldWrites) Append(path string) (tiering.Handle, error) {
	f, err := w.FS.Append(path)
	return f, w.note("append", path, err)
}

func (w *coldWrites) Mkdir(path string, mode fs.FileMode) error {
	return w.note("mkdir", path, w.FS.Mkdir(path, mode))
}

func (w *coldWrites) Rename(from, to string) error {
	return w.note("rename", to, w.FS.Rename(from, to))
}
func (w *coldWrites) Remove(path string) error  { return w.note("remove", path, w.FS.Remove(path)) }
func (w *coldWrites) SyncDir(path string) error { return w.note("sync", path, w.FS.SyncDir(path)) }

// awaitIdle waits until a number of a node's disks are idle, and returns them.
func awaitIdle(n *testnode.Node, count int) (idle []*tiering.Disk) {
	n.T.Helper()
	kit.Await(n.T, "idle disks", func() bool {
		disks := slices.Clone(n.Engine.Shards.LocalDisks())
		idle = slices.DeleteFunc(disks, func(m *tiering.Disk) bool { return !m.IsIdle() })
		return len(idle) == count
	})
	return idle
}

// TestIdleColdDisksGetNoWrites changes hot tables, reads cold rows, scrubs and backs up, during a disk check.
func TestIdleColdDisksGetNoWrites(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		var writes coldWrites
		c := agedlake.Copy(t, agedlake.Small).Start(writes.config())
		time.Sleep(10 * time.Second) // for the moves and the garbage that are due at the start
		var cold []*tiering.Disk
		for _, n := range c.Nodes {
			cold = append(cold, awaitIdle(n, 1)...)
		}
		before := writes.log.String()

		n := c.Nodes[0]
		testnode.Call(t, n.Client, wire.ActionScrubDisk, wire.DiskName{ID: cold[0].ID()})
		n.Age()
		testnode.Call(t, n.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: agedlake.BackupVault})
		for range kit.Size(4, 60) {
			n.RunAll("INSERT INTO aged VALUES (1); DELETE FROM aged WHERE p = 1")
			n.Want("SELECT max(note) FROM cold WHERE p % 2 = 0", "month2")
			kit.Must(n.Client.Status(t.Context()))
			time.Sleep(3 * time.Second)
		}
		kit.WantEqual(t, "the writes", strings.TrimPrefix(writes.log.String(), before), "")
		if before == "" || n.Disk(cold[0].Dir()).Scrub.Last.IsZero() {
			t.Error("the start has not written to the cold disks, or the scrub has not ended")
		}
	})
}

// startWithTiers starts a node with a disk of each given tier, which writes a checkpoint each second.
func startWithTiers(t *testing.T, tiers ...string) *testnode.Node {
	n := testnode.New(t, daemon.Config{CheckpointEvery: time.Second})
	n.AddDisks(len(tiers))
	for i, tier := range tiers {
		n.Config.Disks[i].Tier = tier
	}
	n.Start()
	return n
}

// writeColdRows creates the table t, and waits until its rows are on the cold tier.
func writeColdRows(n *testnode.Node) {
	n.RunAll("CREATE TABLE t (x INT) WITH (tier = 'cold'); INSERT INTO t VALUES (7), (8)")
	n.Until("the move", func(view *catalog.State) bool {
		at, _ := view.Topology.Locate(kit.Must(view.Table("t")).Segments()[0].ID)
		return at.Group.Tier == "cold"
	})
}

// TestRecoveryFromIdleDisks loses all but the cold disks, which were idle before and after they got their rows.
func TestRecoveryFromIdleDisks(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := startWithTiers(t, "hot", "hot", "cold", "cold")
		awaitIdle(n, 2)
		n.Age()
		writeColdRows(n)
		awaitIdle(n, 2)
		n.RunAll("DELETE FROM aged WHERE p < 20")
		n.CompactLog()

		n.Config.Disks = n.Config.Disks[2:]
		n.Crash()
		n.RecoverFromDisks()
		n.Want("SELECT x FROM t ORDER BY x", "7 8")
	})
}

// TestIdleDiskGetsCheckpointBeforeCollection collects garbage that only the checkpoints of the hot disks know.
func TestIdleDiskGetsCheckpointBeforeCollection(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := startWithTiers(t, "hot", "hot", "cold", "cold")
		writeColdRows(n)
		n.RunAll("DROP TABLE t")
		cold := awaitIdle(n, 2)[0]
		file := kit.Must(topology.ParseShardFile(kit.Must(cold.Inventory())[0].Name))

		n.Commit(&catalog.PurgeDropped{})
		kit.NoError(t, n.Engine.Checkpoints.SaveOn())
		n.Engine.Sweeper.Sweep(t.Context(), n.Engine.Catalog.View())
		kit.WantEqual(t, "the shards", shardsIn(t, cold.Dir()), 0)
		if kit.Must(recovery.NewestOf(nil, []*tiering.Disk{cold})).Verdict(cold.ID(), file) == topology.Keep {
			t.Error("the checkpoint of the cold disk needs a file that was collected")
		}
	})
}

// TestFailuresWhileDisksAreIdle damages a manifest on an idle disk, and then unmounts that disk and the only hot disk.
func TestFailuresWhileDisksAreIdle(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := startWithTiers(t, "hot", "cold", "cold", "cold")
		n.Age()
		n.Checkpoint()
		cold := awaitIdle(n, 3)

		dir := manifest.On(cold[0])[0]
		name := n.Engine.Checkpoints.Newest().Manifests().Names()[0]
		kit.NoError(t, os.Truncate(filepath.Join(dir.Path, name), 9))
		kit.NoError(t, n.Engine.StartScrub(cold[0].ID()))
		kit.Until(t, func() error { return dir.Verify(nil, name) })

		awaitIdle(n, 3)
		for _, path := range []string{cold[0].Dir(), n.Config.Disks[0].Path} {
			id := n.Disk(path).ID
			kit.NoError(t, os.Rename(path, path+"~"))
			time.Sleep(25 * time.Second)
			disk, _ := n.Engine.Catalog.View().Topology.Disk(id)
			kit.WantEqual(t, "the state of "+path, disk.State, topology.DiskDown)
		}

		awaitIdle(n, 1)
		n.RunAll("CREATE TABLE later (x INT)")
		time.Sleep(2 * time.Second)
		_, err := kit.Must(recovery.NewestOf(nil, cold[1:])).Table("later")
		kit.NoError(t, err)
	})
}
