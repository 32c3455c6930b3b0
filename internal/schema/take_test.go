package schema_test

import (
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"pgregory.net/rapid"

	"github.com/tarnlake/tarn/internal/schema"
)

// takenTypes is all kinds of canonical types.
var takenTypes = append([]arrow.DataType{
	arrow.ListOfField(arrow.Field{Name: "item", Type: arrow.BinaryTypes.String, Nullable: true}),
	arrow.ListOfField(arrow.Field{Name: "item", Type: arrow.ListOf(arrow.PrimitiveTypes.Int16), Nullable: true}),
	arrow.StructOf(arrow.Field{Name: "a", Type: arrow.BinaryTypes.Binary, Nullable: true}, arrow.Field{
		Name:     "b",
		Type:     arrow.FixedWidthTypes.Boolean,
		Nullable: true,
	}),
	arrow.MapOf(arrow.BinaryTypes.String, arrow.PrimitiveTypes.Float64),
	&arrow.FixedSizeBinaryType{ByteWidth: 5},
}, leafTypes...)

// TestTake takes rows of a slice of every type, in any order, and compares each.
func TestTake(t *testing.T) {
	for _, dt := range takenTypes {
		t.Run(dt.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				all := drawArray(t, dt, rapid.IntRange(1, 20).Draw(t, "len"))
				from := rapid.IntRange(0, all.Len()-1).Draw(t, "from")
				a := array.NewSlice(all, int64(from), int64(all.Len()))
				rows := rapid.SliceOf(rapid.Int32Range(-1, int32(a.Len())-1)).Draw(t, "rows")
				got, err := schema.Take(mem, a, rows)
				if err != nil {
					t.Fatal(err)
				}
				checkTaken(t, got, a, rows)
			})
		})
	}
}

// TestTakeBatches takes long and short ranges from slices of every type, and compares each row.
func TestTakeBatches(t *testing.T) {
	for _, dt := range takenTypes {
		t.Run(dt.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				var chunks []arrow.Array
				var batches []arrow.RecordBatch
				for _, n := range []int{rapid.IntRange(0, 30).Draw(t, "len"), rapid.IntRange(0, 1).Draw(t, "len"), 25} {
					from := rapid.IntRange(0, 9).Draw(t, "offset")
					a := array.NewSlice(drawArray(t, dt, from+n), int64(from), int64(from+n))
					chunks = append(chunks, a)
					batches = append(batches, array.NewRecordBatch(
						arrow.NewSchema([]arrow.Field{{Type: dt}}, nil), []arrow.Array{a}, int64(n),
					))
				}
				all := concat(t, chunks)

				var rows []int32
				for _, from := range rapid.SliceOfN(rapid.IntRange(0, all.Len()-1), 0, 4).Draw(t, "starts") {
					for i := range all.Len() - from - rapid.IntRange(0, all.Len()-from).Draw(t, "rest") {
						rows = append(rows, int32(from+i))
					}
				}
				got, err := schema.TakeBatches(batches, rows)
				if err != nil {
					t.Fatal(err)
				}
				checkTaken(t, got.Column(0), all, rows)
			})
		})
	}
}

func checkTaken(t *rapid.T, got, a arrow.Array, rows []int32) {
	if err := array.ValidateFull(got); err != nil || got.Len() != len(rows) {
		t.Fatalf("took %d rows, %v; want %d", got.Len(), err, len(rows))
	}
	for i, row := range rows {
		if row < 0 {
			if got.IsValid(i) {
				t.Fatalf("row %d is %s; want null", i, got.ValueStr(i))
			}
			continue
		}
		if !array.SliceApproxEqual(got, int64(i), int64(i+1), a, int64(row), int64(row+1), array.WithNaNsEqual(true),
			array.WithAbsTolerance(0)) {
			t.Fatalf("row %d is %s; want %s", i, got.ValueStr(i), a.ValueStr(int(row)))
		}
	}
}

// TestTakeTooMuch: offsets of 32 bits hold no more than 2 GiB.
func TestTakeTooMuch(t *testing.T) {
	b := array.NewStringBuilder(mem)
	b.Append(string(make([]byte, 1<<20)))
	rows := make([]int32, math.MaxInt32>>20+1)
	if _, err := schema.Take(mem, b.NewArray(), rows); err == nil {
		t.Errorf("%d texts of 1 MiB were taken; want an error", len(rows))
	}
}
