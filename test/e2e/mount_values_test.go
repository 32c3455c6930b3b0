package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// oddValues are texts that engines misread in the names of directories.
const oddValues = `id,s,d
1,a/b,2024-01-01
2,100%,
3,,2024-01-02
4,007,2024-01-01
5,IT,2024-01-01
6,a b,2024-01-01
7,2020-01-01,2024-01-01
8,true,2024-01-01
9,1e3,2024-01-01
10,ü,2024-01-01
`

// loadOddValues loads the values into a new table.
func loadOddValues(t *testing.T, n *testproc.Node, table, partitionBy string) {
	t.Helper()
	r := n.TryInput(oddValues, "ingest", table, "-", "--format", "csv", "--create", "--types",
		"id=int64,s=string,d=date", "--partition-by", partitionBy)
	if r.Status != 0 {
		t.Fatal(r.Stderr)
	}
}

// oddPartitions are tables and what they are partitioned by.
var oddPartitions = map[string]string{"texts": "s", "dates": "d", "both": "s, d"}

// TestIngestOfACopiedMount: the directories of a copy have names that are no
// columns, such as s_part=_007.
func TestIngestOfACopiedMount(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	for table, by := range oddPartitions {
		loadOddValues(t, n, table, by)
	}

	dir := n.Mount()
	for table := range oddPartitions {
		copied := filepath.Join(t.TempDir(), table)
		if err := os.CopyFS(copied, os.DirFS(filepath.Join(dir, table))); err != nil {
			t.Fatal(err)
		}
		n.Tarn("ingest", table+"_new", copied, "--create")
		n.Tarn("table", "create", table+"_known", "--schema", "id int64, s string, d date")
		n.Tarn("ingest", table+"_known", copied)
		want := n.Query("SELECT * FROM " + table + " ORDER BY id")
		for _, again := range []string{"_new", "_known"} {
			if got := n.Query("SELECT * FROM " + table + again + " ORDER BY id"); got != want {
				t.Errorf("%s%s has\n%s\nwant\n%s", table, again, got, want)
			}
		}
	}
}

// TestDamagedSegmentThroughTheMount: an engine reports a part that cannot be
// read, instead of the rows of the others.
func TestDamagedSegmentThroughTheMount(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	loadOddValues(t, n, "texts", "s")
	files := "'" + n.Mount() + "/texts/**/*.parquet'"
	disk := testshard.Mount(t, filepath.Join(n.Dir, "disks", "0"))
	segments := testshard.Segments(t, disk)
	if len(segments) < 2 {
		t.Fatalf("%d segments; want several", len(segments))
	}
	testshard.Flip(t, disk, segments[0], 100)

	if rows, err := duckTry("SELECT count(*) FROM read_parquet(" + files + ")"); err == nil {
		t.Errorf("DuckDB counts %s rows beside a damaged segment; want an error", rows)
	}
	if clickhouse := startClickHouse(t); clickhouse != nil {
		if rows, err := clickhouse.try("SELECT count(*) FROM file(" + files + ", Parquet, 'id Int64')"); err == nil {
			t.Errorf("ClickHouse counts %s rows beside a damaged segment; want an error", rows)
		}
	}
}
