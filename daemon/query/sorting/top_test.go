package sorting

import (
	"math"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"pgregory.net/rapid"
)

// TestTopBound checks that no row of the result is after the bound, for any order of blocks,
// and that the final bound is the last row of the result. Zone maps set a bound before any
// block is read.
func TestTopBound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		window := rapid.IntRange(0, 12).Draw(t, "window")
		blocks := rapid.SliceOfN(rapid.SliceOfN(rapid.Int64Range(-20, 20), 1, 30), 1, 12).Draw(t, "blocks")
		var all []int64
		var attained []int64 // the best keys that zone maps guarantee
		for _, b := range blocks {
			all = append(all, b...)
			if rapid.Bool().Draw(t, "has") {
				attained = append(attained, slices.Min(b))
			}
		}
		slices.Sort(all)
		last := int64(math.MaxInt64)
		if window > 0 && len(all) >= window {
			last = all[window-1]
		}
		bound := NewBound(window)
		check := func(when string) {
			if got := bound.bound.Load(); got < last {
				t.Fatalf("%s: the bound is %d; row %d of the result is %d", when, got, window, last)
			}
		}
		slices.Sort(attained)
		if window > 0 && len(attained) >= window {
			bound.Lower(attained[window-1])
		}
		check("by their zones")
		for _, b := range blocks {
			var rows []eval.RowValue
			for i, v := range b {
				if v <= bound.bound.Load() {
					rows = append(rows, eval.RowValue{V: v, Row: int32(i)})
				}
			}
			bound.add(rows)
			check("after a block")
		}
		if got := bound.bound.Load(); got != last {
			t.Fatalf("in the end the bound is %d; want %d", got, last)
		}
	})
}

// TestTopCandidates checks that the second key only decides among the rows that tie in the first.
func TestTopCandidates(t *testing.T) {
	columns := [][]int64{{5, 1, 3, 3, 3, 9}, {0, 0, 1, 7, 4, 8}}
	order := []Key{
		{Node: &eval.ColNode{T: arrow.PrimitiveTypes.Int64, Slot: 0}},
		{Node: &eval.ColNode{T: arrow.PrimitiveTypes.Int64, Slot: 1}, Desc: true},
	}
	read := func(rows []int32, slot int) (*eval.Vec, error) {
		return &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(rows), Ints: eval.Gather(columns[slot], rows)}, nil
	}
	for window, want := range map[int64][]int32{1: {1}, 2: {1, 3}, 3: {1, 3, 4}, 6: {0, 1, 2, 3, 4, 5}} {
		got, err := TopCandidates(order, window, eval.FirstRows(6), 4, read)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("window %d: got %v, %v; want %v", window, got, err, want)
		}
	}
}
