package fuse

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/parquet/file"

	"github.com/tarnlake/tarn/test/kit"
)

func rowsInFile(path string) int64 {
	content := kit.Must(os.ReadFile(path))
	return kit.Must(file.NewParquetReader(bytes.NewReader(content))).NumRows()
}

// These tests read tables through .views, because a view needs tarn-sqld. test/engines/test_mount_views.py has
// real ones.

func TestNamesOfViews(t *testing.T) {
	l := startLake(t)
	l.sql(`CREATE TABLE "a?b" (n BIGINT)`)
	l.sql(`INSERT INTO "a?b" VALUES (1), (2)`)
	dir := filepath.Join(mountLake(l, l.c, Options{Views: l.c, Refresh: time.Hour}), viewsName)

	if names := namesIn(dir); names != nil {
		t.Errorf("the directory lists %q", names)
	}
	if rows := rowsInFile(dir + "/a%3Fb.parquet"); rows != 2 {
		t.Errorf("the view has %d rows; want 2", rows)
	}
	for _, name := range []string{"none.parquet", "a%3Fb", "a%3fb.parquet", ".parquet", `"a%3Fb" LIMIT 1.parquet`} {
		if _, err := os.Stat(dir + "/" + name); !errors.Is(err, syscall.ENOENT) {
			t.Errorf("%s: %v; want ENOENT", name, err)
		}
	}
}

func TestViewChangesOnlyBetweenQueries(t *testing.T) {
	l := startLake(t)
	l.sql("CREATE TABLE t (n BIGINT)")
	path := filepath.Join(mountLake(l, l.c, Options{Views: l.c, Refresh: time.Hour}), viewsName, "t.parquet")

	open := kit.Must(os.Open(path))
	l.sql("INSERT INTO t VALUES (1)")
	kit.WantEqual(t, "the rows while the file is open", rowsInFile(path), 0)
	kit.NoError(t, open.Close())
	kit.Await(t, "the release of the file", func() bool {
		kit.Must(os.Stat(path))
		return rowsInFile(path) == 1
	})
}

func TestQueriesOfAView(t *testing.T) {
	results := viewResults{last: map[resultKey]*viewResult{}}
	key := resultKey{"v", 1}
	read := func(r *viewResult) {
		_, release := results.open(r)
		results.stat(r)
		release()
	}

	r := results.add(key, []byte("rows"), time.Hour)
	if results.reuse(resultKey{"v", 2}) != nil {
		t.Error("another process gets the result")
	}
	if read(r); results.reuse(key) != nil {
		t.Error("without a stat, the second open gets the first result")
	}

	r = results.add(key, []byte("new"), time.Hour)
	results.stat(r)
	if read(r); results.reuse(key) != r || results.bytes() != 3 {
		t.Errorf("after a stat, the second open does not get the result; all take %d bytes", results.bytes())
	}
	if results.stat(r) || results.reuse(key) != nil || results.bytes() != 0 {
		t.Error("the next stat gets the old result")
	}
}

func TestLargeViewIsRefused(t *testing.T) {
	l := startLake(t)
	l.sql("CREATE TABLE t (s VARCHAR)")
	l.sql("INSERT INTO t VALUES ('" + string(bytes.Repeat([]byte("x"), 300<<10)) + "')")
	dir := mountLake(l, l.c, Options{Views: l.c, MemoryBytes: 1 << 20})

	if _, err := os.Stat(dir + "/.views/t.parquet"); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("%v; want EFBIG", err)
	}
	if status := kit.Must(os.ReadFile(dir + "/.status")); !bytes.Contains(status, []byte("MATERIALIZED VIEW")) {
		t.Errorf("the status has no advice: %s", bytes.TrimSpace(status))
	}
}
