package schema_test

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"pgregory.net/rapid"

	"github.com/tarnlake/tarn/internal/schema"
)

func TestKeepCodes(t *testing.T) {
	coded := &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Uint16, ValueType: arrow.BinaryTypes.String}
	for rows, want := range map[string]string{`["a", "b", "c"]`: `["a","c"]`, `["a", "b", null]`: `["a",null]`} {
		a, _, err := array.FromJSON(mem, coded, strings.NewReader(rows))
		if err != nil {
			t.Fatal(err)
		}
		columns := arrow.NewSchema([]arrow.Field{{Name: "a", Type: coded, Nullable: true}}, nil)
		kept, err := schema.Keep(mem, array.NewRecordBatch(columns, []arrow.Array{a}, 3), schema.Mask{0b101})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kept.Column(0).MarshalJSON(); err != nil || string(got) != want {
			t.Errorf("kept %s of %s, %v; want %s", got, rows, err, want)
		}
	}
}

// TestKeep keeps rows of every type by a mask, and compares them with those of Take.
func TestKeep(t *testing.T) {
	for _, dt := range takenTypes {
		t.Run(dt.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				a := drawArray(t, dt, rapid.IntRange(1, 40).Draw(t, "len"))
				from := rapid.IntRange(0, a.Len()-1).Draw(t, "from")
				a = array.NewSlice(a, int64(from), int64(a.Len()))
				mask := make(schema.Mask, (a.Len()+7)/8)
				var rows []int32
				for row := range a.Len() {
					if rapid.IntRange(0, 5).Draw(t, "keep") > 0 {
						mask[row/8] |= 1 << (row % 8)
						rows = append(rows, int32(row))
					}
				}
				batch := array.NewRecordBatch(
					arrow.NewSchema([]arrow.Field{{Name: "a", Type: dt, Nullable: true}}, nil),
					[]arrow.Array{a},
					int64(a.Len()),
				)
				got, err := schema.Keep(mem, batch, mask)
				if err != nil {
					t.Fatal(err)
				}
				want, err := schema.Take(mem, a, rows)
				if err != nil {
					t.Fatal(err)
				}
				err = array.ValidateFull(got.Column(0))
				if err != nil || mask.Count() != len(rows) || got.NumRows() != int64(len(rows)) {
					t.Fatalf("kept %d rows (counted %d), %v; want %d", got.NumRows(), mask.Count(), err, len(rows))
				}
				if !array.ApproxEqual(got.Column(0), want, array.WithNaNsEqual(true), array.WithAbsTolerance(0)) {
					t.Fatalf("kept %s; want %s", got.Column(0), want)
				}
			})
		})
	}
}
