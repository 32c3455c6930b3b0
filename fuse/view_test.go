package fuse

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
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
	dir := filepath.Join(mountLake(l, l.c, Options{Views: l.c}), viewsName)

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
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l := startLake(t)
	l.sql("CREATE TABLE t (n BIGINT)")
	path := filepath.Join(mountLake(l, l.c, Options{Views: l.c, Refresh: time.Hour}), viewsName, "t.parquet")

	open := kit.Must(os.Open(path))
	l.sql("INSERT INTO t VALUES (1)")
	if rows := rowsInFile(path); rows != 0 {
		t.Errorf("while the file is open, it has %d rows; want 0", rows)
	}
	kit.NoError(t, open.Close())
	if rows := rowsInFile(path); rows != 1 {
		t.Errorf("after it was closed, it has %d rows; want 1", rows)
	}
}

func TestViewResultsOfThreads(t *testing.T) {
	results := viewResults{last: map[resultKey]*viewResult{}}
	caller, worker, stranger := callerID{1, 1}, callerID{1, 2}, callerID{3, 3}
	r := results.add("v", caller, []byte("rows"), time.Hour)
	if results.reuse("v", caller) != r || results.reuse("v", stranger) != nil {
		t.Error("only its own process must get a result between stat and open")
	}

	_, release := results.open(r)
	release()
	if results.reuse("v", worker) != r || results.reuse("v", caller) != nil {
		t.Error("only the other threads must get a result that was closed")
	}
	results.add("v", caller, []byte("new"), time.Hour)
	if content, _ := results.open(r); content != nil || results.bytes() != 3 {
		t.Errorf("the replaced result has %q, and all take %d bytes", content, results.bytes())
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
