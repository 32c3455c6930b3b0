package e2e

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestFilesWithManyReaders reads 64 files at once, 16 of each format. The memory of the mount stays within its limit
// and 64 MiB.
func TestFilesWithManyReaders(t *testing.T) {
	kit.Long(t) // the files must be several times larger than the memory of a mount
	t.Parallel()
	testproc.RequireFUSE(t)
	const segments = 16
	const overhead = 64 << 20
	limit := int64(128 << 20)
	rows := int64(3 * blockRows)
	n := testproc.Start(t, "--merge", "off")
	loadLines(t, n, segments, rows)
	dir, pid := n.StartMount("--memory-limit", fmt.Sprintf("%dMiB", limit>>20))

	var paths []string
	for _, format := range treeFormats {
		paths = append(paths, filesBelow(t, treeDir(dir, format, "lines"))...)
	}
	read := readAtOnce(t, paths)
	if len(paths) < 64 || read < 3*(limit+overhead) {
		t.Fatalf("%d files with %d MiB are too few to exceed the limit", len(paths), read>>20)
	}

	// The kernel has no peak of anonymous memory alone. The rest is the pages of the program, which stay once they are
	// read.
	peak := testproc.MemoryBytes(t, pid, "VmHWM") - testproc.MemoryBytes(t, pid, "RssFile")
	t.Logf("%d readers of %d MiB: a peak of %d MiB with a limit of %d MiB", len(paths), read>>20, peak>>20, limit>>20)
	if peak > limit+overhead {
		t.Errorf("the mount had %d MiB; want at most %d MiB", peak>>20, (limit+overhead)>>20)
	}
}

// loadLines creates the table lines, with so many rows in each segment.
func loadLines(t *testing.T, n *testproc.Node, segments int, rows int64) {
	t.Helper()
	lines := generate.Wholesale(1, rows)
	var columns []string
	for _, f := range lines.Schema.Fields() {
		columns = append(columns, f.Name+" "+schema.TypeText(f.Type))
	}
	n.Tarn("table", "create", "lines", "--schema", strings.Join(columns, ", "))

	c := n.Dial()
	for range segments {
		_, err := c.Load(t.Context(), "lines", "", func(yield func(arrow.RecordBatch, error) bool) {
			lines.Batches()(func(b arrow.RecordBatch) bool { return yield(b, nil) })
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// readAtOnce opens all files, and then reads each in a goroutine of its own. It returns the number of their bytes.
func readAtOnce(t *testing.T, paths []string) int64 {
	t.Helper()
	var files []*os.File
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files = append(files, f)
	}

	var total atomic.Int64
	var readers sync.WaitGroup
	for _, f := range files {
		readers.Go(func() {
			n, err := io.Copy(io.Discard, f)
			if err != nil {
				t.Error(err)
			}
			total.Add(n)
		})
	}
	readers.Wait()
	return total.Load()
}
