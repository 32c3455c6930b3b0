package daemon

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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/tiering"
)

const spilledRows = 600

func failOn(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// spill creates the table t with manifests. It adds 600 KB of views, so that checkpoints are incremental and a stop takes a Raft snapshot.
func spill(t *testing.T, r *testNode) *testNode {
	t.Helper()
	makeTable(t, r.c)
	r.append(0, spilledRows)
	noise := make([]byte, 15_000)
	for i := range 20 {
		rand.Read(noise)
		r.must(&catalog.CreateView{CreateView: wire.CreateView{Name: fmt.Sprint("v", i), Query: fmt.Sprintf("SELECT '%x'", noise)}})
	}
	r.checkpoint()
	if len(r.manifests()) == 0 {
		t.Fatal("the catalog has no manifests")
	}
	return r
}

func (c *testCluster) testNode(i int) *testNode {
	return &testNode{t: c.t, dir: c.dirs[i], node: c.nodes[i], c: c.dial(i)}
}

func (r *testNode) manifests() []string { return r.node.engine.Catalog.View().Manifests().Names() }

// manifestDirs starts with the directory beside the Raft log.
func (r *testNode) manifestDirs() []manifest.Dir { return r.node.engine.Catalog.Manifests.Dirs() }

// snapshotManifests returns the manifests of a stopped node's newest Raft snapshot.
func (r *testNode) snapshotManifests() []string {
	r.t.Helper()
	found, err := replica.Inspect(nil, nodedir.RaftDir(r.dir))
	failOn(r.t, err)
	if found.State == nil || found.State.Manifests().Len() == 0 {
		r.t.Fatalf("no Raft snapshot refers to manifests; problems: %v", found.Problems)
	}
	return found.State.Manifests().Names()
}

func (r *testNode) hasAllManifests(view *catalog.State) bool {
	return !slices.ContainsFunc(r.manifestDirs(), func(d manifest.Dir) bool {
		return slices.ContainsFunc(view.Manifests().Names(), func(name string) bool { return d.Verify(nil, name) != nil })
	})
}

func (r *testNode) checkSum(rows int) {
	r.t.Helper()
	want := fmt.Sprintf("[%d %d]", rows, rows*(rows-1)/2)
	if got := r.count("SELECT count(*), sum(x) FROM t"); got != want {
		r.t.Errorf("got %s; want %s", got, want)
	}
	failOn(r.t, r.node.engine.Catalog.View().Check())
}

func TestManifestsAreRepairedFromDataDisks(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, path string){
		"lost":    func(t *testing.T, path string) { failOn(t, os.Remove(path)) },
		"damaged": func(t *testing.T, path string) { flip(t, path, 16) }, // the end offset of the first page
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := spill(t, newTestNode(t, 1))
			r.stop()
			names := r.snapshotManifests()
			for _, name := range names {
				damage(t, filepath.Join(r.manifestDirs()[0].Path, name))
			}
			if found := fsck(t, r.dir); len(found.Problems) != len(names) {
				t.Errorf("fsck found %+v; want %d damaged manifests", found.Problems, len(names))
			}

			r.start()
			r.checkRows(spilledRows)
			r.checkpoint()
			r.node.engine.Catalog.Manifests.ScrubDisk(t.Context(), r.manifestDirs()[1].Disk())
			r.until("repaired manifests", r.hasAllManifests)
		})
	}
}

func TestManifestsAreFetchedFromPeers(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	for _, n := range c.nodes {
		n.engine.StopMerging() // so that the peers keep the manifests
	}
	r := spill(t, c.testNode(2))
	cfg := c.sameAddresses(2)
	c.stop(2)
	r.snapshotManifests()
	for _, d := range r.manifestDirs() {
		failOn(t, os.RemoveAll(d.Path))
	}

	c.startWith(2, cfg)
	r = c.testNode(2)
	r.checkSum(spilledRows)
	r.checkpoint()
	r.until("fetched manifests", r.hasAllManifests)
}

func TestRecoveryFromIncrementalCheckpoint(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"disks", "export"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			c := newTestCluster(t, 1)
			r := spill(t, c.testNode(0))
			r.append(spilledRows, spilledRows+200)
			r.checkpoint()
			file := filepath.Join(t.TempDir(), "lake.checkpoint")
			_, err := offline.ExportCheckpoint(t.Context(), nil, r.dir, file)
			failOn(t, err)
			c.stop(0)
			disk := r.manifestDirs()[1]
			newestIncrement(t, disk.Disk())

			failOn(t, os.RemoveAll(nodedir.RaftDir(r.dir)))
			if source == "disks" {
				_, err = offline.RecoverFromDisks(t.Context(), nil, r.dir, nil, yes)
			} else {
				failOn(t, os.RemoveAll(disk.Path))
				_, err = offline.RecoverFromCheckpoint(t.Context(), nil, r.dir, file, yes)
			}
			failOn(t, err)
			c.start(0)
			c.testNode(0).checkSum(spilledRows + 200)
		})
	}
}

