package e2e

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

const peakLimitMiB = 512

// TestMemoryLimitWithLargeCells reads and changes values of 50 MB, of which the memory for queries holds three.
func TestMemoryLimitWithLargeCells(t *testing.T) {
	n := startLimited(t)
	for table, typ := range map[string]string{"c": "BLOB", "z": "VARCHAR", "copies": "VARCHAR"} {
		n.Tarn("table", "create", table, "--schema", "id BIGINT, v "+typ)
	}
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 50<<20)
	for id := range 8 {
		random.Read(value)
		loadCell(t, n, "c", id, arrow.BinaryTypes.Binary, value)
		if id < 3 {
			loadCell(t, n, "z", id, arrow.BinaryTypes.String, base64.StdEncoding.AppendEncode(nil, value[:37_500_000]))
		}
	}
	checkPeak(t, n, "the loads")

	runAtOnce(t, n, 4, "SELECT v FROM c")
	runAtOnce(t, n, 10, "SELECT v FROM c WHERE id < 4")
	runAtOnce(t, n, 10, "SELECT v FROM z")
	runAtOnce(t, n, 6, "INSERT INTO copies SELECT * FROM z")
	runAtOnce(t, n, 1, "UPDATE z SET id = id + 100")
	n.WantQuery("SELECT sum(id), sum(length(v)) FROM z", "303,150000000")
}

// TestMemoryLimitWithDerivedCells computes with values of 20 MB, and keeps them in partial upserts.
func TestMemoryLimitWithDerivedCells(t *testing.T) {
	const rows = 8
	n := startLimited(t)
	n.Query("CREATE TABLE k (id BIGINT PRIMARY KEY, g BIGINT, v VARCHAR)")
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 15_000_000)
	for id := range rows {
		random.Read(value)
		loadCell(t, n, "k", id, arrow.BinaryTypes.String, base64.StdEncoding.AppendEncode(nil, value))
	}
	runAtOnce(t, n, rows, "SELECT v || v || v FROM k WHERE id < 3")

	var upserts sync.WaitGroup
	for id := range rows {
		file := n.WriteFile(fmt.Sprint(id, ".csv"), fmt.Sprintf("id,g\n%d,1\n", id))
		cmd := n.Command("ingest", "k", file, "--mode", "upsert")
		upserts.Go(func() {
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, output)
			}
		})
	}
	upserts.Wait()
	checkPeak(t, n, "partial upserts")
	n.WantQuery("SELECT sum(g), sum(length(v)) FROM k", "8,160000000")
}

// TestMemoryLimitWithWideTable uses 1,000 columns and 640 partitions of two rows, so nearly all memory is metadata.
func TestMemoryLimitWithWideTable(t *testing.T) {
	const columns, loads, partitions = 1000, 10, 64
	n := startLimited(t)
	var fields []arrow.Field
	var declared []string
	for i := range columns {
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64, Nullable: true})
		declared = append(declared, fields[i].Name+" BIGINT")
	}
	n.Tarn("table", "create", "w", "--schema", strings.Join(declared, ", "), "--partition-by", "c0")

	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for row := range 2 * loads * partitions {
		b.Field(0).(*array.Int64Builder).Append(int64(row / 2))
		for i := 1; i < columns; i++ {
			b.Field(i).(*array.Int64Builder).Append(int64(row + i))
		}
		if b.Field(0).Len() == 2*partitions {
			loadBuilt(t, n, "w", b)
		}
	}
	checkPeak(t, n, "the loads")

	runAtOnce(t, n, 1, "SELECT * FROM w")
	n.Tarn("backup", "create", t.TempDir(), "--new")
	checkPeak(t, n, "a backup")
	n.Stop()
	n.Start()
	checkPeak(t, n, "a restart")
	runAtOnce(t, n, 4, "SELECT * FROM w")
}

func startLimited(t *testing.T) *testproc.Node {
	kit.Long(t) // the work must exceed the smallest limit that users have
	n := testproc.NewNode(t, "--memory-limit", fmt.Sprint(peakLimitMiB, "MiB"), "--result-cache", "auto")
	n.Production = true
	n.Start()
	return n
}

func loadCell(t *testing.T, n *testproc.Node, table string, id int, typ arrow.DataType, value []byte) {
	fields := []arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}, {Name: "v", Type: typ}}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	b.Field(0).(*array.Int64Builder).Append(int64(id))
	switch v := b.Field(1).(type) {
	case *array.StringBuilder:
		v.BinaryBuilder.Append(value)
	case *array.BinaryBuilder:
		v.Append(value)
	}
	loadBuilt(t, n, table, b)
}

func loadBuilt(t *testing.T, n *testproc.Node, table string, b *array.RecordBuilder) {
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(b.NewRecordBatch(), nil) }
	_, err := n.Dial().Load(t.Context(), table, "", rows)
	kit.NoError(t, err)
}

// runAtOnce runs a statement in several clients, which discard its result, and checks the node's peak.
func runAtOnce(t *testing.T, n *testproc.Node, clients int, statement string) {
	t.Helper()
	var running sync.WaitGroup
	for range clients {
		cmd := n.Command("sql", "-c", statement, "--output", "arrow")
		running.Go(func() {
			var stderr strings.Builder
			cmd.Stderr = &stderr
			if err := cmd.Run(); err != nil {
				t.Errorf("%s: %v\n%s", statement, err, &stderr)
			}
		})
	}
	running.Wait()
	checkPeak(t, n, fmt.Sprintf("%d × %s", clients, statement))
}

// checkPeak compares the node's peak resident memory with its limit, and resets the peak to the current memory.
func checkPeak(t *testing.T, n *testproc.Node, work string) {
	t.Helper()
	peak := n.PeakMiB()
	t.Logf("%s: a peak of %.0f MiB, after %v of CPU time", work, peak, n.CPU())
	if peak > testproc.MaxPeak*peakLimitMiB {
		t.Errorf("%s: the peak is more than %v times the limit of %d MiB", work, testproc.MaxPeak, peakLimitMiB)
	}
	kit.NoError(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte("5"), 0))
}
