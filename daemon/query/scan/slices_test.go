package scan

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
)

// terms returns "n + 1, n + 2, …".
func terms(pattern string, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = fmt.Sprintf(pattern, i+1)
	}
	return strings.Join(list, ", ")
}

// TestWideRowsAreSliced checks how much memory a worker needs for a slice, by the number of values
// that the query has for each row, and that no slice has so many keys that a canceled query goes on
// for long. Ordinary queries are not sliced.
func TestWideRowsAreSliced(t *testing.T) {
	l := newLake(t, "n int64", "s string", "k int32")
	for _, test := range []struct {
		query  string
		values int // of 8 bytes, for each row
	}{
		{`SELECT * FROM t`, 0},
		{
			`SELECT k, s, count(*), sum(n), avg(n), min(n), max(n), ` +
				`min(s) FROM t WHERE n > 5 AND s LIKE '%a%' GROUP BY k, s ORDER BY 3 DESC`, 0,
		},
		{`SELECT n, s, k, n + k, n * 2 FROM t WHERE k = 3 ORDER BY s, n DESC LIMIT 100`, 0},
		{`SELECT n FROM t ORDER BY ` + terms("n+%d", 1000) + ` LIMIT 1`, 2000},
		{`SELECT ` + terms("n+%d", 9000) + ` FROM t`, 9000},
		{`SELECT count(*) FROM t GROUP BY ` + terms("n+%d", 1000), 2000},
		{`SELECT n, ` + terms("sum(n+%d)", 5000) + ` FROM t GROUP BY n`, 10000},
		{`SELECT n, ` + terms("count(DISTINCT n+%d)", 100) + ` FROM t GROUP BY n`, 2000},
		{`SELECT ` + strings.Repeat("(n + 1) * (", 150) + "n" + strings.Repeat(")", 150) + ` FROM t`, 150},
	} {
		pool := NewPool(170<<20, 2)
		p := mustPlan(t, l, test.query, Options{Pool: pool})
		bytes := int64(8 * test.values * p.opts.SliceRows)
		switch {
		case bytes > pool.TaskBytes():
			t.Errorf("%.60s: a slice of %d rows needs at least %d MiB; want at most %d",
				test.query, p.opts.SliceRows, bytes>>20, pool.TaskBytes()>>20)
		case (len(p.order)+len(p.groupBy.Keys))*p.opts.SliceRows > 1<<20:
			t.Errorf("%.60s: a slice of %d rows has more than a million keys", test.query, p.opts.SliceRows)
		case test.values == 0 && p.opts.SliceRows != format.BlockRows:
			t.Errorf("%.60s: slices of %d rows; want whole blocks", test.query, p.opts.SliceRows)
		}
	}
}

// TestSlicedBlocks checks queries over a full block that need slices. The other tests use few rows.
func TestSlicedBlocks(t *testing.T) {
	l := newLake(t, "n int64")
	b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
	for i := range format.BlockRows {
		b.Field(0).(*array.Int64Builder).Append(int64(i*7919) % format.BlockRows)
	}
	l.addPlain(t, b.NewRecordBatch())
	for query, want := range map[string]string{
		`SELECT n FROM t ORDER BY ` + terms("n+%d", 300) + ` LIMIT 3 OFFSET 1`: "1, 2, 3",
		`SELECT count(*), min(n) FROM t GROUP BY ` + terms("n %% 2 + %d", 300): "32768|0, 32768|1",
		`SELECT ` + terms("n+%d", 300) + ` FROM t WHERE n = 65535`:             numbersFrom(65536, 1, 300),
		`SELECT min(n), max(n), count(*), ` + terms("sum(n*0+%d)", 300) +
			` FROM t LIMIT 1`: "0|65535|65536|" + numbersFrom(format.BlockRows, format.BlockRows, 300),
	} {
		p := mustPlan(t, l, query, Options{Pool: NewPool(64<<20, 2)})
		if strings.Contains(query, "ORDER") && p.opts.SliceRows >= format.BlockRows {
			t.Errorf("%.60s: not sliced", query)
		}
		rows, err := rowsOf(p, l)
		if got := strings.Join(rows, ", "); err != nil || got != want {
			t.Errorf("%.60s: got %.200s, %v; want %.200s", query, got, err, want)
		}
	}
}

