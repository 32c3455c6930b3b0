package node_test

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

const spilledRows = 600

// spill creates the table t with manifests. It adds 600 KB of views, so that checkpoints are incremental and a stop
// takes a Raft snapshot.
func spill(t *testing.T, r *testnode.Node) *testnode.Node {
	t.Helper()
	makeTable(t, r.Client)
	appendRows(r, 0, spilledRows)
	noise := make([]byte, 15_000)
	for i := range 20 {
		rand.Read(noise)
		r.Commit(&catalog.CreateView{CreateView: objdef.CreateView{
			Name:  fmt.Sprint("v", i),
			Query: fmt.Sprintf("SELECT '%x'", noise),
		}})
	}
	r.Checkpoint()
	if len(manifestsOf(r)) == 0 {
		t.Fatal("the catalog has no manifests")
	}
	return r
}

func manifestsOf(r *testnode.Node) []string { return r.Engine.Catalog.View().Manifests().Names() }

// manifestDirs starts with the directory beside the Raft log.
func manifestDirs(r *testnode.Node) []manifest.Dir { return r.Engine.Catalog.Manifests.Dirs() }

// snapshotManifests returns the manifests of a stopped node's newest Raft snapshot.
func snapshotManifests(r *testnode.Node) []string {
	r.T.Helper()
	found, err := replica.Inspect(nil, nodedir.RaftDir(r.Config.Dir))
	kit.NoError(r.T, err)
	if found.State == nil || found.State.Manifests().Len() == 0 {
		r.T.Fatalf("no Raft snapshot refers to manifests; problems: %v", found.Problems)
	}
	return found.State.Manifests().Names()
}

func hasAllManifests(r *testnode.Node, view *catalog.State) bool {
	return !slices.ContainsFunc(manifestDirs(r), func(d manifest.Dir) bool {
		return slices.ContainsFunc(view.Manifests().Names(), func(name string) bool {
			return d.Verify(nil, name) != nil
		})
	})
}

func checkSum(r *testnode.Node, rows int) {
	r.T.Helper()
	want := fmt.Sprintf("[%d %d]", rows, rows*(rows-1)/2)
	if got := firstRow(r, "SELECT count(*), sum(x) FROM t"); got != want {
		r.T.Errorf("got %s; want %s", got, want)
	}
	kit.NoError(r.T, r.Engine.Catalog.View().Check())
}

func TestManifestsAreRepairedFromDataDisks(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, path string){
		"lost":    func(t *testing.T, path string) { kit.NoError(t, os.Remove(path)) },
		"damaged": func(t *testing.T, path string) { flip(t, path, 16) }, // the end offset of the first page
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := spill(t, testnode.StartWithDisks(t, 1))
			r.Stop()
			names := snapshotManifests(r)
			for _, name := range names {
				damage(t, filepath.Join(manifestDirs(r)[0].Path, name))
			}
			if found := fsck(t, r.Config.Dir); len(found.Problems) != len(names) {
				t.Errorf("fsck found %+v; want %d damaged manifests", found.Problems, len(names))
			}

			r.Start()
			checkRows(r, spilledRows)
			r.Checkpoint()
			r.Engine.Catalog.Manifests.ScrubDisk(t.Context(), manifestDirs(r)[1].Disk())
			r.Until("repaired manifests", func(view *catalog.State) bool { return hasAllManifests(r, view) })
		})
	}
}

func TestManifestsAreFetchedFromPeers(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		for _, n := range c.Nodes {
			n.Engine.StopMerging() // so that the peers keep the manifests
		}
		r := spill(t, c.Nodes[2])
		cfg := c.SameAddresses(2)
		c.Stop(2)
		snapshotManifests(r)
		for _, d := range manifestDirs(r) {
			kit.NoError(t, os.RemoveAll(d.Path))
		}

		c.StartWith(2, cfg)
		r = c.Nodes[2]
		checkSum(r, spilledRows)
		r.Checkpoint()
		r.Until("fetched manifests", func(view *catalog.State) bool { return hasAllManifests(r, view) })
	})
}

