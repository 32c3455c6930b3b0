package e2e

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/testshard"
	"github.com/tarnlake/tarn/tiering"
)

// TestJSONSuite: what must be refused is refused, what must be taken is taken.
func TestJSONSuite(t *testing.T) {
	t.Parallel()
	dir := kit.Data(t, "formats", "json-test-suite")
	files, err := filepath.Glob(filepath.Join(dir, "[yn]_*.json"))
	if err != nil || len(files) < 200 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	n := testproc.Start(t)
	for i := 0; i < len(files); i += kit.Size(8, 1) {
		path := files[i]
		name := filepath.Base(path)
		r := n.Try("ingest", fmt.Sprintf("t%d", i), path, "--create", "--format", "json")
		if taken := r.Status == 0; taken != strings.HasPrefix(name, "y_") {
			t.Errorf("%s: status %d: %s", name, r.Status, r.Stderr)
		}
		if strings.Contains(r.Stderr, "panic") || strings.Contains(r.Stderr, "goroutine") {
			t.Errorf("%s: %s", name, r.Stderr)
		}
	}
}

// TestDamagedFiles cuts and flips good files: the command ends with an error
// or with rows, never with a panic, and the node goes on.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	dir := kit.Data(t, "formats")
	n := testproc.Start(t)
	rng := rand.New(rand.NewPCG(3, 5))
	good := []string{
		filepath.Join(dir, "parquet", "alltypes_plain.parquet"),
		filepath.Join(dir, "parquet", "nested_lists.snappy.parquet"),
		filepath.Join(dir, "avro", "weather-zstd.avro"), filepath.Join(dir, "avro", "weather-snappy.avro"),
	}
	for round := range kit.Size(12, 40) {
		path := good[round%len(good)]
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if round%2 == 0 {
			b = b[:rng.IntN(len(b))]
		} else {
			for range 3 {
				b[rng.IntN(len(b))] ^= byte(1 << rng.IntN(8))
			}
		}
		bad := filepath.Join(t.TempDir(), "bad"+filepath.Ext(path))
		if err := os.WriteFile(bad, b, 0o644); err != nil {
			t.Fatal(err)
		}
		r := n.Try("ingest", fmt.Sprintf("d%d", round), bad, "--create")
		if strings.Contains(r.Stderr, "panic") || strings.Contains(r.Stderr, "goroutine") ||
			(r.Status == 2 && strings.Contains(r.Stderr, "runtime")) {
			t.Errorf("round %d: %s", round, r.Stderr)
		}
		if round%2 == 0 && r.Status == 0 && len(b) > 0 && filepath.Ext(path) == ".parquet" {
			t.Errorf("round %d: a Parquet file cut to %d bytes was taken", round, len(b))
		}
	}
	n.Tarn("status")
}

// TestDamagedSegments flips bytes of a stored segment: a scan gives an error
// that says so, or the right rows; never wrong ones.
func TestDamagedSegments(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	var csv strings.Builder
	csv.WriteString("id,name\n")
	for i := range 3000 {
		fmt.Fprintf(&csv, "%d,name %d\n", i, i*i*i%100_003) // larger than the segment of the load history
	}
	if r := n.TryInput(csv.String(), "ingest", "t", "-", "--create", "--format", "csv"); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	const question = "SELECT count(*), sum(id), count(distinct name) FROM t WHERE id >= 0"
	want := n.Query(question)
	n.Stop()
	dir := filepath.Join(n.Dir, "disks", "0")
	segment := largestSegment(t, dir)
	whole := testshard.Read(testshard.Mount(t, dir), segment)
	rng := rand.New(rand.NewPCG(1, 1))
	for range kit.Size(3, 12) {
		broken := append([]byte{}, whole...)
		broken[rng.IntN(len(broken))] ^= 0x10
		testshard.Overwrite(t, testshard.Mount(t, dir), segment, broken)
		n.Start()
		r := n.Try("query", question, "--output", "csv")
		if r.Status == 0 && !strings.Contains(r.Stdout, want) {
			t.Errorf("wrong rows from a damaged segment: %s", r.Stdout)
		}
		if v := n.Try("segment", "verify", "t"); v.Status == 0 {
			t.Errorf("verify found nothing in a damaged segment: %s", v.Stdout)
		}
		n.Kill()
	}
}

// largestSegment returns the name of the largest segment on the disk in a directory.
func largestSegment(t *testing.T, dir string) string {
	all := kit.Must(testshard.Mount(t, dir).Inventory())
	return slices.MaxFunc(all, func(a, b tiering.Entry) int { return cmp.Compare(a.Size, b.Size) }).Name
}

// TestMemory streams a CSV of four times the limit through the client and the
// node: both stay under the limit. TARN_MEMORY_TEST=full makes it 512 MiB and
// 2 GiB; otherwise it is 512 MiB and 700 MiB, enough to see growth.
func TestMemory(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	const limit = 512 << 20
	size := int64(700 << 20)
	if os.Getenv("TARN_MEMORY_TEST") == "full" {
		size = 4 * limit
	}
	n := testproc.Start(t, "--memory-limit", strconv.Itoa(limit))
	cmd := n.Command(
		"ingest", "big", "-", "--create", "--format", "csv", "--partition-by", "day(at)", "--sort-by", "id",
	)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	rows := writeCSV(t, in, size)
	// not its rusage, which begins with the peak of the process that forked it: this one
	client := testproc.MemoryBytes(t, cmd.Process.Pid, "VmHWM")
	in.Close()
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, &log)
	}
	if client > limit {
		t.Errorf("the client's memory peaked at %d MiB; the limit is %d", client>>20, limit>>20)
	}
	n.WantQuery("SELECT count(*) FROM big", fmt.Sprint(rows))
	if got := n.PeakBytes(); got > limit {
		t.Errorf("the node's memory peaked at %d MiB; the limit is %d", got>>20, limit>>20)
	}
	t.Logf("%d MiB of CSV, %d rows: node peaked at %d MiB, client at %d", size>>20, rows, n.PeakBytes()>>20, client>>20)
}

func writeCSV(t *testing.T, w io.Writer, size int64) (rows int64) {
	t.Helper()
	fmt.Fprintln(w, "id,at,name,price")
	var chunk []byte
	for written := int64(0); written < size; {
		chunk = chunk[:0]
		for range 10000 {
			rows++
			chunk = fmt.Appendf(chunk, "%d,2024-%02d-%02d 10:%02d:00,customer number %d of the shop,%d.%02d\n",
				rows, rows%12+1, rows%28+1, rows%60, rows*7919%100003, rows%1000, rows%100)
		}
		if _, err := w.Write(chunk); err != nil {
			t.Fatal(err)
		}
		written += int64(len(chunk))
	}
	return rows
}
