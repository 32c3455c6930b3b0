package fuse

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/test/kit"
)

// prunedMount is a mount whose grace periods end when the test says so.
type prunedMount struct {
	*Server
	t *testing.T
}

func newPrunedMount(t *testing.T, lake Lake, opts Options) prunedMount {
	return prunedMount{serveLake(t, lake, opts), t}
}

// read reads the files that match a pattern, and wants at least one.
func (m prunedMount) read(pattern string) {
	m.t.Helper()
	files := kit.Must(filepath.Glob(filepath.Join(m.Dir(), pattern)))
	if len(files) == 0 {
		m.t.Fatalf("no file matches %s", pattern)
	}
	for _, name := range files {
		kit.Must(os.ReadFile(name))
	}
}

func (m prunedMount) endGracePeriods() {
	c := m.fs.newest.catalog
	c.mu.Lock()
	clear(c.removed)
	c.mu.Unlock()
	c.releaseNames(func(wire.TableVersion) bool { return false })
	m.fs.snapshots.releaseUnused(time.Now())
}

// wantAfterPrune waits until the inodes that match a pattern are exactly those that are wanted. FORGET is asynchronous.
func (m prunedMount) wantAfterPrune(pattern string, want ...string) {
	m.t.Helper()
	slices.Sort(want)
	kit.Until(m.t, func() error {
		m.fs.prune(time.Now())
		got := slices.DeleteFunc(inodesBelow(m.fs.root.EmbeddedInode()), func(name string) bool {
			return !kit.Must(path.Match(pattern, name))
		})
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("the inodes of %s are %q; want %q", pattern, got, want)
		}
		return nil
	})
}

func inodesBelow(dir *fs.Inode) (paths []string) {
	for _, child := range dir.Children() {
		paths = append(paths, child.Path(nil))
		paths = append(paths, inodesBelow(child)...)
	}
	return paths
}

// countPrunable returns how many entries prune would take for gone, and for idle.
func (m prunedMount) countPrunable(idleSince time.Time) string {
	census := inodeCensus{m: m.fs, idleSince: idleSince}
	census.visit(m.fs.root.EmbeddedInode())
	return fmt.Sprint(len(census.gone), " gone, ", len(census.idle), " idle")
}

func TestRemovedNamesArePruned(t *testing.T) {
	l := shopLake()
	m := newPrunedMount(t, l, Options{})
	m.read("orders/*/*")
	m.read(".csv/log/*")
	l.remove("orders", "00000001-00000001")
	l.addColumn("log", "level", arrow.PrimitiveTypes.Int64)
	m.read("orders/*/*")
	m.read(".csv/log/*")
	kit.WantEqual(t, "in the grace period", m.countPrunable(time.Now()), "0 gone, 0 idle")

	m.endGracePeriods()
	kit.WantEqual(t, "after the grace period", m.countPrunable(time.Now()), "2 gone, 0 idle")
	m.wantAfterPrune("orders/*", path.Dir(dePart))
	m.wantAfterPrune("orders/*/*", dePart+".parquet")
	m.wantAfterPrune(".csv/log/*", ".csv/log/"+l.partName("log", 0)+".csv")
}

func TestReleasedSnapshotsArePruned(t *testing.T) {
	l := newLeasedLake(t)
	m := newPrunedMount(t, l.bob, Options{})
	var snapshots []string
	for id := range 3 {
		l.run(fmt.Sprintf("INSERT INTO t VALUES (%d, 'x')", id))
		snapshots = append(snapshots, kit.Must(filepath.Rel(m.Dir(), snapshotIn(m.Dir()))))
		m.read(snapshots[id] + "/t/*/*")
	}
	kit.WantEqual(t, "before the release", m.countPrunable(time.Now()), "0 gone, 0 idle")

	open := kit.Must(os.Open(csvFiles(filepath.Join(m.Dir(), snapshots[1]), "t")[0]))
	defer open.Close()
	m.endGracePeriods()
	m.wantAfterPrune(".at/*", snapshots[1])
}

