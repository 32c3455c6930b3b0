package fuse

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

// shopLake has a partitioned table of two countries, an unpartitioned one and
// an empty one.
func shopLake() *fakeLake {
	l := newFakeLake()
	l.create("orders", []string{"country"}, "id int64", "country string", "note string")
	l.add("orders", 3000, val("SE"))
	l.add("orders", 5000, val("DE"))
	l.create("log", nil, "at int64", "line string")
	l.add("log", 1)
	l.create("empty", nil, "a int64")
	return l
}

var (
	sePart  = "orders/country_part=_SE/" + shopLake().partName("orders", 0)
	dePart  = "orders/country_part=_DE/" + shopLake().partName("orders", 1)
	logPart = "log/" + shopLake().partName("log", 0)
)

// files are the shopLake's parts in every tree.
func files(dir string) []string {
	var all []string
	for _, p := range []string{sePart, dePart, logPart} {
		all = append(all, filepath.Join(dir, p+".parquet"))
		for _, tree := range []string{".csv", ".ndjson", ".arrow"} {
			all = append(all, filepath.Join(dir, tree, p+tree))
		}
	}
	return all
}

func names(t testing.TB, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestLayout(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	for path, want := range map[string][]string{
		"":                               {".arrow", ".at", ".csv", ".ndjson", ".status", "empty", "log", "orders"},
		".csv":                           {"empty", "log", "orders"},
		".at":                            nil,
		"log":                            {filepath.Base(logPart) + ".parquet"},
		"orders":                         {"country_part=_DE", "country_part=_SE"},
		".arrow/orders/country_part=_SE": {filepath.Base(sePart) + ".arrow"},
	} {
		if got := names(t, filepath.Join(dir, path)); !slices.Equal(got, want) {
			t.Errorf("%q lists %q; want %q", path, got, want)
		}
	}
	treeOf(t, dir)
	if n := l.scans.Load() + l.layouts.Load(); n != 0 {
		t.Errorf("listing with sizes made %d requests for parts; want none", n)
	}
	for _, missing := range []string{
		"none", "orders/country_part=_FI", logPart, logPart + ".csv", ".csv/.at", ".csv/.status", "orders/.csv",
		".csv/.arrow", "..csv",
	} {
		if _, err := os.Stat(filepath.Join(dir, missing)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("stat %s: %v; want that it is not there", missing, err)
		}
	}
}

func TestAttributes(t *testing.T) {
	l := shopLake()
	l.tables["orders"].segments[0].DeletionBytes = 1600 // beside 24,000 bytes of rows
	dir := mountLake(t, l, Options{})
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, sePart+".parquet"), &st); err != nil {
		t.Fatal(err)
	}
	if want := epoch.Add(2e9); st.Mtim.Nano() != want.UnixNano() || st.Ctim.Nano() != want.UnixNano() {
		t.Errorf("mtime %d; want that of the commit, %d", st.Mtim.Nano(), want.UnixNano())
	}
	if st.Mode != syscall.S_IFREG|0o644 || st.Nlink != 1 || st.Blocks != 50 {
		t.Errorf("mode %o, %d links, %d blocks; want 100644, 1 and 50", st.Mode, st.Nlink, st.Blocks)
	}
	ino := st.Ino
	if err := unix.Stat(filepath.Join(dir, "orders"), &st); err != nil {
		t.Fatal(err)
	}
	if st.Mode != syscall.S_IFDIR|0o755 || st.Mtim.Nano() != epoch.Add(3e9).UnixNano() {
		t.Errorf("directory has mode %o and time %d", st.Mode, st.Mtim.Nano())
	}
	again := mountLake(t, l, Options{})
	if err := unix.Stat(filepath.Join(again, sePart+".parquet"), &st); err != nil {
		t.Fatal(err)
	}
	if st.Ino != ino {
		t.Errorf("inode %d in another mount; want %d", st.Ino, ino)
	}
	var vfs unix.Statfs_t
	if err := unix.Statfs(dir, &vfs); err != nil {
		t.Fatal(err)
	}
	if vfs.Bsize != 4096 || vfs.Namelen != 255 || vfs.Bavail != 0 {
		t.Errorf("statfs says %+v", vfs)
	}
}

