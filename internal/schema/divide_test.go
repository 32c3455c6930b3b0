package schema_test

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"pgregory.net/rapid"

	"github.com/tarnlake/tarn/internal/schema"
)

// TestDivide divides slices of every type among parts, and compares each value.
func TestDivide(t *testing.T) {
	for _, dt := range takenTypes {
		t.Run(dt.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				const parts = 3
				want := make([][]arrow.Array, parts) // each value alone
				var batches []arrow.Array
				var to [][]uint32
				for range rapid.IntRange(0, 3).Draw(t, "batches") {
					all := drawArray(t, dt, rapid.IntRange(1, 20).Draw(t, "len"))
					a := array.NewSlice(all, int64(rapid.IntRange(0, all.Len()).Draw(t, "from")), int64(all.Len()))
					batches = append(batches, a)
					to = append(to, rapid.SliceOfN(rapid.Uint32Range(0, parts-1), a.Len(), a.Len()).Draw(t, "to"))
					for row, part := range to[len(to)-1] {
						want[part] = append(want[part], array.NewSlice(a, int64(row), int64(row+1)))
					}
				}
				d := schema.NewDivision(to, parts)
				got, err := d.Divide(dt, batches)
				if err != nil {
					t.Fatal(err)
				}
				for part := range parts {
					if d.Rows(part) != len(want[part]) {
						t.Fatalf("part %d has %d rows; want %d", part, d.Rows(part), len(want[part]))
					}
					checkPart(t, part, got[part], want[part])
				}
			})
		})
	}
}

func checkPart(t *rapid.T, part int, got arrow.Array, want []arrow.Array) {
	if err := array.ValidateFull(got); err != nil || got.Len() != len(want) {
		t.Fatalf("part %d has %d rows, %v; want %d", part, got.Len(), err, len(want))
	}
	for i, one := range want {
		if !array.SliceApproxEqual(
			got, int64(i), int64(i+1), one, 0, 1, array.WithNaNsEqual(true), array.WithAbsTolerance(0),
		) {
			t.Fatalf("row %d of part %d is %s; want %s", i, part, got.ValueStr(i), one.ValueStr(0))
		}
	}
}
