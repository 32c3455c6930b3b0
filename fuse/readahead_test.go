package fuse

import (
	"context"
	"iter"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"golang.org/x/sys/unix"
)

// scanSpy passes each scan's query to a function.
type scanSpy struct {
	*fakeLake
	see func(*expr.Query)
}

func (l scanSpy) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	l.see(q)
	return l.fakeLake.Scan(ctx, q)
}

// TestKernelReadAheadEndsInThePadding reads the first column of several Parquet files. Its size varies, so that it ends
// at different offsets in a read-ahead window.
func TestKernelReadAheadEndsInThePadding(t *testing.T) {
	l := newFakeLake()
	l.create("t", nil, "wanted float64", "other float64")
	for rows := 64_000; rows < 128_000; rows += 8_000 {
		l.add("t", rows)
	}
	dir := mountLake(t, scanSpy{l, func(q *expr.Query) {
		if len(q.Select) != 1 || q.Select[0].Expr.String() != "wanted" {
			t.Errorf("a scan of %v reads the columns %v", q.Segments, q.Select)
		}
	}}, Options{})

	for _, name := range globbed(filepath.Join(dir, "t")) {
		if err := readFirstColumn(name); err != nil {
			t.Error(err)
		}
	}
	if l.scans.Load() == 0 {
		t.Error("no column was read")
	}
}

// TestSmallFilesDoNotWidenLargeScans reads a file without padding, in which the kernel reads ahead into other columns,
// and then one column of a large file.
func TestSmallFilesDoNotWidenLargeScans(t *testing.T) {
	l := newFakeLake()
	l.create("t", nil, "wanted float64", "other float64")
	l.add("t", 20_000)
	l.add("t", 64_000)
	var columns atomic.Int64
	dir := mountLake(t, scanSpy{l, func(q *expr.Query) { columns.Add(int64(len(q.Select))) }}, Options{})

	for i, want := range []int64{2, 1} {
		if err := readFirstColumn(filepath.Join(dir, "t", l.partName("t", i)+".parquet")); err != nil {
			t.Fatal(err)
		}
		if got := columns.Swap(0); got != want {
			t.Errorf("the scans of file %d read %d columns; want %d", i, got, want)
		}
	}
}

func readFirstColumn(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	start, err := f.Seek(int64(len("PAR1")), unix.SEEK_DATA)
	if err != nil {
		return err
	}
	end, err := f.Seek(start, unix.SEEK_HOLE)
	if err != nil {
		return err
	}
	_, err = f.ReadAt(make([]byte, end-start), start)
	return err
}