func TestXattrs(t *testing.T) {
	dir := mountLake(t, shopLake(), Options{})
	name := filepath.Join(dir, dePart+".parquet")
	buf := make([]byte, 1000)
	n, err := unix.Listxattr(name, buf)
	if err != nil {
		t.Fatal(err)
	}
	got, want := string(buf[:n]),
		"user.tarn.table\x00user.tarn.segment\x00user.tarn.rows\x00user.tarn.version\x00user.tarn.checksum\x00"
	if got != want {
		t.Errorf("attributes %q; want %q", got, want)
	}
	for attr, want := range map[string]string{
		"user.tarn.table": "orders", "user.tarn.segment": "00000001-00000002", "user.tarn.rows": "5000",
		"user.tarn.version": "3", "user.tarn.checksum": fmt.Sprintf("%032x", 8000),
	} {
		n, err := unix.Getxattr(name, attr, buf)
		if err != nil || string(buf[:n]) != want {
			t.Errorf("%s = %q, %v; want %q", attr, buf[:max(n, 0)], err, want)
		}
	}
	if n, err := unix.Getxattr(name, "user.tarn.table", nil); n != len("orders") || err != nil {
		t.Errorf("size of user.tarn.table = %d, %v; want 6", n, err)
	}
	if _, err := unix.Getxattr(name, "user.tarn.table", buf[:2]); err != unix.ERANGE {
		t.Errorf("into 2 bytes: %v; want ERANGE", err)
	}
	for _, path := range []string{name, filepath.Dir(name)} {
		if _, err := unix.Getxattr(path, "user.other", buf); err != unix.ENODATA {
			t.Errorf("user.other of %s: %v; want ENODATA", path, err)
		}
		if _, err := unix.Getxattr(path, "security.selinux", buf); err != unix.EOPNOTSUPP {
			t.Errorf("security.selinux of %s: %v; want EOPNOTSUPP", path, err)
		}
	}
}

// TestSizesAreExact reads every file by every pattern, also those of segments
// that must be measured.
func TestSizesAreExact(t *testing.T) {
	for _, unsized := range []bool{false, true} {
		t.Run(fmt.Sprintf("unsized=%t", unsized), func(t *testing.T) {
			l := shopLake()
			l.unsized = unsized
			l.add("log", 70_000)
			dir := mountLake(t, l, Options{})
			files := append(files(dir), logFiles(dir, l.partName("log", 1))...)
			text, err := helper("read", files...).Output()
			if err != nil {
				t.Fatal(err)
			}
			out := strings.NewReader(string(text))
			for _, name := range files {
				want := ""
				for _, pattern := range readPatterns {
					var size, n int64
					var sum string
					if _, err := fmt.Fscanln(out, &size, &n, &sum); err != nil {
						t.Fatal(err)
					}
					if size != n || size == 0 {
						t.Errorf("%s: %s: stat says %d bytes; read %d", name, pattern, size, n)
					}
					if want == "" {
						want = sum
					}
					if sum != want {
						t.Errorf("%s: %s reads other bytes", name, pattern)
					}
				}
			}
		})
	}
}

// logFiles returns the files of a part of the table log.
func logFiles(dir, name string) []string {
	all := []string{filepath.Join(dir, "log", name+".parquet")}
	for _, tree := range []string{".csv", ".ndjson", ".arrow"} {
		all = append(all, filepath.Join(dir, tree, "log", name+tree))
	}
	return all
}

// TestHole: the unused bytes of a Parquet file are a hole of zeros, and CSV has none.
func TestHole(t *testing.T) {
	dir := mountLake(t, shopLake(), Options{})
	for name, sparse := range map[string]bool{dePart + ".parquet": true, ".csv/" + dePart + ".csv": false} {
		f, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		all, err := io.ReadAll(f)
		if err != nil {
			t.Fatal(err)
		}
		hole, err := f.Seek(0, unix.SEEK_HOLE)
		if err != nil || (hole < int64(len(all))) != sparse {
			t.Fatalf("%s: a hole at %d of %d bytes, %v", name, hole, len(all), err)
		}
		data, err := f.Seek(hole, unix.SEEK_DATA)
		if (sparse && (err != nil || data <= hole || len(bytes.Trim(all[hole:data], "\x00")) > 0)) ||
			(!sparse && !errors.Is(err, unix.ENXIO)) {
			t.Errorf("%s: data at %d behind the hole at %d, %v", name, data, hole, err)
		}
	}
}

