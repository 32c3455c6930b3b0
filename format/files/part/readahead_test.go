package part_test

import (
	"bytes"
	"context"
	"iter"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// recordingLake records the number of columns in each scan, and fails the scans of a damaged column.
type recordingLake struct {
	part.Lake
	damaged string

	mu     sync.Mutex
	widths []int
}

func (l *recordingLake) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.widths = append(l.widths, len(q.Select))
	if slices.ContainsFunc(q.Select, func(i expr.Item) bool { return reflect.DeepEqual(i.Expr, expr.Col(l.damaged)) }) {
		return func(yield func(arrow.RecordBatch, error) bool) { yield(nil, fault.Errorf(fault.Corrupt, "damaged")) }
	}
	return l.Lake.Scan(ctx, q)
}

// opener returns a function that opens the segment of table t with an empty cache, as if it were the table's next file.
func opener(t *testing.T, c *rpc.Client) func(part.Lake) *part.File {
	info, err := c.Table(t.Context(), "t", expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	list, err := c.Segments(t.Context(), "t", expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	files, err := part.NewFiles(part.Parquet, info.Schema.Schema())
	if err != nil {
		t.Fatal(err)
	}

	p := part.Part{Table: "t", Segment: list.Segments[0], At: func(context.Context) expr.At { return expr.At{} }}
	return func(lake part.Lake) *part.File {
		f, err := files.Open(t.Context(), lake, p, newCache())
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
}

// readColumns reads columns of a Parquet file that has holes between them.
func readColumns(t *testing.T, f *part.File, columns ...int) (all []byte, _ error) {
	for _, column := range columns {
		var from, to int64
		for range column + 1 {
			from, _ = f.SeekData(to, false)
			to, _ = f.SeekData(from, true)
		}
		b := make([]byte, to-from)
		if _, err := f.ReadAt(t.Context(), b, from); err != nil {
			return nil, err
		}
		all = append(all, b...)
	}
	return all, nil
}

func TestOneScanRendersThePredictedColumns(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(format.BlockRows+100))
	open := opener(t, c)
	read := func(columns ...int) ([]byte, []int) {
		lake := &recordingLake{Lake: c}
		b, err := readColumns(t, open(lake), columns...)
		if err != nil {
			t.Fatal(err)
		}
		return b, lake.widths
	}

	want, first := read(3, 0, 1)
	got, second := read(3, 0, 1)
	if !slices.Equal(first, []int{1, 1, 1}) || !slices.Equal(second, []int{3}) || !bytes.Equal(got, want) {
		t.Errorf("the scans of two files have %v and %v columns; equal bytes: %t",
			first, second, bytes.Equal(got, want))
	}

	for range 8 {
		read(2)
	}
	if _, widths := read(2); !slices.Equal(widths, []int{1}) {
		t.Errorf("the scans of another query still have %v columns", widths)
	}
}

func TestDamageInAPredictedColumn(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(format.BlockRows+100))
	open := opener(t, c)
	if _, err := readColumns(t, open(c), 0, 1, 2); err != nil {
		t.Fatal(err)
	}

	f := open(&recordingLake{Lake: c, damaged: "country"})
	if _, err := readColumns(t, f, 0, 2); err != nil {
		t.Errorf("the intact columns: %v", err)
	}
	if _, err := readColumns(t, f, 1); !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("the damaged column: %v", err)
	}
}
