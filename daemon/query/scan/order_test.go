package scan

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// TestSortInPartitions compares sorts of many runs and partitions, on one node and on several, with a stable sort.
func TestSortInPartitions(t *testing.T) {
	const segments, segmentRows = 6, 5000
	l := numbers(t, segments, segmentRows)
	text := func(id int) string { return fmt.Sprint("text ", id) }
	for order, compare := range map[string]func(a, b int) int{
		"k DESC":            func(a, b int) int { return cmp.Compare(b%10, a%10) },
		"id DESC":           func(a, b int) int { return cmp.Compare(b, a) },
		"k - k":             func(a, b int) int { return 0 },
		"id * 7919 % 10007": func(a, b int) int { return cmp.Compare(a*7919%10007, b*7919%10007) },
		"k, s DESC": func(a, b int) int {
			return cmp.Or(cmp.Compare(a%10, b%10), cmp.Compare(text(b), text(a)))
		},
	} {
		ids := eval.Convert(eval.FirstRows(segments*segmentRows), func(id int32) int { return int(id) })
		slices.SortStableFunc(ids, compare)
		sorted := eval.Convert(ids, func(id int) string { return fmt.Sprint(id) })

		for window, want := range map[string][]string{"": sorted, " LIMIT 300 OFFSET 10000": sorted[10000:10300]} {
			query := "SELECT id FROM t ORDER BY " + order + window
			opts := Options{Pool: NewPool(math.MaxInt64, 3), BatchRows: 100}
			got, err := l.query(parse(t, query), opts)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %d rows, %v; want %d in stable order", query, len(got), err, len(want))
			}

			all := newNodes(l, opts, randomPlaces(rand.New(rand.NewPCG(uint64(len(query)), 1))))
			got, err = exchangeRows(l, parse(t, query), opts, all)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s on several nodes: %d rows, %v; want %d in stable order", query, len(got), err, len(want))
			}
		}
	}
}