// TestEmptyTable: a file without rows tells the columns, until the table has rows.
func TestEmptyTable(t *testing.T) {
	l := shopLake()
	dir := filepath.Join(mountLake(t, l, Options{}), ".csv", "empty")
	got := names(t, dir)
	if len(got) != 1 {
		t.Fatalf("an empty table lists %q", got)
	}
	if text, err := os.ReadFile(filepath.Join(dir, got[0])); err != nil || string(text) != "a\n" {
		t.Errorf("%s has %q, %v; want the header", got[0], text, err)
	}
	l.add("empty", 1)
	if got, want := names(t, dir), []string{l.partName("empty", 0) + ".csv"}; !slices.Equal(got, want) {
		t.Errorf("with a row it lists %q; want %q", got, want)
	}
}

func TestRowsAreThoseOfTheSegment(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	want := l.tables["orders"].segments[1].rows
	parquetFile, err := file.OpenParquetFile(filepath.Join(dir, dePart+".parquet"), false)
	if err != nil {
		t.Fatal(err)
	}
	defer parquetFile.Close()
	r, err := pqarrow.NewFileReader(parquetFile, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
	if err != nil {
		t.Fatal(err)
	}
	table, err := r.ReadTable(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	wantTable := array.NewTableFromRecords(want.Schema(), []arrow.RecordBatch{want})
	sameTable(t, "parquet", table, wantTable)

	f, err := os.Open(filepath.Join(dir, ".arrow", dePart+".arrow"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	arrowFile, err := ipc.NewFileReader(f)
	if err != nil {
		t.Fatal(err)
	}
	defer arrowFile.Close()
	var batches []arrow.RecordBatch
	for i := range arrowFile.NumRecords() {
		b, err := arrowFile.RecordBatchAt(i)
		if err != nil {
			t.Fatal(err)
		}
		batches = append(batches, b)
	}
	sameTable(t, "arrow", array.NewTableFromRecords(arrowFile.Schema(), batches), wantTable)

	text, err := os.ReadFile(filepath.Join(dir, ".csv", dePart+".csv"))
	if err != nil {
		t.Fatal(err)
	}
	lines, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := len(lines), int(want.NumRows())+1; got != want {
		t.Errorf("csv has %d lines; want %d", got, want)
	}
	if got, want := lines[0], []string{"id", "country", "note"}; !slices.Equal(got, want) {
		t.Errorf("csv begins with %q; want %q", got, want)
	}
	if got, want := lines[2][0], fmt.Sprint(want.Column(0).(*array.Int64).Value(1)); got != want {
		t.Errorf("csv says id %s in the second row; want %s", got, want)
	}
}

func sameTable(t *testing.T, what string, got, want arrow.Table) {
	t.Helper()
	if got.NumRows() != want.NumRows() || got.NumCols() != want.NumCols() {
		t.Fatalf("%s has %d rows of %d columns; want %d of %d",
			what, got.NumRows(), got.NumCols(), want.NumRows(), want.NumCols())
	}
	for i := range int(want.NumCols()) {
		g, err1 := array.Concatenate(got.Column(i).Data().Chunks(), memory.DefaultAllocator)
		w, err2 := array.Concatenate(want.Column(i).Data().Chunks(), memory.DefaultAllocator)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		if !array.Equal(g, w) {
			t.Errorf("%s: column %d differs", what, i)
		}
	}
}

func TestNewCommitsShow(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	open, err := os.Open(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	if _, err := open.Readdirnames(1); err != nil { // the listing is taken here
		t.Fatal(err)
	}
	l.add("log", 10)
	l.create("another", nil, "a int64")
	got, want := names(t, filepath.Join(dir, "log")),
		[]string{l.partName("log", 0) + ".parquet", l.partName("log", 1) + ".parquet"}
	if !slices.Equal(got, want) {
		t.Errorf("after a commit log lists %q; want %q", got, want)
	}
	if got := names(t, dir); !slices.Contains(got, "another") {
		t.Errorf("a new table is not among %q", got)
	}
	if more, _ := open.Readdirnames(10); len(more) != 0 {
		t.Errorf("an open listing grew by %q", more)
	}
}

// TestEvolvedSchemaIsAnotherFile: all files of a directory have one schema, and
// an open file keeps the old one.
func TestEvolvedSchemaIsAnotherFile(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	old := filepath.Join(dir, ".csv", logPart+".csv")
	before, err := os.ReadFile(old)
	if err != nil {
		t.Fatal(err)
	}
	l.addColumn("log", "level", arrow.PrimitiveTypes.Int64)
	l.add("log", 2)
	got := names(t, filepath.Join(dir, ".csv/log"))
	want := []string{l.partName("log", 0) + ".csv", l.partName("log", 1) + ".csv"}
	if !slices.Equal(got, want) || want[0] == filepath.Base(old) {
		t.Errorf("log lists %q; want %q", got, want)
	}
	if after, err := os.ReadFile(old); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the old file now reads %q, %v; want %q", after, err, before)
	}
	after, err := os.ReadFile(filepath.Join(dir, ".csv/log", want[0]))
	if err != nil || !strings.HasPrefix(string(after), "at,line,level\n") {
		t.Errorf("the new file reads %q, %v", after, err)
	}
}

// TestGoneFromTheListingStaysReadable: query engines list files first and open
// them later.
func TestGoneFromTheListingStaysReadable(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	se := filepath.Join(dir, sePart+".csv")
	de := filepath.Join(dir, dePart+".parquet")
	se = strings.Replace(se, dir, dir+"/.csv", 1)
	names(t, filepath.Join(dir, "orders"))
	l.remove("orders", "00000001-00000001", "00000001-00000002")
	if got := names(t, filepath.Join(dir, "orders")); len(got) != 1 || !strings.HasPrefix(got[0], "part-empty-") {
		t.Errorf("orders lists %q after all was removed", got)
	}
	if _, err := os.ReadFile(se); err != nil {
		t.Errorf("a part that was listed a moment ago: %v", err)
	}
	if err := os.WriteFile(de, nil, 0o644); !errors.Is(err, syscall.EROFS) {
		t.Errorf("write to it: %v; want EROFS", err)
	}
	known := filepath.Join(dir, logPart+".parquet")
	if _, err := os.ReadFile(known); err != nil {
		t.Fatal(err)
	}
	l.drop("log")
	if got := names(t, dir); slices.Contains(got, "log") {
		t.Errorf("a dropped table is still listed: %q", got)
	}
	if _, err := os.ReadFile(known); !errors.Is(err, syscall.ESTALE) {
		t.Errorf("a cached file of a dropped table: %v; want ESTALE", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "log/part-00000001-00000009.parquet")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that never was: %v", err)
	}
}

func TestLakeDown(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{OutageTimeout: time.Nanosecond})
	known := filepath.Join(dir, logPart+".parquet")
	before, err := os.ReadFile(known)
	if err != nil {
		t.Fatal(err)
	}
	l.setDown(fault.Errorf(fault.Unavailable, "no node"))
	if _, err := os.ReadDir(filepath.Join(dir, "orders")); !errors.Is(err, syscall.EIO) {
		t.Errorf("listing without a node: %v; want EIO", err)
	}
	if after, err := os.ReadFile(known); err != nil || !bytes.Equal(before, after) {
		t.Errorf("a file that is cached: %d bytes, %v; want the %d of before", len(after), err, len(before))
	}
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("the mount itself: %v", err)
	}
	l.setDown(nil)
	if got := names(t, filepath.Join(dir, "orders")); len(got) != 2 {
		t.Errorf("after the node came back: %q", got)
	}
}

func TestWrongRowsAreAnError(t *testing.T) {
	l := shopLake()
	l.extra.Store(1)
	dir := mountLake(t, l, Options{})
	if _, err := os.ReadFile(filepath.Join(dir, logPart+".parquet")); !errors.Is(err, syscall.EIO) {
		t.Errorf("a scan with too many rows: %v; want EIO", err)
	}
	l.extra.Store(0)
	if _, err := os.ReadFile(filepath.Join(dir, logPart+".parquet")); err != nil {
		t.Errorf("the next try: %v", err)
	}
}

func TestConcurrentReaders(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{MemoryBytes: 1}) // everything evicts everything
	sums := sync.Map{}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range kit.Size(2, 5) {
				for _, name := range files(dir) {
					data, err := os.ReadFile(name)
					if err != nil {
						t.Error(err)
						continue
					}
					sum := sha256.Sum256(data)
					if first, loaded := sums.LoadOrStore(name, sum); loaded && first != sum {
						t.Errorf("%s changed", name)
					}
				}
			}
		})
	}
	wg.Go(func() {
		for range 20 {
			l.add("log", 5)
			if _, err := os.ReadDir(filepath.Join(dir, "log")); err != nil {
				t.Error(err)
			}
		}
	})
	wg.Wait()
}