// numbersFrom returns so many numbers as the columns of a row.
func numbersFrom(first, step, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = fmt.Sprint(first + i*step)
	}
	return strings.Join(list, "|")
}

func TestQueryLimits(t *testing.T) {
	l := newLake(t, "n int64")
	long := strings.Repeat("n + ", 150) + "n"
	for query, want := range map[string]string{
		`SELECT n FROM t ORDER BY ` + terms("n+%d", 9000) +
			` LIMIT 1`: "ORDER BY has 9000 keys; the limit is 1000",
		`SELECT n FROM t GROUP BY ` +
			terms("n+%d", 1001): "GROUP BY has 1001 keys",
		`SELECT ` + terms("%d", 10_001) +
			` FROM t`: "SELECT has 10001 columns",
		`SELECT ` + long + ` AS x FROM t ORDER BY x` +
			strings.Repeat(", x", 900): "references to output columns",
		`SELECT ` + long + ` FROM t ORDER BY 1` +
			strings.Repeat(", 1", 900): "references to output columns",
		`SELECT ` + long + ` AS x FROM t ORDER BY coalesce(x, 1)` +
			strings.Repeat(", coalesce(x, 1)", 900): "references to output columns",
	} {
		_, err := New(t.Context(), l.snap, parse(t, query), Options{})
		if !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %.200v; want LIMIT_EXCEEDED with %q", query, err, want)
		}
	}
}

// TestCanceledEarly checks the long steps that come before or after the blocks.
func TestCanceledEarly(t *testing.T) {
	l := numbers(t, 3, 10)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := New(ctx, l.snap, parse(t, `SELECT id FROM t`), Options{}); !fault.IsCode(err, fault.Canceled) {
		t.Errorf("planning: %v; want CANCELED", err)
	}
}

// TestSmallQueries checks which queries do not have to wait for large ones.
func TestSmallQueries(t *testing.T) {
	l := numbers(t, 1, 5*format.BlockRows)
	for query, want := range map[string]bool{
		`SELECT count(*), min(id) FROM t`:      true,
		`SELECT * FROM t LIMIT 10`:             true,
		`SELECT id FROM t WHERE id < 0`:        true,
		`SELECT * FROM t`:                      false,
		`SELECT sum(id) FROM t`:                false,
		`SELECT * FROM t ORDER BY s LIMIT 1`:   false,
		`SELECT * FROM t WHERE k = 3 LIMIT 10`: false,
		`SELECT k, count(*) FROM t GROUP BY k`: false,
	} {
		if got := isSmall(mustPlan(t, l, query, Options{})); got != want {
			t.Errorf("%s: small is %v; want %v", query, got, want)
		}
	}
}

// TestLostNodes lets two of three nodes end while they work. No other node may get their fragments.
func TestLostNodes(t *testing.T) {
	l := far(t, 0)
	for i, query := range farQueries {
		p := mustPlan(t, l, query, Options{BatchRows: 5000})
		want, _, _, err := storedBatches(p, l, format.PageAbilities)
		if err != nil {
			t.Fatal(err)
		}
		for _, frame := range kit.Size([]int{i % 3}, []int{0, 1, 2}) {
			all := newNodes(l, Options{BatchRows: 5000}, inTurn(3))
			all.fault = func(string, []byte) nodeFault { return nodeFault{ends, frame} }
			checkSame(t, fmt.Sprintf("%s: lost at frame %d", query, frame), p, l, all, want)
			if len(all.failed) > 0 || all.served["n1"] > 1 || all.served["n2"] > 1 {
				t.Errorf(
					"%s: fragments begun by node: %v, replaced %q; want at most one each, and this node to do the rest",
					query, all.served, all.failed)
			}
		}
	}
}
