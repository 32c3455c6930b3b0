package source

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/fault"
)

func TestExpand(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{
		"b.csv", "a.csv", ".hidden.csv", "sub/c.csv", "sub/.git/d.csv", "odd[1].csv", "README.txt", "LICENSE",
		"notes.md", "_SUCCESS", "sub/e.csv.gz.part", "sub/f.json.0f3a9c1b.partial", "g.parquet._COPYING_",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		patterns, want []string
	}{
		{[]string{""}, []string{"a.csv", "b.csv", "odd[1].csv", "sub/c.csv"}},
		{[]string{"*.csv"}, []string{"a.csv", "b.csv", "odd[1].csv"}},
		{[]string{"b.csv", "*.csv"}, []string{"b.csv", "a.csv", "odd[1].csv"}},
		{[]string{".h*"}, []string{".hidden.csv"}},
		{[]string{"odd[1].csv"}, []string{"odd[1].csv"}},
		{[]string{"s*"}, []string{"sub/c.csv"}},
		{[]string{"README.txt", "notes.md"}, []string{"README.txt", "notes.md"}},
	} {
		var patterns, want []string
		for _, p := range c.patterns {
			patterns = append(patterns, filepath.Join(dir, p))
		}
		for _, w := range c.want {
			want = append(want, filepath.Join(dir, w))
		}
		if got, err := Expand(patterns); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", c.patterns, got, err, want)
		}
	}
	for _, p := range []string{filepath.Join(dir, "x*.csv"), filepath.Join(dir, "nothing.csv"), t.TempDir()} {
		if _, err := Expand([]string{p}); !fault.IsCode(err, fault.BadInput) {
			t.Errorf("%s: got %v; want BAD_INPUT", p, err)
		}
	}
	if got, err := Expand([]string{"-"}); err != nil || !slices.Equal(got, []string{"-"}) {
		t.Errorf("-: got %v, %v", got, err)
	}
}

func TestExpandRejectsBrokenLink(t *testing.T) {
	for _, target := range []string{"missing", "link.csv"} {
		dir := t.TempDir()
		link := filepath.Join(dir, "link.csv")
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
		for _, pattern := range []string{link, filepath.Join(dir, "*.csv")} {
			if _, err := Expand([]string{pattern}); !fault.IsCode(err, fault.BadInput) {
				t.Errorf("%s, with a link to %s: got %v; want BAD_INPUT", pattern, target, err)
			}
		}
	}
}

// TestFormatBySight reads the same rows under names that say nothing or
// little, packed and plain.
func TestFormatBySight(t *testing.T) {
	const text = "a,b\n1,x\n2,y\n"
	var packed, strong bytes.Buffer
	gz := gzip.NewWriter(&packed)
	io.WriteString(gz, text)
	gz.Close()
	zs, err := zstd.NewWriter(&strong)
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(zs, text)
	zs.Close()
	for name, data := range map[string][]byte{
		"plain":     []byte(text),
		"x.csv.gz":  packed.Bytes(),
		"gz":        packed.Bytes(),
		"x.csv.zst": strong.Bytes(),
		"json":      []byte(`[{"a":1,"b":"x"},{"a":2,"b":"y"}]`),
	} {
		_, batches, err := readText(t, name, string(data), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		wantRows(t, batches, "1|x", "2|y")
	}
	for name, data := range map[string][]byte{
		"parquet": seedParquet(0),
		"file":    seedArrow(true),
		"stream":  seedArrow(false),
		"avro":    seedAvro(nil),
	} {
		_, batches, err := readText(t, name, string(data), Options{})
		if err != nil || countRows(batches) != 3 {
			t.Errorf("%s: got %d rows, %v; want 3", name, countRows(batches), err)
		}
	}
}

func TestRefusedEarly(t *testing.T) {
	for name, c := range map[string]struct{ file, text, format, want string }{
		"parquet called csv": {"x.csv", string(seedParquet(0)), "", "--format parquet"},
		"no text":            {"x", "ab\x00\x01", "", "is not text"},
		"no such format":     {"x", "a", "parqet", `did you mean "parquet"?`},
		"empty":              {"x.csv", "", "", "no columns to infer"},
		"half a gzip":        {"x.csv", "\x1f\x8b\x08\x00\x00", "", "gzip"},
		"cut-off parquet":    {"x.parquet", string(seedParquet(0)[:50]), "", "x.parquet"},
	} {
		_, _, err := readText(t, c.file, c.text, Options{Format: c.format})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v; want %s", name, err, c.want)
		}
	}
	if _, err := Open(context.Background(), t.TempDir(), Options{}); !fault.IsCode(err, fault.BadInput) {
		t.Errorf("a directory: got %v; want BAD_INPUT", err)
	}
}

func TestCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	s, err := OpenReader(ctx, strings.NewReader("a\n1\n"), "x.csv", Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	cancel()
	if _, err := drainCount(s); err != context.Canceled {
		t.Errorf("got %v; want context canceled", err)
	}
}

// endless yields rows made on the way, so that only the reader needs memory.
type endless struct {
	head, row string
	left      int // rows
	buf       []byte
}

func (e *endless) Read(p []byte) (int, error) {
	if len(e.buf) == 0 {
		if e.left == 0 {
			return 0, io.EOF
		}
		n := min(e.left, 1000)
		e.left -= n
		e.buf = []byte(e.head + strings.Repeat(e.row, n))
		e.head = ""
	}
	n := copy(p, e.buf)
	e.buf = e.buf[n:]
	return n, nil
}

// TestBoundedMemory streams 256 MiB of each format and wants that no more than a few batches
// of it are alive at any time.
func TestBoundedMemory(t *testing.T) {
	want := 256 << 10
	if testing.Short() {
		want >>= 1 // more than 128 MiB, or the test could not fail
	}
	cell := strings.Repeat("x", 1000)
	for name, e := range map[string]*endless{
		"x.csv":    {head: "n,s\n", row: "1," + cell + "\n", left: want},
		"x.ndjson": {row: fmt.Sprintf("{\"n\":1,\"s\":%q}\n", cell), left: want},
	} {
		s, err := OpenReader(context.Background(), e, name, Options{})
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		rows := int64(0)
		for b, err := range s.Batches() {
			if err != nil {
				t.Fatal(err)
			}
			rows += b.NumRows()
			n++
			if n%8 == 0 {
				runtime.GC()
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				if m.HeapAlloc > 128<<20 {
					t.Fatalf("%s: %d MiB alive after %d rows; want at most 128", name, m.HeapAlloc>>20, rows)
				}
			}
		}
		s.Close()
		if rows != int64(want) {
			t.Errorf("%s: got %d rows; want %d", name, rows, want)
		}
	}
}

// TestNoTemporarySpace reads a Parquet file from a pipe, which needs a temporary copy. Without a place
// for it the machine lacks something; neither the file nor Tarn is at fault.
func TestNoTemporarySpace(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	_, err := OpenReader(t.Context(), strings.NewReader("PAR1, and more"), "x.parquet", Options{})
	if hint := fault.FromError(err).Hint; !fault.IsCode(err, fault.Unavailable) || !strings.Contains(hint, "TMPDIR") {
		t.Errorf("without the directory: %v, %s; want UNAVAILABLE and TMPDIR", err, hint)
	}

	full := (&inputStream{name: "x.parquet"}).spoolError(&os.PathError{
		Op:   "write",
		Path: "/tmp/tarn-spool-1",
		Err:  syscall.ENOSPC,
	})
	hint := fault.FromError(full).Hint
	if !fault.IsCode(full, fault.DiskFull) || fault.ExitCode(full) != 10 || !strings.Contains(hint, "TMPDIR") {
		t.Errorf("with a full directory: %v, %s; want DISK_FULL and TMPDIR", full, hint)
	}
}