func TestRecoveryFromIncrementalCheckpoint(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"disks", "export"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			c := testnode.NewCluster(t, 1)
			r := spill(t, c.Nodes[0])
			appendRows(r, spilledRows, spilledRows+200)
			r.Checkpoint()
			file := filepath.Join(t.TempDir(), "lake.checkpoint")
			_, err := offline.ExportCheckpoint(t.Context(), nil, r.Config.Dir, file)
			kit.NoError(t, err)
			c.Stop(0)
			disk := manifestDirs(r)[1]
			newestIncrement(t, disk.Disk())

			kit.NoError(t, os.RemoveAll(nodedir.RaftDir(r.Config.Dir)))
			if source == "disks" {
				_, err = offline.RecoverFromDisks(t.Context(), nil, r.Config.Dir, nil, yes)
			} else {
				kit.NoError(t, os.RemoveAll(disk.Path))
				_, err = offline.RecoverFromCheckpoint(t.Context(), nil, r.Config.Dir, file, yes)
			}
			kit.NoError(t, err)
			c.Start(0)
			checkSum(c.Nodes[0], spilledRows+200)
		})
	}
}

// newestIncrement returns the manifests, base first, and the decompressed commands of a disk's newest checkpoint, which
// must be incremental.
func newestIncrement(t *testing.T, disk *tiering.Disk) (names []string, commands []byte) {
	t.Helper()
	paths, err := disk.Checkpoints()
	kit.NoError(t, err)
	b, err := os.ReadFile(paths[0])
	kit.NoError(t, err)
	if !bytes.HasPrefix(b, []byte("TARNINC")) {
		t.Fatalf("%s is not incremental", paths[0])
	}
	kit.NoError(t, manifest.Decode(b[16:], func(c *manifest.Codec) {
		c.Strings(&names)
		for _, block := range manifest.Slice(c, new([][]byte)) {
			c.Bytes(&block)
			plain, err := s2.Decode(nil, block)
			kit.NoError(t, err)
			commands = append(commands, plain...)
		}
	}))
	return names, commands
}

// decompressedPages returns all pages of a manifest, and decompresses the checkpoint base that it may contain.
func decompressedPages(t *testing.T, d manifest.Dir, name string) (all []byte) {
	t.Helper()
	store := manifest.Offline(nil, d)
	for i := 0; ; i++ {
		page, err := store.Page(name, i)
		if err != nil {
			return all
		}
		if _, base, found := bytes.Cut(page, []byte("TARNCAT")); found {
			z, err := zstd.NewReader(bytes.NewReader(base[1:]))
			kit.NoError(t, err)
			page, err = io.ReadAll(z)
			z.Close()
			kit.NoError(t, err)
		}
		all = append(all, page...)
	}
}

func TestIncrementalCheckpointsHaveNoSecrets(t *testing.T) {
	t.Parallel()
	r := spill(t, testnode.NewCluster(t, 1).Nodes[0])
	vault := &catalog.AddVault{Name: "offsite_tape", Place: t.TempDir(), Key: rand.Text()}
	r.Commit(vault)
	r.Checkpoint()
	appendRows(r, spilledRows, spilledRows+10)
	r.Checkpoint()

	d := manifestDirs(r)[1]
	_, plain := newestIncrement(t, d.Disk())
	names, err := d.Names()
	kit.NoError(t, err)
	for _, name := range names {
		plain = append(plain, decompressedPages(t, d, name)...)
	}
	if !bytes.Contains(plain, []byte(vault.Name)) {
		t.Fatal("the decompressed files lack the vault's name")
	}
	trust := r.Engine.Catalog.View().Trust()
	for name, key := range map[string][]byte{
		"vault":  []byte(vault.Key),
		"CA":     trust.CAs[0].Key,
		"gossip": trust.GossipKeys[0],
	} {
		if bytes.Contains(plain, key) || bytes.Contains(plain, base64.StdEncoding.AppendEncode(nil, key)) {
			t.Errorf("the data disk has the %s key", name)
		}
	}
}

