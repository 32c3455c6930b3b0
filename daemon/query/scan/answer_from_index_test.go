package scan

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/exchange"
)

// TestCountsFromDirectories compares the number of rows for each value with and without the
// value directory, in the same order.
func TestCountsFromDirectories(t *testing.T) {
	l := numbers(t, 2, 1<<17)
	for _, query := range []string{
		`SELECT k, count(*) FROM t GROUP BY k`,
		`SELECT k, count(k), count(*) FROM t GROUP BY k ORDER BY k DESC LIMIT 3`,
		`SELECT DISTINCT k FROM t`,
		`SELECT count(*) FROM t GROUP BY k HAVING count(*) > 10`,
		`SELECT count(*) FROM t WHERE k = 3`,
		`SELECT count(*), count(k) FROM t WHERE k BETWEEN 2 AND 5 OR k IS NULL`,
		`SELECT count(*) FROM t WHERE k IN (1, 4, 9) AND k % 2 = 0`,
		`SELECT count(k) FROM t WHERE k IS NOT NULL`,
		`SELECT count(*) FROM t WHERE k <> k`,
		`SELECT k, count(*) FROM t WHERE k > 2 GROUP BY k`,
		`SELECT DISTINCT k FROM t WHERE k IS NOT NULL AND 7 % (k + 1) > 0`,
	} {
		indexed := mustPlan(t, l, query, Options{})
		got, err := rowsOf(indexed, l)
		if err != nil {
			t.Fatal(err)
		}
		want, err := rowsOf(mustPlan(t, l, query, Options{NoPrune: true}), l)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v; want %v", query, got, want)
		}
		e, err := indexed.Explain(t.Context(), l, exchange.Cluster{})
		if err != nil || e.RowsRead != 0 {
			t.Errorf("%s: %d rows are read, %v; want none", query, e.RowsRead, err)
		}
		plan := strings.Join(e.Plan, "; ")
		if !strings.Contains(plan, "answer 2 segments from their indexes, without reading rows") ||
			strings.Contains(plan, "pruned") {
			t.Errorf("%s: the plan is %s; want two segments answered and nothing pruned", query, plan)
		}
	}
	for _, query := range []string{
		`SELECT count(*) FROM t WHERE k = 3 AND id > 5`,
		`SELECT k % 2, count(*) FROM t GROUP BY k % 2`,
		`SELECT count(*) FROM t WHERE s LIKE '%7'`,
		`SELECT k, count(*) FROM t WHERE id > 5 GROUP BY k`,
		`SELECT count(id) FROM t WHERE k = 3`,
	} {
		e, err := mustPlan(t, l, query, Options{}).Explain(t.Context(), l, exchange.Cluster{})
		if err != nil || e.RowsRead == 0 {
			t.Errorf("%s: %d rows are read, %v; want some, the directory of k is not all it asks for",
				query, e.RowsRead, err)
		}
	}
}

// TestCountsOfFailingFilters uses a filter that fails for a value, but for no row that its
// other conditions leave. It must not fail with or without the value directory, nor in
// Explain.
func TestCountsOfFailingFilters(t *testing.T) {
	l := numbers(t, 1, 1<<16)
	for query, want := range map[string]string{
		`SELECT count(*) FROM t WHERE k * 2000000000000000000 > 1 AND k < 4`: "19662",
		`SELECT count(*) FROM t WHERE k * 2000000000000000000 > 1`:           "", // overflows
	} {
		for _, opts := range []Options{{}, {NoPrune: true}} {
			p := mustPlan(t, l, query, opts)
			got, err := rowsOf(p, l)
			if (want == "") != (err != nil) || (err == nil && !slices.Equal(got, []string{want})) {
				t.Errorf("%s, %+v: got %v, %v; want %q", query, opts, got, err, want)
			}
			if _, err := p.Explain(t.Context(), l, exchange.Cluster{}); err != nil {
				t.Errorf("%s: explain: %v", query, err)
			}
		}
	}
}
