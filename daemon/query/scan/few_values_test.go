package scan

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
)

// fewValues is a lake of several segments whose columns have few values, so
// that these have directories, and values that are best in one segment only.
func fewValues(t *testing.T, rng *rand.Rand) *lake {
	l := newLake(t, "id int64", "k int32", "s string", "d date", "g decimal(12,3)", "b bool")
	id := int64(0)
	for range 2 + rng.IntN(12) {
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		nulls := rng.IntN(3) * 5
		distinct := 1 + rng.IntN(40)
		from := rng.IntN(30)
		for range 50 + rng.IntN(900) {
			id++
			b.Field(0).(*array.Int64Builder).Append(id)
			v := from + rng.IntN(distinct)
			for c, add := range []func(){
				func() { b.Field(1).(*array.Int32Builder).Append(int32(v - 20)) },
				func() { b.Field(2).(*array.StringBuilder).Append(fmt.Sprintf("v%d", v%17)) },
				func() { b.Field(3).(*array.Date32Builder).Append(arrow.Date32(18000 + v)) },
				func() { b.Field(4).(*array.Decimal128Builder).Append(decimal128.FromI64(int64(v-20) * 250)) },
				func() { b.Field(5).(*array.BooleanBuilder).Append(v%3 == 0) },
			} {
				if rng.IntN(100) < nulls {
					b.Field(c + 1).AppendNull()
				} else {
					add()
				}
			}
		}
		l.add(t, b.NewRecordBatch())
	}
	return l
}

// Condition is a random one of a single column.
func condition(rng *rand.Rand) string {
	col := []string{"k", "d", "g"}[rng.IntN(3)]
	value := func() string {
		n := rng.IntN(60)
		switch col {
		case "d":
			return fmt.Sprintf("DATE '2019-%02d-%02d'", 4+n/30, 1+n%28)
		case "g":
			return fmt.Sprintf("%.3f", float64(n-20)/4)
		}
		return fmt.Sprint(n - 20)
	}
	switch rng.IntN(9) {
	case 0:
		return fmt.Sprintf("%s = %s", col, value())
	case 1:
		return fmt.Sprintf("%s <> %s", col, value())
	case 2:
		return fmt.Sprintf("%s BETWEEN %s AND %s", col, value(), value())
	case 3:
		return fmt.Sprintf("%s IN (%s, %s) OR %s > %s", col, value(), value(), col, value())
	case 4:
		return fmt.Sprintf("NOT (%s < %s AND %s IS NOT NULL)", col, value(), col)
	case 5:
		return fmt.Sprintf("%s IS NULL OR %s <= %s", col, col, value())
	case 6:
		return fmt.Sprintf("s LIKE 'v%d%%' OR s = 'v%d'", rng.IntN(3), rng.IntN(17))
	case 7:
		return "k % 3 = 1 AND k + 2 < 20"
	}
	return "b"
}

// TestFewValues compares counts with a filter on one column, and the first rows by one column,
// with and without directories, zone maps and bounds.
func TestFewValues(t *testing.T) {
	lakes := uint64(30)
	if testing.Short() {
		lakes = 6
	}
	answer := func(l *lake, query string, opts Options) []string {
		t.Helper()
		got, err := rowsOf(mustPlan(t, l, query, opts), l)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		return got
	}
	answered := 0
	for seed := range lakes {
		rng := rand.New(rand.NewPCG(seed, 9))
		l := fewValues(t, rng)
		many := Options{Pool: NewPool(math.MaxInt64, 4)}
		for range 12 {
			where := condition(rng)
			for _, query := range []string{
				"SELECT count(*) FROM t WHERE " + where,
				"SELECT s, count(*), count(s) FROM t WHERE s <> 'v3' GROUP BY s",
				"SELECT count(k), count(*) FROM t WHERE " + where,
			} {
				got := answer(l, query, many)
				want := answer(l, query, Options{NoPrune: true})
				if !slices.Equal(got, want) {
					t.Fatalf("seed %d: %s: got %v; want %v", seed, query, got, want)
				}
				e, err := mustPlan(t, l, query, many).Explain(t.Context(), l, exchange.Cluster{})
				if err != nil {
					t.Fatal(err)
				}
				if strings.Contains(strings.Join(e.Plan, ";"), "without reading rows") {
					answered++
				}
			}
		}
		for range 12 {
			query := "SELECT id, k, s FROM t"
			if rng.IntN(2) == 0 {
				query += " WHERE " + condition(rng)
			}
			query += fmt.Sprintf(" ORDER BY %s %s NULLS %s",
				[]string{"k", "d", "g", "id", "s"}[rng.IntN(5)], []string{"ASC", "DESC"}[rng.IntN(2)],
				[]string{"FIRST", "LAST"}[rng.IntN(2)])
			limit := 1 + rng.IntN(30)
			offset := rng.IntN(2) * rng.IntN(40)
			all := answer(l, query, Options{NoPrune: true})
			want := all[min(offset, len(all)):min(offset+limit, len(all))]
			query += fmt.Sprintf(" LIMIT %d OFFSET %d", limit, offset)
			if got := answer(l, query, many); !slices.Equal(got, want) {
				t.Fatalf("seed %d: %s: got %v; want %v", seed, query, got, want)
			}
		}
	}
	if answered == 0 {
		t.Error("no query was answered from a directory")
	}
}