func TestIdleVersionsArePrunedBeyondTheLimit(t *testing.T) {
	l := shopLake()
	for range loadedViews + 2 {
		l.add("log", 1)
	}
	m := newPrunedMount(t, l, Options{MemoryBytes: 4 * inodeBytes})
	var versions []string
	for version := 2; version < 4+loadedViews; version++ {
		versions = append(versions, fmt.Sprint(".at/", version))
	}

	// The shell changes the directory itself, because this process cannot serve a request during a fork.
	shell := exec.Command("sh", "-c", `cd "$0" && echo && read line; /bin/pwd -P`, filepath.Join(m.Dir(), versions[0]))
	input := kit.Must(shell.StdinPipe())
	output := kit.Must(shell.StdoutPipe())
	kit.NoError(t, shell.Start())
	kit.Must(output.Read(make([]byte, 1)))
	for _, dir := range versions {
		names(t, filepath.Join(m.Dir(), dir, "log"))
	}

	m.wantAfterPrune(".at/*", slices.Delete(versions, 1, 2)...)
	kit.NoError(t, input.Close())
	kit.NoError(t, shell.Wait())
}

func TestIdleObjectsArePrunedBeyondTheLimit(t *testing.T) {
	l := newBucketLake(t)
	l.put("old/a", "x")
	l.put("open", "x")
	const bucket = bucketsName + "/photos"
	for memory, want := range map[int64][]string{
		DefaultMemoryBytes: {bucket + "/old", bucket + "/open"},
		4 * inodeBytes:     {bucket + "/open"},
	} {
		m := newPrunedMount(t, l.c, Options{Buckets: l.c, MemoryBytes: memory})
		began := time.Now()
		m.read(bucket + "/old/*")
		open := kit.Must(os.Open(filepath.Join(m.Dir(), bucket, "open")))
		kit.WantEqual(t, "in the grace period", m.countPrunable(began), "0 gone, 0 idle")
		m.wantAfterPrune(bucket+"/*", want...)
		m.read(bucket + "/old/*")
		kit.NoError(t, open.Close())
	}
}

// newCrampedMount returns a writable mount that is always above its limit of inodes.
func newCrampedMount(t *testing.T) (bucketLake, prunedMount) {
	l := newBucketLake(t)
	return l, newPrunedMount(t, l.c, Options{Buckets: l.c, Writable: true, Refresh: time.Hour, MemoryBytes: inodeBytes})
}

// wantOnlyCopy checks a directory in which "new" was renamed to "file", which was copied to "copy" and removed.
func (l bucketLake) wantOnlyCopy(dir, content string) {
	l.Helper()
	l.wantStored(dir+"/new", noObject)
	l.wantStored(dir+"/file", noObject)
	l.wantStored(dir+"/copy", content)
}

func TestWriterContinuesAfterEachPruning(t *testing.T) {
	l, m := newCrampedMount(t)
	const bucket = bucketsName + "/photos"
	for _, step := range []string{
		"mkdir d", "echo 1 > d/new", "mv d/new d/file", "echo 2 >> d/file", "cp d/file d/copy", "rm d/file",
	} {
		if out, err := runIn(filepath.Join(m.Dir(), bucket), step); err != nil {
			t.Fatalf("%s: %v: %s", step, err, out)
		}
		m.wantAfterPrune(bucket + "/*")
	}
	l.wantOnlyCopy("d", "1\n2\n")
}

func TestPruningDoesNotDisturbWriters(t *testing.T) {
	l, m := newCrampedMount(t)
	ctx, stop := context.WithCancel(t.Context())
	var pruner sync.WaitGroup
	defer pruner.Wait()
	defer stop()
	pruner.Go(func() {
		for retry.Sleep(ctx, time.Millisecond) == nil {
			m.fs.prune(time.Now())
		}
	})

	const rounds = 8
	script := fmt.Sprintf(`set -e
for i in {1..%d}; do
  mkdir d$i
  exec 3> d$i/new
  echo 1 >&3
  ls d$i > /dev/null
  echo 2 >&3
  exec 3>&-
  mv d$i/new d$i/file
  echo 3 >> d$i/file
  cp d$i/file d$i/copy
  rm d$i/file
done`, rounds)
	if out, err := runIn(filepath.Join(m.Dir(), bucketsName, "photos"), script); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for i := 1; i <= rounds; i++ {
		l.wantOnlyCopy(fmt.Sprint("d", i), "1\n2\n3\n")
	}
}
