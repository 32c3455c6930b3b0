package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

var treeFormats = []string{"parquet", "csv", "ndjson", "arrow"}

// readWays return the bytes of a file, of which stat has told the size.
var readWays = []struct {
	name string
	read func(t *testing.T, f *os.File, size int64) ([]byte, error)
}{
	{"read", func(_ *testing.T, f *os.File, _ int64) ([]byte, error) { return io.ReadAll(f) }},
	{"pread", preadBackwards},
	{"mmap", readMapped},
	{"cp", readCopy},
}

// TestFilesHaveTheirSize reads every tree in every way, now and at an older version. Each way has a new mount, so that
// no cache answers, and the mounts alternate between two nodes. All must have the same names and bytes.
func TestFilesHaveTheirSize(t *testing.T) {
	t.Parallel()
	testproc.RequireFUSE(t)
	cluster := testproc.StartCluster(t, 3, "--merge", "off")
	n := cluster.Lake
	c := cluster.Dial()
	table := sampleTable{
		name:        "t",
		partitionBy: "truncate(100000, id)",
		rows:        blockRows + 500,
		changes:     []string{"load"},
		columns:     "small_i int32, few_s string, gaps_s string, few_l list<string>",
	}
	if testing.Short() {
		table.rows = 1500
	}
	table.create(t, n, c)
	table.load(t, c, 100_000, 10)
	old := newestCommit(t, c, "t")
	before := readTrees(t, n.Mount(), 0)

	for _, change := range []string{
		"DELETE FROM %s WHERE id %% 7 = 0 AND id < 66100", "widen|small_i|string", "drop|gaps_s", "add|d date",
		"rename|few_s|few_t",
	} {
		table.change(n, change)
	}
	table.load(t, c, 200_000, 10)
	now := readTrees(t, n.Mount(), 0)
	checkStableNames(t, before, now)

	for way := range readWays {
		t.Run(readWays[way].name, func(t *testing.T) {
			dir := cluster.Nodes[1+way%2].For(t).Mount()
			compareTrees(t, "the newest version", readTrees(t, dir, way), now)
			at := []string{fmt.Sprint(old.Version), old.Time.UTC().Format(time.RFC3339Nano)}[way/2]
			compareTrees(t, ".at/"+at, readTrees(t, filepath.Join(dir, ".at", at), way), before)
		})
	}
}

func newestCommit(t *testing.T, c *rpc.Client, table string) wire.Commit {
	t.Helper()
	commits, err := c.History(t.Context(), table)
	if err != nil {
		t.Fatal(err)
	}
	return slices.MaxFunc(commits, func(a, b wire.Commit) int { return int(a.Version - b.Version) })
}

// readTrees returns the size and the hash of each file of table t in all trees, by its path below root.
func readTrees(t *testing.T, root string, way int) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, format := range treeFormats {
		for _, path := range filesBelow(t, treeDir(root, format, "t")) {
			data, err := readSized(t, path, way)
			if err != nil {
				t.Fatalf("%s of %s: %v", readWays[way].name, path, err)
			}
			files[strings.TrimPrefix(path, root)] = fmt.Sprintf("%d bytes with hash %x", len(data), sha256.Sum256(data))
		}
	}
	return files
}

// readSized reads a file, and compares its length with stat before and afterwards: the kernel lowers the size after a
// short read.
func readSized(t *testing.T, path string, way int) ([]byte, error) {
	before, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data, err := readWays[way].read(t, f, before.Size())
	if err != nil {
		return nil, err
	}
	after, err := f.Stat()
	if err == nil && (int64(len(data)) != before.Size() || after.Size() != before.Size()) {
		err = fmt.Errorf("%d bytes; stat says %d before and %d afterwards", len(data), before.Size(), after.Size())
	}
	return data, err
}

// preadBackwards reads from the end to the start, in pieces that fit no page. O_DIRECT passes them to the mount as they
// are.
func preadBackwards(_ *testing.T, cached *os.File, size int64) ([]byte, error) {
	f, err := os.OpenFile(cached.Name(), os.O_RDONLY|syscall.O_DIRECT, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if n, err := f.ReadAt(make([]byte, 100), size-1); n != 1 || !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%d bytes from the last one on: %v", n, err)
	}

	const piece = 50_021
	data := make([]byte, size)
	for end := size; end > 0; end -= piece {
		start := max(0, end-piece)
		if _, err := f.ReadAt(data[start:end], start); err != nil {
			return nil, err
		}
	}
	return data, nil
}

func readMapped(_ *testing.T, f *os.File, size int64) (data []byte, err error) {
	mapped, err := syscall.Mmap(int(f.Fd()), 0, int(size), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	defer syscall.Munmap(mapped)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // SIGBUS would end all tests
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	return bytes.Clone(mapped), nil
}

// readCopy reads what cp makes of a file. It skips what the mount reports as a hole.
func readCopy(t *testing.T, f *os.File, _ int64) ([]byte, error) {
	copied := filepath.Join(t.TempDir(), "copy")
	if out, err := exec.Command("cp", f.Name(), copied).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	return os.ReadFile(copied)
}

func compareTrees(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	names := slices.Sorted(maps.Keys(want))
	if gotNames := slices.Sorted(maps.Keys(got)); !slices.Equal(gotNames, names) {
		t.Fatalf("%s has the files\n%q; want\n%q", what, gotNames, names)
	}
	for _, name := range names {
		if got[name] != want[name] {
			t.Errorf("%s: %s has %s; want %s", what, name, got[name], want[name])
		}
	}
}

// checkStableNames reports the names that have other bytes after a change.
func checkStableNames(t *testing.T, before, after map[string]string) {
	t.Helper()
	for name, was := range before {
		if is, ok := after[name]; ok && is != was {
			t.Errorf("%s had %s, and now has %s", name, was, is)
		}
	}
}
