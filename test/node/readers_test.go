package node_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// openSegments counts the file descriptors of segments on the first disk of a node.
func openSegments(n *testnode.Node) (count int) {
	for _, descriptor := range kit.Must(filepath.Glob("/proc/self/fd/*")) {
		path, _ := os.Readlink(descriptor) // it may be closed by now
		if strings.HasPrefix(path, n.Config.Disks[0].Path) && strings.Contains(path, ".seg") {
			count++
		}
	}
	return count
}

// TestReadersBoundOpenFiles holds more readers than the cache, so that the garbage collector can close none of them.
func TestReadersBoundOpenFiles(t *testing.T) {
	t.Parallel()
	const cached, segments, perLoad = 1024, 1100, 100
	n := testnode.StartWithoutPacks(t)
	n.Query("CREATE TABLE t (x BIGINT) PARTITION BY (x)")
	values := make([]int64, perLoad)
	for i := range values {
		values[i] = int64(i)
	}
	for range segments / perLoad {
		kit.Must(n.Client.Load(t.Context(), "t", "", numbers(values...)))
	}

	var readers []*format.Reader
	for seg := range n.Table().All() {
		readers = append(readers, kit.Must(n.Engine.Readers.OpenSegment(t.Context(), seg)))
	}
	for _, r := range readers {
		kit.Must(r.ReadBlock(t.Context(), memory.DefaultAllocator, 0, []int32{r.Schema().Fields[0].ID}))
	}
	if open := openSegments(n); open == 0 || open > cached {
		t.Errorf("%d segments are open; want 1 to %d", open, cached)
	}

	for seg := range n.Table().All() {
		n.Engine.Readers.Forget(seg.ID)
	}
	kit.WantEqual(t, "open files of forgotten segments", openSegments(n), 0)
	kit.WantEqual(t, "readers", len(readers), segments)
	runtime.KeepAlive(readers)
}
