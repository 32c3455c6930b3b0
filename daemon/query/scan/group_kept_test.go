package scan

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
)

// numberGroup is a group of TestKeptPartials.
type numberGroup struct {
	a, b, count, sum int64
}

func (g numberGroup) String() string { return fmt.Sprintf("%d|%d|%d|%d", g.a, g.b, g.count, g.sum) }

// TestDistinctByGroup counts distinct values in few groups, whose sets are filled at once, and in many, whose values
// are buffered.
func TestDistinctByGroup(t *testing.T) {
	for _, groups := range []int64{3, 2_000, 30_000} {
		l := newLake(t, "a int64", "n int64")
		rng := rand.New(rand.NewPCG(4, uint64(groups)))
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		seen := map[[2]int64]bool{}
		counts := map[int64]int{}
		for range 3*format.BlockRows + 99 {
			row := [2]int64{rng.Int64N(groups), rng.Int64N(200_000/groups) << 40}
			counts[row[0]] += int(eval.Bit(!seen[row]))
			seen[row] = true
			for i, v := range row {
				b.Field(i).(*array.Int64Builder).Append(v)
			}
		}
		l.addAll(t, slices.Values([]arrow.RecordBatch{b.NewRecordBatch()}), format.Options{})

		want := eval.Convert(slices.Sorted(maps.Keys(counts)), func(a int64) string {
			return fmt.Sprintf("%d|%d", a, counts[a])
		})
		for _, order := range []string{"a", "min(a)"} { // only the first keeps partials across blocks
			got, err := l.query(
				parse(t, "SELECT a, count(DISTINCT n) FROM t GROUP BY a ORDER BY "+order),
				Options{Pool: NewPool(1<<30, 3)},
			)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%d groups by %s: %v\n got %q\nwant %q", groups, order, err, clip(got), clip(want))
			}
		}
	}
}

// TestKeptPartials groups blocks whose keys are too far apart for vectorized aggregation. The reference is a map.
func TestKeptPartials(t *testing.T) {
	rows := kit.Size(2, 4)*format.BlockRows + 99
	for _, distinct := range []int64{40, 9_000, 400_000} { // the last one has about as many groups as rows
		l := newLake(t, "a int64", "b int64", "n int64")
		l.cache = format.NewCache(64 << 20)
		rng := rand.New(rand.NewPCG(3, uint64(distinct)))
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		places := map[[2]int64]int{}
		var groups []numberGroup
		for range rows {
			key := [2]int64{rng.Int64N(distinct) * 100_003, rng.Int64N(3)}
			n := rng.Int64N(1000) - 100
			at, ok := places[key]
			if !ok {
				at = len(groups)
				places[key] = at
				groups = append(groups, numberGroup{a: key[0], b: key[1]})
			}
			groups[at].count++
			groups[at].sum += n
			for i, v := range []int64{key[0], key[1], n} {
				b.Field(i).(*array.Int64Builder).Append(v)
			}
		}
		l.addAll(t, slices.Values([]arrow.RecordBatch{b.NewRecordBatch()}), format.Options{})

		byKey := slices.SortedFunc(slices.Values(groups), func(x, y numberGroup) int {
			return cmp.Or(cmp.Compare(x.a, y.a), cmp.Compare(x.b, y.b))
		})
		bySum := slices.SortedStableFunc(slices.Values(byKey), func(x, y numberGroup) int {
			return cmp.Compare(y.sum, x.sum)
		})
		got, err := l.query(parse(t, "SELECT a, b FROM t GROUP BY a, b LIMIT 99"), Options{})
		want := eval.Convert(groups[:99], func(g numberGroup) string { return fmt.Sprintf("%d|%d", g.a, g.b) })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%d keys without aggregates: %v\n got %q\nwant %q", distinct, err, clip(got), clip(want))
		}

		for query, want := range map[string][]numberGroup{
			"":                                  groups,
			"LIMIT 7 OFFSET 3":                  groups[3:10],
			"ORDER BY a, b":                     byKey,
			"ORDER BY total DESC, a, b LIMIT 9": bySum[:9],
		} {
			text := eval.Convert(want, numberGroup.String)
			for _, opts := range []Options{
				{}, {MemoryBytes: 100 << 20, Pool: NewPool(400<<20, 4)}, {Pool: NewPool(1<<30, 1)},
			} {
				query := "SELECT a, b, count(*), sum(n) AS total FROM t GROUP BY a, b " + query
				got, err := l.query(parse(t, query), opts)
				if err != nil {
					t.Fatalf("%s: %v", query, err)
				}
				if !slices.Equal(got, text) {
					t.Fatalf("%d keys: %s\n got %d rows: %q\nwant %d rows: %q",
						distinct, query, len(got), clip(got), len(text), clip(text))
				}
			}
		}
	}
}