// TestOneRenderForAll: a killed reader returns, and the rendering continues for
// the others.
func TestOneRenderForAll(t *testing.T) {
	l := shopLake()
	l.started = make(chan string, 10)
	l.hold = make(chan struct{})
	dir := mountLake(t, l, Options{})
	name := filepath.Join(dir, ".csv", logPart+".csv")
	killed := exec.Command("cat", name)
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	<-l.started
	patient := exec.Command("cat", name)
	if err := patient.Start(); err != nil {
		t.Fatal(err)
	}
	killed.Process.Kill()
	killed.Wait() // returns only if the mount lets the caller go
	close(l.hold)
	if err := patient.Wait(); err != nil {
		t.Errorf("the patient reader: %v", err)
	}
	if n := l.scans.Load(); n != 1 {
		t.Errorf("%d scans; want 1", n)
	}
}

// TestMeasuredOnce: a listing has parts without stored sizes measured in the background, and the next mount knows their
// sizes.
func TestMeasuredOnce(t *testing.T) {
	l := newFakeLake()
	l.unsized = true
	l.create("t", nil, "a int64")
	for range 8 {
		l.add("t", 10)
	}
	l.measured = make(chan string, 100)
	opts := Options{CacheDir: t.TempDir()}
	dir := filepath.Join(mountLake(t, l, opts), ".csv", "t")
	for range names(t, dir) {
		<-l.measured
	}

	first := treeOf(t, dir)
	if again := treeOf(t, filepath.Join(mountLake(t, l, opts), ".csv", "t")); !slices.Equal(first, again) {
		t.Errorf("the next mount has %q; want %q", again, first)
	}
	if n := l.layouts.Load(); n != 8 {
		t.Errorf("%d requests for layouts; want 8", n)
	}
}

