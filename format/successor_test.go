package format

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/internal/schema"
)

// successorOf writes one column of a batch, and takes the others from base.
func successorOf(t *testing.T, base []byte, s *schema.Schema, batch arrow.RecordBatch, column int) ([]byte, error) {
	t.Helper()
	own := &schema.Schema{Fields: s.Fields[column : column+1]}
	var file bytes.Buffer
	w, err := NewWriter(&file, own, testInfo, Options{})
	if err != nil {
		t.Fatal(err)
	}
	values := batch.Column(column)
	if err := w.Write(array.NewRecordBatch(own.Arrow(), []arrow.Array{values}, batch.NumRows())); err != nil {
		t.Fatal(err)
	}
	_, err = w.CloseAsSuccessor(t.Context(), open(t, base), s)
	return file.Bytes(), err
}

func wantSameBlocks(t *testing.T, file, like []byte) {
	t.Helper()
	got, err := readAll(file)
	if err != nil {
		t.Fatal(err)
	}
	want, err := readAll(like)
	if err != nil {
		t.Fatal(err)
	}
	isSame := func(a, b []arrow.Array) bool { return slices.EqualFunc(a, b, identical) }
	if !slices.EqualFunc(got, want, isSame) {
		t.Error("the successor has other values than a segment that is written whole")
	}
}

func TestSuccessor(t *testing.T) {
	s := allTypes(t)
	opts := Options{Lookup: []int32{s.Fields[4].ID}, Text: []int32{s.Fields[12].ID}}
	old := batchOf(s, 5, BlockRows+1000, true)
	base, _ := write(t, s, opts, old)

	const changed = 3
	columns := slices.Clone(old.Columns())
	columns[changed] = batchOf(s, 6, BlockRows+1000, true).Column(changed)
	next := array.NewRecordBatch(s.Arrow(), columns, old.NumRows())
	whole, _ := write(t, s, opts, next)

	file, err := successorOf(t, base, s, next, changed)
	if err != nil {
		t.Fatal(err)
	}
	wantSameBlocks(t, file, whole)
	if len(file) < len(whole)*99/100 {
		t.Errorf("the successor has %d bytes; want about %d, with the indexes", len(file), len(whole))
	}

	if _, err := successorOf(t, base, s, next.NewSlice(0, 10), changed); err == nil {
		t.Error("a successor has fewer rows than its base")
	}
	base[len(base)/2] ^= 4
	if _, err := successorOf(t, base, s, next, changed); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a flipped bit in the base: %v", err)
	}
}

func TestSuccessorKeepsSubcolumns(t *testing.T) {
	s, batch := batchOfArrays(shreddedArrays(t, 300)...)
	base, _ := write(t, s, Options{}, batch)
	for column := range s.Fields {
		file, err := successorOf(t, base, s, batch, column)
		if err != nil {
			t.Fatal(err)
		}
		wantSameBlocks(t, file, base)
		if got, want := subcolumnNames(t, open(t, file)), subcolumnNames(t, open(t, base)); got != want {
			t.Errorf("with column %d written again, the subcolumns are %s; want %s", column, got, want)
		}
	}
}
