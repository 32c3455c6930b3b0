package scan

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
)

// lowThresholds send even a few groups to the partitions.
var lowThresholds = []aggregate.Thresholds{
	{LocalBytes: 1 << 20, TrialRows: 1 << 20}, // at the end
	{LocalBytes: 1, TrialRows: 1 << 20},       // after each block
	{LocalBytes: 1, TrialRows: 1},             // mostly row by row
	{BlockResultBytes: 200, SerialBytes: 2000, LocalBytes: 2000, TrialRows: 4},
}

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
		for _, thresholds := range []aggregate.Thresholds{{}, lowThresholds[2]} {
			got, err := l.query(
				parse(t, "SELECT a, count(DISTINCT n) FROM t GROUP BY a ORDER BY a"),
				Options{Pool: NewPool(1<<30, 3), thresholds: thresholds},
			)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%d groups, %v: %v\n got %q\nwant %q", groups, thresholds, err, clip(got), clip(want))
			}
		}
	}
}

// manyGroupsRow is a row of manyGroupsLake. Its other columns are functions of a; -1 stands for null.
type manyGroupsRow struct{ a, b, n int64 }

// manyGroupsColumns returns the text of the columns that depend on a.
var manyGroupsColumns = map[string]func(a int64) string{
	"a":      func(a int64) string { return fmt.Sprint(a) },
	"sparse": func(a int64) string { return fmt.Sprint((a - 50_000) << 40) },
	"s":      func(a int64) string { return fmt.Sprint("key ", a) },
	"f":      func(a int64) string { return fmt.Sprint(a, ".5") },
	"d":      func(a int64) string { return fmt.Sprint(a, ".00") },
	"u":      func(a int64) string { return fmt.Sprint(a) },
}

func (r manyGroupsRow) text(column string) string {
	switch {
	case column == "b":
		return fmt.Sprint(r.b)
	case r.a < 0:
		return "∅"
	}
	return manyGroupsColumns[column](r.a)
}

// manyGroupsLake has more distinct values than one dictionary of a key takes before it is sharded, in four segments.
func manyGroupsLake(t *testing.T) (l *lake, rows []manyGroupsRow) {
	l = newLake(t, "a int64", "sparse int64", "s string", "f float64", "d decimal(12,2)", "u uint64",
		"b int64", "n int64")
	l.cache = format.NewCache(64 << 20)
	rng := rand.New(rand.NewPCG(3, 3))
	for range 4 {
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		for range kit.Size(33_000, 90_000) {
			r := manyGroupsRow{max(-1, rng.Int64N(128<<10)-100), rng.Int64N(3), int64(len(rows))}
			rows = append(rows, r)
			b.Field(6).(*array.Int64Builder).Append(r.b)
			b.Field(7).(*array.Int64Builder).Append(r.n)
			if r.a < 0 {
				for _, f := range b.Fields()[:6] {
					f.AppendNull()
				}
				continue
			}
			b.Field(0).(*array.Int64Builder).Append(r.a)
			b.Field(1).(*array.Int64Builder).Append((r.a - 50_000) << 40)
			b.Field(2).(*array.StringBuilder).Append(r.text("s"))
			b.Field(3).(*array.Float64Builder).Append(float64(r.a) + 0.5)
			b.Field(4).(*array.Decimal128Builder).Append(decimal128.FromI64(100 * r.a))
			b.Field(5).(*array.Uint64Builder).Append(uint64(r.a))
		}
		l.addAll(t, slices.Values([]arrow.RecordBatch{b.NewRecordBatch()}), format.Options{})
	}
	return l, rows
}

// groupedBy is the reference: the rows of each group, by the text of its keys.
func groupedBy(rows []manyGroupsRow, keys ...string) map[string][]manyGroupsRow {
	groups := map[string][]manyGroupsRow{}
	for _, r := range rows {
		key := strings.Join(eval.Convert(keys, r.text), "|")
		groups[key] = append(groups[key], r)
	}
	return groups
}