// TestOlderVersions reads the tree .at by version and by time.
func TestOlderVersions(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	want, err := os.ReadFile(filepath.Join(dir, ".csv", sePart+".csv"))
	if err != nil {
		t.Fatal(err)
	}
	l.remove("orders", "00000001-00000001")
	l.addColumn("orders", "later", arrow.PrimitiveTypes.Int64)

	for path, want := range map[string][]string{
		"3":                             {".arrow", ".csv", ".ndjson", "orders"},
		"3/orders":                      {"country_part=_DE", "country_part=_SE"},
		"4/orders":                      {"country_part=_DE"},
		"2025-03-01T12:00:02.5Z/orders": {"country_part=_SE"},
		"2025-02-01/.csv":               nil,
	} {
		if got := names(t, filepath.Join(dir, ".at", path)); !slices.Equal(got, want) {
			t.Errorf(".at/%s lists %q; want %q", path, got, want)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, ".at/2/.csv", sePart+".csv")); err != nil || !bytes.Equal(got, want) {
		t.Errorf("a part of version 2 has %d bytes, %v; want the %d of then", len(got), err, len(want))
	}
	for _, missing := range []string{"0", "-1", "soon", "9999-01-01", "0001-01-01", "99/orders", "3/.at", "3/.status"} {
		if _, err := os.Stat(filepath.Join(dir, ".at", missing)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("stat .at/%s: %v; want that it is not there", missing, err)
		}
	}
}

// TestExpiredTimeIsNotEmpty: a table that existed at a time but no longer retains it is listed, and cannot be read.
func TestExpiredTimeIsNotEmpty(t *testing.T) {
	l := shopLake()
	versions := l.tables["orders"].versions
	versions[len(versions)-1].Created = epoch.Add(-time.Hour)
	then := filepath.Join(mountLake(t, l, Options{}), ".at", epoch.Add(-time.Minute).Format(time.RFC3339))
	if got := names(t, then); !slices.Contains(got, "orders") || slices.Contains(got, "log") {
		t.Errorf("got %q; want orders, but not log, which was created later", got)
	}
	if _, err := os.ReadDir(filepath.Join(then, "orders")); !errors.Is(err, syscall.ESTALE) {
		t.Errorf("got %v; want ESTALE", err)
	}
}