// newestIncrement returns the manifests, base first, and the decompressed commands of a disk's newest checkpoint, which must be incremental.
func newestIncrement(t *testing.T, disk *tiering.Disk) (names []string, commands []byte) {
	t.Helper()
	paths, err := disk.Checkpoints()
	failOn(t, err)
	b, err := os.ReadFile(paths[0])
	failOn(t, err)
	if !bytes.HasPrefix(b, []byte("TARNINC")) {
		t.Fatalf("%s is not incremental", paths[0])
	}
	failOn(t, manifest.Decode(b[16:], func(c *manifest.Codec) {
		c.Strings(&names)
		for _, block := range manifest.Slice(c, new([][]byte)) {
			c.Bytes(&block)
			plain, err := s2.Decode(nil, block)
			failOn(t, err)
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
			failOn(t, err)
			page, err = io.ReadAll(z)
			z.Close()
			failOn(t, err)
		}
		all = append(all, page...)
	}
}

func TestIncrementalCheckpointsHaveNoSecrets(t *testing.T) {
	t.Parallel()
	r := spill(t, newTestCluster(t, 1).testNode(0))
	vault := &catalog.AddVault{Name: "offsite_tape", Place: t.TempDir(), Key: rand.Text()}
	r.must(vault)
	r.checkpoint()
	r.append(spilledRows, spilledRows+10)
	r.checkpoint()

	d := r.manifestDirs()[1]
	_, plain := newestIncrement(t, d.Disk())
	names, err := d.Names()
	failOn(t, err)
	for _, name := range names {
		plain = append(plain, decompressedPages(t, d, name)...)
	}
	if !bytes.Contains(plain, []byte(vault.Name)) {
		t.Fatal("the decompressed files lack the vault's name")
	}
	trust := r.node.engine.Catalog.View().Trust()
	for name, key := range map[string][]byte{"vault": []byte(vault.Key), "CA": trust.CAs[0].Key, "gossip": trust.GossipKeys[0]} {
		if bytes.Contains(plain, key) || bytes.Contains(plain, base64.StdEncoding.AppendEncode(nil, key)) {
			t.Errorf("the data disk has the %s key", name)
		}
	}
}

func TestCheckpointOnNewDiskAtPathOfRemovedDisk(t *testing.T) {
	t.Parallel()
	r := spill(t, newTestNode(t, 4))
	old := r.disk(r.disks[3].Path)
	failOn(t, client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskDrain}))
	r.until("an empty disk", func(view *catalog.State) bool { return slotsOn(view, old.ID) == 0 })
	failOn(t, client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskRemove}))
	r.until("a released path", func(*catalog.State) bool {
		r.node.disks.listMu.Lock()
		defer r.node.disks.listMu.Unlock()
		return !r.node.disks.isListed(old.Path)
	})

	failOn(t, os.Rename(old.Path, old.Path+".removed"))
	failOn(t, os.Mkdir(old.Path, 0o700))
	failOn(t, client.Do(t.Context(), r.c, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: r.disk(r.disks[0].Path).ID, By: old.Path}))
	r.stop()
	disk, err := tiering.Mount(tiering.OSFS{}, old.Path, r.node.id.Cluster)
	failOn(t, err)
	if s, err := recovery.NewestOf(nil, []*tiering.Disk{disk}); s == nil {
		t.Errorf("the new disk has no intact checkpoint: %v", err)
	}
}

func TestExportReadsManifestsBesideRaftLog(t *testing.T) {
	t.Parallel()
	r := spill(t, newTestNode(t, 1))
	r.stop()
	failOn(t, os.RemoveAll(r.manifestDirs()[1].Path))
	_, err := offline.ExportCheckpoint(t.Context(), nil, r.dir, filepath.Join(t.TempDir(), "lake.checkpoint"))
	failOn(t, err)
}

func TestFsckFindsDamagedCheckpointBase(t *testing.T) {
	t.Parallel()
	r := spill(t, newTestNode(t, 1))
	r.stop()
	names, _ := newestIncrement(t, r.manifestDirs()[1].Disk())
	for _, d := range r.manifestDirs() {
		path := filepath.Join(d.Path, names[0])
		flip(t, path, 100)
		if got := fmt.Sprint(fsck(t, r.dir).Problems); !strings.Contains(got, path) || strings.Contains(got, "restore a backup") {
			t.Errorf("fsck found %s; want a problem with %s that needs no restore", got, path)
		}
	}
	r.start()
	r.checkRows(spilledRows)
}

func TestManifestsAreReadFromDrainingDisk(t *testing.T) {
	t.Parallel()
	r := spill(t, newTestNode(t, 2))
	name := r.manifests()[0]
	dirs := r.manifestDirs()
	r.must(&catalog.SetDiskState{Disk: dirs[2].Disk().ID(), State: catalog.DiskDraining})
	r.stop()
	failOn(t, os.Rename(filepath.Join(dirs[1].Path, name), filepath.Join(dirs[2].Path, name))) // the stop has dropped that copy
	failOn(t, os.Remove(filepath.Join(dirs[0].Path, name)))
	_, err := r.node.engine.Catalog.Manifests.Content(name)
	failOn(t, err)
}

// TestRecoveryFromRaftLog loses all copies of the manifests. The log still has every commit.
func TestRecoveryFromRaftLog(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	r := spill(t, c.testNode(0))
	c.stop(0)
	r.snapshotManifests()
	for _, d := range r.manifestDirs() {
		failOn(t, os.RemoveAll(d.Path))
	}
	_, err := offline.RecoverFromDisks(t.Context(), nil, r.dir, nil, yes)
	failOn(t, err)
	c.start(0)
	c.testNode(0).checkSum(spilledRows)
}
