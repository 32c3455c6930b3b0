package aggregate

import (
	"math"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"pgregory.net/rapid"
)

// TestIntSet compares the set with a map, for values and sets in any order, also at the limits
// of int64.
func TestIntSet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bases := []int64{0, -5000, math.MinInt64, math.MaxInt64 - 20_000, 1 << 40}
		fill := func(s *intSet, want map[int64]bool) {
			base := rapid.SampledFrom(bases).Draw(t, "base")
			step := rapid.SampledFrom([]int64{1, 2, 63, 70}).Draw(t, "step")
			n := rapid.SampledFrom([]int64{0, 1, 3, 40, 1500, 5000, 17_000}).Draw(t, "values")
			if down := rapid.Bool().Draw(t, "down"); down && base >= 0 {
				base += (n - 1) * step
				step = -step
			}
			var values []int64
			for i := range n {
				v := base + i*step
				if (step > 0) != (v >= base) && i > 0 {
					break // past the last integer
				}
				values = append(values, v)
				want[v] = true
			}
			s.putAll(values)
		}
		s := &intSet{}
		want := map[int64]bool{}
		for range rapid.IntRange(1, 5).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "merge") {
				o := &intSet{}
				fill(o, want)
				s.merge(o)
			} else {
				fill(s, want)
			}
			if s.len() != len(want) {
				t.Fatalf("%d values; want %d", s.len(), len(want))
			}
		}
		var got []int64
		for values := range s.members() {
			got = append(got, values...)
		}
		slices.Sort(got)
		for i, v := range got {
			if !want[v] || (i > 0 && v == got[i-1]) {
				t.Fatalf("value %d is in the set, or twice", v)
			}
		}
		if len(got) != len(want) {
			t.Fatalf("%d members; want %d", len(got), len(want))
		}
	})
}

// TestIntKeys checks that each key has one number, whatever the distances between keys.
func TestIntKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := &eval.IntKeys{}
		want := map[int64]int32{}
		for range rapid.IntRange(1, 6).Draw(t, "steps") {
			base := rapid.SampledFrom([]int64{0, 500, -70_000, 1e15, math.MinInt64, math.MaxInt64 - 80_000}).
				Draw(t, "base")
			step := rapid.SampledFrom([]int64{1, 7, 8, 15, 16, 17}).Draw(t, "step")
			values := make([]int64, rapid.SampledFrom([]int{1, 1023, 1024, 4000}).Draw(t, "values"))
			for i := range values {
				values[i] = base + int64(i)*step
			}
			if rapid.Bool().Draw(t, "down") {
				slices.Reverse(values)
			}
			if rapid.Bool().Draw(t, "expected") {
				k.Reserve(values)
			}
			for _, v := range values {
				n, fresh := k.Number(v)
				if known, ok := want[v]; ok == fresh || (ok && known != n) || (!ok && int(n) != len(want)) {
					t.Fatalf("%d has number %d, fresh %v; known is %d, %v of %d", v, n, fresh, known, ok, len(want))
				}
				want[v] = n
			}
		}
	})
}
