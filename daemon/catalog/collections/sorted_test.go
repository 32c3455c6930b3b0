package collections

import (
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

func less(a, b int) bool { return a < b }

// TestSortedAgainstSlices changes sets at random. Each one keeps its items, whatever is made of it later.
func TestSortedAgainstSlices(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type version struct {
			set  Sorted[int]
			want []int
		}
		all := []version{{NewSorted(less, nil), nil}}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			from := all[len(all)-1]
			if rapid.IntRange(0, 9).Draw(t, "branch") == 0 {
				from = rapid.SampledFrom(all).Draw(t, "from")
			}
			items := rapid.SliceOfNDistinct(rapid.IntRange(0, 50), 0, 5, rapid.ID[int]).Draw(t, "items")
			next := version{from.set.With(items...), slices.Concat(from.want, items)}
			switch rapid.IntRange(0, 2).Draw(t, "change") {
			case 0:
				next.set = from.set.Without(items...)
				next.want = slices.DeleteFunc(slices.Clone(from.want), func(n int) bool { return slices.Contains(items, n) })
			case 1: // behind all others, as for appends
				end := 100 * (len(all) + 1)
				next = version{from.set.With(end, end+1), slices.Concat(from.want, []int{end, end + 1})}
			}
			slices.Sort(next.want)
			next.want = slices.Compact(next.want)
			all = append(all, next)
			if rapid.Bool().Draw(t, "read") {
				next.set.View()
			}
		}

		for i, v := range all {
			if got := slices.Collect(v.set.All()); !slices.Equal(got, v.want) || !slices.Equal(v.set.View(), v.want) || v.set.Len() != len(v.want) {
				t.Fatalf("set %d: items %v, as a slice %v; want %v", i, got, v.set.View(), v.want)
			}
			first := rapid.IntRange(0, 60).Draw(t, "first")
			want := slices.DeleteFunc(slices.Clone(v.want), func(n int) bool { return n < first })
			if got := slices.Collect(v.set.From(first)); !slices.Equal(got, want) {
				t.Fatalf("set %d from %d: %v; want %v", i, first, got, want)
			}
		}
	})
}

// TestReadWhileChanging reads sets while others are made of them.
func TestReadWhileChanging(t *testing.T) {
	s := NewSorted(less, nil)
	var readers sync.WaitGroup
	for n := range 200 {
		before := s
		readers.Go(func() {
			if got := before.View(); len(got) != n {
				t.Errorf("%d items; want %d", len(got), n)
			}
		})
		s = s.With(n, -1).Without(-1)
	}
	readers.Wait()
}