// TestManyGroups compares large groupings with a map, on each way that groups can take, and on several nodes.
func TestManyGroups(t *testing.T) {
	l, rows := manyGroupsLake(t)
	ways := []Options{
		{Pool: NewPool(1<<30, 3)},
		{Pool: NewPool(1<<30, 40), thresholds: lowThresholds[0]}, // has the most partitions
		{Pool: NewPool(1<<30, 3), thresholds: lowThresholds[2], SliceRows: 16 << 10},
	}
	turn := 0
	check := func(t *testing.T, query string, want []string) {
		t.Helper()
		for range kit.Size(1, 2*len(ways)) {
			turn++
			opts := ways[turn%len(ways)]
			place := func(seg *catalog.Segment) string { return nodeName(int(seg.ID&0xffff) % 3 * (turn % 2)) }
			got, err := exchangeRows(l, parse(t, query), opts, newNodes(l, opts, place))
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("turn %d: %s: %v\n got %d rows: %q\nwant %d rows: %q",
					turn, query, err, len(got), clip(got), len(want), clip(want))
			}
		}
	}

	t.Run("keys", func(t *testing.T) {
		for _, keys := range kit.Size(
			[][]string{{"a"}, {"s", "b"}},
			[][]string{{"a"}, {"s"}, {"b", "f"}, {"d", "b"}, {"sparse", "u"}},
		) {
			var want []string
			for key, own := range groupedBy(rows, keys...) {
				first := own[0]
				last := own[len(own)-1]
				want = append(want, fmt.Sprintf("%s|%d|%d|%d|%d",
					key, len(own), first.n, last.b, own[(len(own)-1)/2].n))
			}
			slices.Sort(want)
			check(t, fmt.Sprintf("SELECT %s, count(*), min(n), arg_max(b, n), quantile_disc(n, 0.5) FROM t "+
				"GROUP BY %[1]s", list(keys)), want)
		}
	})

	t.Run("distinct", func(t *testing.T) {
		count := func(rows []manyGroupsRow) int { return len(groupedBy(rows, "a")) - 1 } // without null
		var byGroup []string
		for key, own := range groupedBy(rows, "b") {
			byGroup = append(byGroup, fmt.Sprint(key, "|", count(own)))
		}
		slices.Sort(byGroup)
		whole := fmt.Sprint(count(rows))
		for _, column := range []string{"a", "sparse", "s"} {
			check(t, "SELECT count(DISTINCT "+column+") FROM t WHERE n % 9 < 9", []string{whole})
			check(t, "SELECT b, count(DISTINCT "+column+") FROM t GROUP BY b", byGroup)
		}
	})

	groups := groupedBy(rows, "a")
	t.Run("top", func(t *testing.T) {
		var want []string
		for _, own := range slices.SortedFunc(maps.Values(groups), func(x, y []manyGroupsRow) int {
			return cmp.Or(cmp.Compare(len(y), len(x)), cmp.Compare(x[0].a, y[0].a))
		}) {
			if own[0].a%2 == 0 {
				want = append(want, fmt.Sprint(own[0].a, "|", len(own)))
			}
		}
		query := "SELECT a, count(*) AS c FROM t GROUP BY a HAVING a % 2 = 0 ORDER BY c DESC, a"
		check(t, query+" LIMIT 50 OFFSET 3", want[3:53])
		check(t, query, want)
	})

	t.Run("any groups", func(t *testing.T) {
		for _, opts := range ways {
			keys, err := l.query(parse(t, "SELECT DISTINCT a FROM t LIMIT 9000"), opts)
			isUnknown := func(key string) bool { return groups[key] == nil }
			if err != nil || len(slices.Compact(keys)) != 9000 || slices.ContainsFunc(keys, isUnknown) {
				t.Errorf("%v: got %q; want 9,000 distinct keys", err, clip(keys))
			}

			got, err := l.query(parse(t, "SELECT a, count(*) FROM t GROUP BY a LIMIT 70 OFFSET 3"), opts)
			isWrong := func(row string) bool {
				key, count, _ := strings.Cut(row, "|")
				return count != fmt.Sprint(len(groups[key]))
			}
			if err != nil || len(slices.Compact(got)) != 70 || slices.ContainsFunc(got, isWrong) {
				t.Errorf("%v: got %q; want 70 groups with all their rows", err, clip(got))
			}
		}
	})

	t.Run("memory limit", func(t *testing.T) {
		for _, query := range []string{
			"SELECT n, count(*) FROM t GROUP BY n",
			"SELECT DISTINCT s FROM t",
			"SELECT count(DISTINCT n * 1000003) FROM t",
		} {
			pool := NewPool(1<<30, 3)
			p := mustPlan(t, l, query, Options{MemoryBytes: 1 << 20, Pool: pool})
			for _, err := range p.Run(t.Context(), l) {
				if !fault.IsCode(err, fault.LimitExceeded) {
					t.Fatalf("%s: got %v; want LIMIT_EXCEEDED before any row", query, err)
				}
			}
			if held := pool.Held(); held != 0 {
				t.Errorf("%s: %d bytes are still held", query, held)
			}
		}
	})
}

// TestPartsHaveNoGroups checks that a reader, which resumes a part by its row number, cannot ask for groups.
func TestPartsHaveNoGroups(t *testing.T) {
	q := parse(t, "SELECT DISTINCT country FROM t OFFSET 1")
	q.IsPart = true
	if _, err := shop(t).query(q, Options{}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("got %v; want INVALID_ARGUMENT", err)
	}
}

func TestStatisticsCountAsMemory(t *testing.T) {
	l := far(t, 0)
	for items, fits := range map[string]bool{
		"stddev(id), approx_count_distinct(s), arg_max(s, id)": true,
		"median(id)": false,
	} {
		_, err := l.query(parse(t, "SELECT "+items+" FROM t"), Options{MemoryBytes: 512 << 10})
		if (fits && err != nil) || (!fits && fault.FromError(err).Code != fault.LimitExceeded) {
			t.Errorf("%s: got the error %v; want it to fit: %v", items, err, fits)
		}
	}
}
