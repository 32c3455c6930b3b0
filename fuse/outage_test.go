package fuse

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// globbed does what DuckDB and ClickHouse do for DIR/**/*.parquet: what cannot be
// listed or has no attributes is skipped.
func globbed(dir string) (files []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		switch {
		case err != nil:
		case info.IsDir():
			files = append(files, globbed(path)...)
		default:
			files = append(files, path)
		}
	}
	return files
}

// readAll returns the first error of the files.
func readAll(files []string) error {
	for _, name := range files {
		if _, err := os.ReadFile(name); err != nil {
			return err
		}
	}
	return nil
}

// TestUnreadablePartIsListed: a part that cannot be rendered has attributes, so
// that engines do not skip it, and its open fails. The reason may be damage or
// a dead node.
func TestUnreadablePartIsListed(t *testing.T) {
	for _, unsized := range []bool{false, true} {
		l := shopLake()
		l.unsized = unsized
		l.add("orders", 10, val("DE"))
		dir := mountLake(t, l, Options{OutageTimeout: time.Nanosecond})
		for cause, want := range map[error]syscall.Errno{
			fault.Errorf(fault.Corrupt, "checksum mismatch"): syscall.EIO,
			fault.Errorf(fault.Unavailable, "no node"):       syscall.EIO,
		} {
			l.setBroken(cause)
			files := globbed(filepath.Join(dir, "orders"))
			if len(files) != 3 {
				t.Errorf("%v: a glob finds %q; want all parts", cause, files)
			}
			if err := readAll(files); !errors.Is(err, want) {
				t.Errorf("%v: reading: %v; want %v", cause, err, want)
			}
		}

		l.setBroken(nil)
		name := filepath.Join(dir, dePart+".parquet")
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(name); err != nil || info.Size() != int64(len(data)) {
			t.Errorf("after the repair: size %v, %v; want the %d bytes that were read", info, err, len(data))
		}
	}
}

// TestDroppedTableIsNotMissing: a listed part whose table was dropped is an error
// when it is opened, but not ENOENT, which some readers ignore.
func TestDroppedTableIsNotMissing(t *testing.T) {
	l := shopLake()
	dir := mountLake(t, l, Options{})
	names(t, filepath.Join(dir, "log"))
	l.drop("log")
	if err := readAll([]string{filepath.Join(dir, logPart+".parquet")}); !errors.Is(err, syscall.ESTALE) {
		t.Errorf("a part of a dropped table: %v; want ESTALE", err)
	}
}

// TestOutageIsNotSkipped: while no node answers, each table has a file that
// cannot be opened, whether it was listed before or not.
func TestOutageIsNotSkipped(t *testing.T) {
	runtime.LockOSThread() // another thread's listing could join the traversal from before the outage
	defer runtime.UnlockOSThread()

	l := shopLake()
	dir := mountLake(t, l, Options{OutageTimeout: time.Nanosecond})
	names(t, filepath.Join(dir, "orders"))
	l.setDown(fault.Errorf(fault.Unavailable, "no node"))
	for path, want := range map[string]string{
		"orders": "country_part=_DE/part-unavailable country_part=_SE/part-unavailable " +
			"country_part=_unavailable/part-unavailable",
		"log":   "part-unavailable",
		"empty": "part-unavailable",
	} {
		files := globbed(filepath.Join(dir, path))
		var found []string
		for _, name := range files {
			found = append(
				found, strings.TrimSuffix(strings.TrimPrefix(name, filepath.Join(dir, path)+"/"), ".parquet"),
			)
		}
		if !slices.Equal(found, strings.Fields(want)) {
			t.Errorf("%s: a glob finds %q; want %s", path, found, want)
		}
		if err := readAll(files); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: reading: %v; want EIO", path, err)
		}
		if _, err := os.ReadDir(filepath.Join(dir, path)); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: listing: %v; want EIO", path, err)
		}
	}
	if got, err := os.ReadDir(dir); len(got) != 8 || !errors.Is(err, syscall.EIO) {
		t.Errorf("the mount lists %d entries, %v; want the 8 that were known, and EIO", len(got), err)
	}

	l.setDown(nil)
	got := names(t, filepath.Join(dir, "orders"))
	want := []string{"country_part=_DE", "country_part=_SE"}
	if !slices.Equal(got, want) {
		t.Errorf("after the outage orders lists %q; want %q", got, want)
	}
	if err := readAll(globbed(filepath.Join(dir, "orders"))); err != nil {
		t.Errorf("after the outage: %v", err)
	}
}

// TestPartitionsOfOneVersion lists a table's directory and then its partitions,
// with a commit between the partitions.
func TestPartitionsOfOneVersion(t *testing.T) {
	l := shopLake()
	dir := filepath.Join(mountLake(t, l, Options{}), "orders")
	for i, name := range names(t, dir) {
		if got := names(t, filepath.Join(dir, name)); len(got) != 1 {
			t.Errorf("%s lists %q; want the one part of the version that was begun", name, got)
		}
		if i == 0 {
			l.add("orders", 1, val("SE"))
			l.add("orders", 1, val("DE"))
		}
	}
	if err := readAll(globbed(dir)); err != nil {
		t.Error(err)
	}
	if got := globbed(dir); len(got) != 4 {
		t.Errorf("the next glob finds %q; want 4 parts", got)
	}
}

// TestArchivedPartIsListed: rows in vaults are listed without a scan, and opening them is an error.
func TestArchivedPartIsListed(t *testing.T) {
	l := newFakeLake()
	l.create("t", nil, "a int64")
	l.add("t", 3)
	l.tables["t"].segments[0].Archived = []string{"tape"}
	root := mountLake(t, l, Options{})
	files, err := filepath.Glob(filepath.Join(root, "t", "*.parquet"))
	if err != nil || len(files) != 1 {
		t.Fatalf("%v, %v; want one file", files, err)
	}
	if info, err := os.Stat(files[0]); err != nil || info.Size() == placeholderSize {
		t.Errorf("stat: %v, %v; want its size", info, err)
	}
	if _, err := os.ReadFile(files[0]); !errors.Is(err, syscall.ENOMEDIUM) {
		t.Errorf("read: %v; want ENOMEDIUM", err)
	}
	if n := l.scans.Load(); n != 0 {
		t.Errorf("%d scans; want none", n)
	}
}