func TestCheckpointOnNewDiskAtPathOfRemovedDisk(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := spill(t, testnode.StartWithDisks(t, 4))
		old := r.Disk(r.Config.Disks[3].Path)
		kit.NoError(
			t, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskDrain}),
		)
		r.Until("an empty disk", func(view *catalog.State) bool { return slotsOn(view, old.ID) == 0 })
		kit.NoError(
			t, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskRemove}),
		)
		r.Until("a released path", func(*catalog.State) bool {
			return !slices.ContainsFunc(r.ListedDisks(), func(d nodedir.DiskEntry) bool { return d.ID == old.ID })
		})

		kit.NoError(t, os.Rename(old.Path, old.Path+".removed"))
		kit.NoError(t, os.Mkdir(old.Path, 0o700))
		kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{
			ID: r.Disk(r.Config.Disks[0].Path).ID,
			By: old.Path,
		}))
		r.Stop()
		disk, err := tiering.Mount(tiering.OSFS{}, old.Path, r.ID.Cluster)
		kit.NoError(t, err)
		if s, err := recovery.NewestOf(nil, []*tiering.Disk{disk}); s == nil {
			t.Errorf("the new disk has no intact checkpoint: %v", err)
		}
	})
}

func TestExportReadsManifestsBesideRaftLog(t *testing.T) {
	t.Parallel()
	r := spill(t, testnode.StartWithDisks(t, 1))
	r.Stop()
	kit.NoError(t, os.RemoveAll(manifestDirs(r)[1].Path))
	_, err := offline.ExportCheckpoint(t.Context(), nil, r.Config.Dir, filepath.Join(t.TempDir(), "lake.checkpoint"))
	kit.NoError(t, err)
}

func TestFsckFindsDamagedCheckpointBase(t *testing.T) {
	t.Parallel()
	r := spill(t, testnode.StartWithDisks(t, 1))
	r.Stop()
	names, _ := newestIncrement(t, manifestDirs(r)[1].Disk())
	for _, d := range manifestDirs(r) {
		path := filepath.Join(d.Path, names[0])
		flip(t, path, 100)
		got := fmt.Sprint(fsck(t, r.Config.Dir).Problems)
		if !strings.Contains(got, path) || strings.Contains(got, "restore a backup") {
			t.Errorf("fsck found %s; want a problem with %s that needs no restore", got, path)
		}
	}
	r.Start()
	checkRows(r, spilledRows)
}

func TestManifestsAreReadFromDrainingDisk(t *testing.T) {
	t.Parallel()
	r := spill(t, testnode.StartWithDisks(t, 2))
	name := manifestsOf(r)[0]
	dirs := manifestDirs(r)
	r.Commit(&catalog.SetDiskState{Disk: dirs[2].Disk().ID(), State: topology.DiskDraining})
	r.Stop()
	// the stop has dropped that copy
	kit.NoError(t, os.Rename(filepath.Join(dirs[1].Path, name), filepath.Join(dirs[2].Path, name)))
	kit.NoError(t, os.Remove(filepath.Join(dirs[0].Path, name)))
	_, err := r.Engine.Catalog.Manifests.Content(name)
	kit.NoError(t, err)
}

// TestRecoveryFromRaftLog loses all copies of the manifests. The log still has every commit.
func TestRecoveryFromRaftLog(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Config: daemon.Config{SnapshotEvery: 4096}}
	c.Form(1)
	r := spill(t, c.Nodes[0])
	c.Stop(0)
	snapshotManifests(r)
	for _, d := range manifestDirs(r) {
		kit.NoError(t, os.RemoveAll(d.Path))
	}
	_, err := offline.RecoverFromDisks(t.Context(), nil, r.Config.Dir, nil, yes)
	kit.NoError(t, err)
	c.Start(0)
	checkSum(c.Nodes[0], spilledRows)
}
