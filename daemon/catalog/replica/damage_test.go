package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// TestDamagedMetaIsRefused: bbolt itself would go back to the meta page
// before, and with it to the commit before the last.
func TestDamagedMetaIsRefused(t *testing.T) {
	cfg := testConfig(t.TempDir())
	c := openCatalog(t, cfg)
	propose(t, c, createTable("t"))
	closeCatalog(t, c)
	path := filepath.Join(storeDir(cfg.Dir), "log.db")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range []int{0, os.Getpagesize()} {
		for _, at := range []int{boltPageHead, boltPageHead + 30, boltPageHead + 48, boltPageHead + boltMetaSize - 1} {
			b := append([]byte(nil), whole...)
			b[page+at] ^= 4
			if err := os.WriteFile(path, b, 0o644); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(cfg); !fault.IsCode(err, fault.Corrupt) {
				t.Fatalf("byte %d flipped: %v; want CORRUPT", page+at, err)
			}
		}
	}
	if err := os.WriteFile(path, whole, 0o644); err != nil {
		t.Fatal(err)
	}
	c = openCatalog(t, cfg)
	defer closeCatalog(t, c)
	if len(c.View().Tables()) != 1 {
		t.Error("the table is gone")
	}
}

// TestNotAVoterIsRefused: such a node would wait for ever.
func TestNotAVoterIsRefused(t *testing.T) {
	cfg := testConfig(t.TempDir())
	dir := storeDir(cfg.Dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	with := cfg.withDefaults()
	d, err := openStorage(with, dir)
	if err != nil {
		t.Fatal(err)
	}
	other := raft.Configuration{Servers: []raft.Server{{
		ID:       "somebody",
		Address:  with.Transport.LocalAddr(),
		Suffrage: raft.Voter,
	}}}
	err = errors.Join(
		d.bolt.Set(keyNode, []byte(cfg.Node)), d.bolt.Set(keyCluster, []byte(cfg.Cluster)),
		raft.BootstrapCluster(raftConfig(with), d.bolt, d.bolt, d.snapshots, with.Transport, other), d.Close())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(cfg); !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("got %v; want CORRUPT", err)
	}
}

// TestFullDisk: changes are refused, deletes go on, and nothing ends.
func TestFullDisk(t *testing.T) {
	cfg := testConfig(t.TempDir())
	free := int64(1 << 40)
	cfg.space = func(string) (tiering.Space, error) { return tiering.Space{Free: free}, nil }
	c := openCatalog(t, cfg)
	defer closeCatalog(t, c)
	propose(t, c, createTable("t"))
	if err := c.KeepBallast(); err != nil {
		t.Fatal(err)
	}
	free = lowSpace / 2
	if _, err := c.Propose(auth.AsNode(t.Context()), createTable("u")); !fault.IsCode(err, fault.DiskFull) {
		t.Errorf("create on a full disk: %v; want DISK_FULL", err)
	}
	propose(t, c, dropTable("t"))
	kit.WantEqual(t, "the ballast after a drop", sizeOf(ballastPath(cfg.Dir)), startBytes)
	free = 0 // and the rest of the ballast is for a start
	_, err := c.Propose(t.Context(), catalog.Command{Change: &catalog.ExpireVersions{}, Time: time.Now()})
	if !fault.IsCode(err, fault.DiskFull) {
		t.Errorf("a delete without any room: %v; want DISK_FULL", err)
	}
	free = 1 << 40
	propose(t, c, createTable("u"))
	if err := c.KeepBallast(); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(ballastPath(cfg.Dir)); err != nil || info.Size() != ballastBytes {
		t.Errorf("the ballast: %v; want it back", err)
	}
	free = 0 // whatever the ballast releases, as on a filesystem with snapshots
	if _, err := c.Propose(auth.AsNode(t.Context()), dropTable("u")); !fault.IsCode(err, fault.DiskFull) {
		t.Errorf("a drop after a release without effect: %v; want DISK_FULL", err)
	}
}

// addSnapshot returns the directory of a new snapshot. The log keeps its last entries.
func addSnapshot(t *testing.T, c *Catalog) string {
	kit.NoError(t, c.raft.Snapshot().Error())
	return filepath.Join(storeDir(c.cfg.Dir), "snapshots", kit.Must(c.Manifests.storage.snapshots.List())[0].ID)
}

// TestDamagedNewestSnapshot falls back to the older snapshot only if the log has the entries since.
func TestDamagedNewestSnapshot(t *testing.T) {
	for _, hasLog := range []bool{true, false} {
		cfg := testConfig(t.TempDir())
		c := openCatalog(t, cfg)
		propose(t, c, createTable("a"))
		addSnapshot(t, c)
		propose(t, c, createTable("b"))
		newest := addSnapshot(t, c)
		if !hasLog {
			kit.NoError(t, c.store.DeleteRange(1, c.raft.LastIndex()))
		}
		closeCatalog(t, c)

		path := filepath.Join(newest, "meta.json")
		meta := bytes.Replace(kit.Must(os.ReadFile(path)), []byte(`"Suffrage":0`), []byte(`"Suffrage":1`), 1)
		kit.NoError(t, os.WriteFile(path, meta, 0o600))
		c, err := Open(cfg)
		_, statErr := os.Stat(newest)
		kit.WantEqual(t, "the snapshot is deleted", statErr != nil, hasLog)
		if !hasLog {
			kit.WantEqual(t, fmt.Sprint(err, " is CORRUPT"), fault.IsCode(err, fault.Corrupt), true)
			continue
		}
		kit.NoError(t, err)
		kit.WantEqual(t, "the tables", len(c.View().Tables()), 2)
		closeCatalog(t, c)
	}
}
