package aggregate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// vectorAggTable returns two blocks with columns in many encodings: runs, dictionaries, packed
// words with and without nulls, decimals, wide integers.
func vectorAggTable(t testing.TB, rng *rand.Rand, n int) *blocktest.Table {
	l := blocktest.New(t, "runs int16", "tiny tinyint", "some int32", "day date", "price decimal(12,2)",
		"rate decimal(4,2)", "wide int64", "huge int64", "word string", "flag string", "f float64")
	b := array.NewRecordBuilder(eval.Mem, l.Schema.Arrow())
	at := func(i int) array.Builder { return b.Field(i) }
	orNull := func(f array.Builder, rare int, add func()) {
		if rng.IntN(rare) == 0 {
			f.AppendNull()
			return
		}
		add()
	}
	for row := range n {
		at(0).(*array.Int16Builder).Append(int16(row / 700))
		at(1).(*array.Int8Builder).Append(int8(rng.IntN(5) - 2))
		orNull(at(2), 9, func() { at(2).(*array.Int32Builder).Append(rng.Int32N(3000) - 1000) })
		at(3).(*array.Date32Builder).Append(arrow.Date32(18000 + rng.IntN(400)))
		at(4).(*array.Decimal128Builder).Append(decimal128.FromI64(rng.Int64N(5_000_000) - 100))
		orNull(at(5), 50, func() { at(5).(*array.Decimal128Builder).Append(decimal128.FromI64(rng.Int64N(11))) })
		orNull(at(6), 1000, func() { at(6).(*array.Int64Builder).Append(rng.Int64() >> 20) })
		at(7).(*array.Int64Builder).Append(int64(rng.Uint64()))
		orNull(at(8), 30, func() { at(8).(*array.StringBuilder).Append(fmt.Sprint("word ", rng.IntN(300))) })
		at(9).(*array.StringBuilder).Append([]string{"N", "Y", "?"}[rng.IntN(3)])
		at(10).(*array.Float64Builder).Append(rng.NormFloat64())
	}
	l.Write(t, b.NewRecordBatch())
	return l
}

// TestVectorAgg compares vectorized aggregation with aggregation by rows.
func TestVectorAgg(t *testing.T) {
	rng := rand.New(rand.NewPCG(11, 1))
	l := vectorAggTable(t, rng, 1<<16+5000)
	keys := []string{"tiny", "some", "day", "word", "flag", "runs", "rate",
		"month(day)", "some % 3", "substr(word, 6, 1)",
		"CASE WHEN price < 100 THEN 'a' WHEN some > tiny THEN NULL WHEN flag = 'Y' THEN 'a' ELSE 'b' END"}
	aggs := []string{
		"count(*)", "count(some)", "count(word)", "sum(some)", "avg(some)", "sum(price)", "min(price)", "max(day)",
		"min(wide)", "max(wide)", "sum(wide)", "sum(price * rate)", "sum(price * (1 - rate))",
		"sum(price * (1 - rate) * (1 + rate))", "avg(price)", "sum(some * tiny + 3)", "sum(2 - some)",
		"max(some - tiny)", "sum(price + some)", "sum(rate - price)", "sum(day - DATE '2020-01-01')",
		"sum(tiny * 0.25)", "count(*) FILTER (WHERE word LIKE '%1' AND some > 0)",
		"sum(rate) FILTER (WHERE some < tiny)", "avg(CASE WHEN some > 15 THEN 1 ELSE 0 END)",
		"min(CASE WHEN flag = 'Y' THEN price WHEN tiny = 1 THEN 2 ELSE -1 * price END)",
		"sum(CASE WHEN tiny = 0 THEN some ELSE 1 END)",
	}
	filters := []string{
		"", "tiny > 0", "price BETWEEN 100 AND 20000.5 AND flag = 'Y'", "some IS NULL",
		"word LIKE '%7' OR some < 0", "day = DATE '2019-07-01'", "runs = 3", "tiny > 100",
		"huge > 0",
	}
	vectorized := 0
	queries := 80
	if testing.Short() {
		queries = 10
	}
	for n := range queries {
		by := someOf(rng, keys, rng.IntN(4))
		query := testQuery{
			keys:  strings.Join(by, ", "),
			aggs:  strings.Join(someOf(rng, aggs, 1+rng.IntN(5)), ", "),
			where: filters[rng.IntN(len(filters))],
		}
		got, want := runBothWays(t, l, query)
		if !slices.Equal(got, want) {
			t.Fatalf("query %d: %+v\n got %d rows: %q\nwant %d rows: %q",
				n, query, len(got), firstFew(got), len(want), firstFew(want))
		}
		if isVectorized(t, l, query) {
			vectorized++
		}
	}
	if vectorized < queries/2 {
		t.Errorf("%d of %d queries were vectorized; want most", vectorized, queries)
	}
}