func TestVersionInsideTransaction(t *testing.T) {
	l := shopLake()
	l.tables["log"].partial = 2
	dir := filepath.Join(mountLake(t, l, Options{}), ".at/2/log")
	files, err := os.ReadDir(dir)
	if len(files) != 1 || !errors.Is(err, syscall.EINVAL) {
		t.Fatalf("got %v, %v; want a placeholder and EINVAL", files, err)
	}
	if _, err := os.ReadFile(filepath.Join(dir, files[0].Name())); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("reading the placeholder: %v; want EINVAL", err)
	}
}

// TestManyOlderVersions: a view that has dropped its snapshots loads them again.
func TestManyOlderVersions(t *testing.T) {
	l := shopLake()
	for range 2 * loadedViews {
		l.add("log", 1)
	}
	dir := mountLake(t, l, Options{Refresh: time.Hour})
	for round := 1; round <= 2; round++ {
		for version := 2; version < 2+2*loadedViews; version++ {
			if got := names(t, filepath.Join(dir, ".at", fmt.Sprint(version), "log")); len(got) != version-1 {
				t.Errorf("version %d lists %q", version, got)
			}
		}
		if n := l.lists.Load(); n != int64(round*2*loadedViews) {
			t.Errorf("%d lists of segments after round %d; want one for each version and round", n, round)
		}
	}
}

// TestPartComesBack: after a rollback a part is read at its new version, although the kernel has kept its inode.
func TestPartComesBack(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	name := filepath.Join(dir, logPart+".parquet")
	if _, err := os.Stat(name); err != nil {
		t.Fatal(err)
	}
	l.remove("log", "00000001-00000001")
	names(t, filepath.Join(dir, "log"))

	l.mu.Lock()
	f := l.tables["log"]
	f.segments[0].removed = 0
	f.segments[0].Added = f.commit(nil) // older versions no longer have it
	l.mu.Unlock()
	if _, err := os.ReadFile(name); err != nil {
		t.Error(err)
	}
}

// TestStatus: the file has its size, and tells what went wrong.
func TestStatus(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{OutageTimeout: time.Nanosecond})
	read := func() (s mountStatus) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(dir, statusName))
		if err == nil {
			err = json.Unmarshal(text, &s)
		}
		if err != nil || len(text) != statusBytes {
			t.Fatalf("%d bytes, %v", len(text), err)
		}
		return s
	}
	if s := read(); s.Cluster != "ok" || s.Tables != 3 || s.Failures != 0 {
		t.Errorf("status %+v", s)
	}

	l.setDown(fault.Errorf(fault.Unavailable, "no node %s", strings.Repeat("\x01", statusBytes)))
	if _, err := os.ReadDir(dir); err == nil {
		t.Error("a listing without a node")
	}
	if s := read(); !strings.Contains(s.Cluster, "no node") || s.Failures == 0 || s.LastFailure.Operation != "list" {
		t.Errorf("status without a node: %+v", s)
	}
}

// TestKeptListings: the kernel keeps the listing of a partition, but each handle has the names of its own time.
func TestKeptListings(t *testing.T) {
	l := shopLake()
	dir := filepath.Join(mountLake(t, l, Options{}), "log")
	var open []*os.File
	for i := 1; i <= 20; i++ {
		for range 3 {
			if got := names(t, dir); len(got) != i {
				t.Fatalf("%d parts are listed; want %d", len(got), i)
			}
		}
		if i > 10 {
			f, err := os.Open(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			open = append(open, f)
		}
		l.add("log", 1)
	}
	for i, f := range open {
		if got, err := f.Readdirnames(0); err != nil || len(got) != 11+i {
			t.Errorf("an open directory lists %d parts, %v; want %d", len(got), err, 11+i)
		}
	}
}

func TestLocksAreLocal(t *testing.T) {
	dir := mountLake(t, shopLake(), Options{})
	f, err := os.Open(filepath.Join(dir, logPart+".parquet"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	g, err := os.Open(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("flock: %v", err)
	}
	if err := unix.Flock(int(g.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != unix.EWOULDBLOCK {
		t.Errorf("second flock: %v; want EWOULDBLOCK", err)
	}
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &lock); err != nil {
		t.Errorf("fcntl lock: %v", err)
	}
}
