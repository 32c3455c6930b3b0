package format

import (
	"bytes"
	"math"
	"reflect"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// sines returns vectors, of which each seventh is null.
func sines(rows, dimensions int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, schema.VectorOf(dimensions)).(*array.ListBuilder)
	for row := range rows {
		b.Append(row%7 != 0)
		for i := 0; i < dimensions && row%7 != 0; i++ {
			b.ValueBuilder().(*array.Float32Builder).Append(float32(math.Sin(float64(row * (i + 1)))))
		}
	}
	return b.NewArray()
}

func writeVectors(a arrow.Array, dimensions, batchRows int) ([]byte, error) {
	s := &schema.Schema{
		ID:     1,
		Fields: []schema.Field{{ID: 1, Name: "v", Type: schema.VectorOf(dimensions), Nullable: true}},
	}
	var file bytes.Buffer
	w, err := NewWriter(&file, s, Info{}, Options{IndexRows: 100})
	all := array.NewRecordBatch(s.Arrow(), []arrow.Array{a}, int64(a.Len()))
	for from := 0; from < a.Len() && err == nil; from += batchRows {
		err = w.Write(all.NewSlice(int64(from), int64(min(from+batchRows, a.Len()))))
	}
	if err == nil {
		_, err = w.Close()
	}
	return file.Bytes(), err
}

func TestVectorColumn(t *testing.T) {
	for _, c := range []struct{ rows, dimensions, indexes int }{
		{1, 3, 0}, {500, 3, 0}, {200, 1100, 1}, {BlockRows + 9, 64, 2},
	} {
		want := sines(c.rows, c.dimensions)
		file, err := writeVectors(want, c.dimensions, 333)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Open(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		if blocks, err := r.VectorIndex(t.Context(), 1); err != nil || len(blocks) != c.indexes {
			t.Errorf("%+v: %d indexes, %v", c, len(blocks), err)
		}
		if err := r.Verify(t.Context()); err != nil {
			t.Errorf("%+v: %v", c, err)
		}

		columns, _ := r.ReadColumns(t.Context(), 0, []int32{1})
		all, err := columns[0].Array(memory.DefaultAllocator)
		if err != nil || !array.SliceEqual(all, 0, int64(all.Len()), want, 0, int64(r.BlockRows(0))) {
			t.Fatalf("%+v: the block differs: %v", c, err)
		}
		rows := []int32{int32(all.Len() - 1), 0, int32(all.Len() / 2)}
		some, err := columns[0].Take(t.Context(), rows)
		if picked, _ := schema.Take(memory.DefaultAllocator, want, rows); err != nil || !array.Equal(some, picked) {
			t.Errorf("%+v: rows %v differ: %v", c, rows, err)
		}
		if got := (Sizes{}).plusVectors(all, c.dimensions); !reflect.DeepEqual(got, sizesOf(all, codec.Distinct{})) {
			t.Errorf("%+v: sizes %+v; want %+v", c, got, sizesOf(all, codec.Distinct{}))
		}
	}
}

func TestWriterRejectsInvalidVectors(t *testing.T) {
	if _, err := writeVectors(sines(5, 3), 4, 5); err == nil {
		t.Error("vectors with 3 dimensions were written to a column with 4")
	}
}