// TestVectorAggApplies checks for which queries vectorized aggregation is used. It must not be
// used if a result may overflow.
func TestVectorAggApplies(t *testing.T) {
	l := vectorAggTable(t, rand.New(rand.NewPCG(3, 3)), 5000)
	for query, want := range map[testQuery]bool{
		{"", "count(*)", "tiny = 1"}:           true,
		{"flag", "sum(price * rate)", ""}:      true,
		{"some", "count(*)", ""}:               true,
		{"some, flag", "count(*)", ""}:         true,
		{"wide", "count(*)", ""}:               false, // too far apart
		{"some, day", "count(*)", ""}:          false, // too many
		{"", "sum(huge)", ""}:                  false, // could overflow
		{"", "sum(wide * wide)", "wide < 2"}:   false, // could overflow
		{"", "sum(f)", ""}:                     false, // a float
		{"", "count(DISTINCT some)", ""}:       false,
		{"10 // tiny", "count(*)", "tiny > 0"}: false, // fails for an excluded row
		{"", "sum(if(tiny > 0, some, 0))", ""}: false, // a branch has nulls
		{"", "sum(some / 2)", ""}:              false,

		{"year(day), lower(word)", "count(*) FILTER (WHERE some > 0)", ""}:      true,
		{"CASE WHEN price > 5 THEN 'a' END", "sum(if(some > 0, price, 0))", ""}: true,
	} {
		if got := isVectorized(t, l, query); got != want {
			t.Errorf("%+v: vectorized: %v; want %v", query, got, want)
		}
	}
}

// TestVectorAggClustered groups by keys that form runs. The filter makes the rest of a block switch to aggregation by
// row.
func TestVectorAggClustered(t *testing.T) {
	l := vectorAggTable(t, rand.New(rand.NewPCG(5, 5)), 20_000)
	for _, key := range []string{"runs", "runs * 7 % 11", "flag"} {
		for _, where := range []string{"runs <> 3", "runs < 9 OR tiny = 0", "tiny < 2"} {
			query := testQuery{key, "count(*), sum(price), min(wide), sum(some) FILTER (WHERE tiny > 0)", where}
			if got, want := runBothWays(t, l, query); !slices.Equal(got, want) || !isVectorized(t, l, query) {
				t.Errorf("%+v\n got %q\nwant %q, vectorized", query, firstFew(got), firstFew(want))
			}
		}
	}
}

func firstFew(rows []string) []string { return rows[:min(5, len(rows))] }

func someOf(rng *rand.Rand, from []string, n int) []string {
	var out []string
	for _, i := range rng.Perm(len(from))[:n] {
		out = append(out, from[i])
	}
	return out
}

// runBothWays runs a query with and without vectorized aggregation.
func runBothWays(t *testing.T, table *blocktest.Table, q testQuery) (with, without []string) {
	t.Helper()
	p := q.plan(t, table)
	with = q.run(t, table, p)
	p.vectorAgg = nil
	p.keyPlans = []keyPlan{{node: &eval.ConstNode{}}} // a key without codes
	return with, q.run(t, table, p)
}

// IsVectorized reports whether all rows of the first block are aggregated by vectors.
func isVectorized(t *testing.T, table *blocktest.Table, q testQuery) bool {
	t.Helper()
	p := q.plan(t, table)
	return p.aggregateMasks(q.selectRows(t, table, p, 0)) != nil
}

// TestVectorAggMemory checks that a worker keeps little memory for many sums of many groups.
func TestVectorAggMemory(t *testing.T) {
	l := blocktest.New(t, "n int64")
	b := array.NewRecordBuilder(eval.Mem, l.Schema.Arrow())
	for i := range 40_000 {
		b.Field(0).(*array.Int64Builder).Append(int64(i))
	}
	l.Write(t, b.NewRecordBatch())
	for sums, vectorized := range map[int]bool{5: true, 200: false} {
		var aggs []string
		for i := range sums {
			aggs = append(aggs, fmt.Sprintf("sum(n+%d)", i))
		}
		if got := isVectorized(t, l, testQuery{keys: "n", aggs: strings.Join(aggs, ", ")}); got != vectorized {
			t.Errorf("%d sums: vectorized %v; want %v", sums, got, vectorized)
		}
	}
}
