package sql

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestValueTrace(t *testing.T) {
	for query, want := range map[string]string{ // divided, printed
		"SELECT sum(pay), pay * 2, pay / 3, id // 2, name || '!' FROM t":     "false false",
		"SELECT t.PAY // 1000 * 1000 FROM t":                                 "true false",
		"SELECT pg_divide(pay, 1000) FROM t":                                 "true false",
		"SELECT pg_divide(pay, 100.0) FROM t":                                "false false",
		"SELECT b // 2 FROM (SELECT a + 1 AS b FROM (SELECT pay a FROM t))":  "true false",
		"WITH c(x) AS (SELECT pay FROM t) SELECT x // 2 FROM c":              "true false",
		"SELECT struct_extract(u, 'pay') // 2 FROM t":                        "true false",
		"SELECT left(CAST(u.pay AS character varying), -4) FROM t":           "false true",
		"SELECT id FROM t WHERE concat(pay, '') = '17' AND pay::DOUBLE > 10": "false true",
		"SELECT pay.divide(1000) FROM t":                                     "true false",
		"SELECT COLUMNS('p.*') // 1000 FROM t":                               "true false",
		"SELECT x // 2 FROM (SELECT * RENAME (pay AS x) FROM t)":             "true false",
		"SELECT x // 2 FROM (SELECT 1 AS x UNION SELECT pay FROM t)":         "true false",
		"SELECT x // 2 FROM t, unnest([pay]) u(x)":                           "true false",
		"SELECT list_transform([pay], lambda x: x // 2) FROM t":              "true false",
		"SELECT list_transform([pay], x -> x // 2) FROM t":                   "true false",
		"SELECT doc -> 'a', id // 2 FROM t":                                  "false false",
		"SELECT #1 // 2 FROM t":                                              "true false",
		"SELECT id FROM t UNION SELECT pay FROM t":                           "false false",
		"SELECT pay::DOUBLE FROM t":                                          "false false",
	} {
		trace := ValueTrace{}
		trace.Add("Pay")
		trace.Follow(query)
		if got := fmt.Sprint(trace.IsDivided(query), trace.IsPrinted(query)); got != want {
			t.Errorf("%s: got %s; want %s", query, got, want)
		}
	}
}

func TestEnclosingTrace(t *testing.T) {
	const nested = "STRUCT(name TEXT, job STRUCT(pay %s), other STRUCT(a INT))"
	for _, c := range []struct {
		column     string
		safe, used []string
	}{
		{
			nested,
			[]string{
				"SELECT *, u, t.u.job AS j, u.job.pay + 1, upper(u.name) FROM t WHERE u IS NOT NULL",
				"SELECT count(u), count(*), max(to_json(u.other)) FROM t WHERE EXISTS (SELECT * FROM t)",
				"SELECT upper(n) FROM (SELECT u.name AS n FROM t UNION SELECT 'x')",
			},
			[]string{
				"SELECT u::VARCHAR FROM t",
				"SELECT md5(to_json(t.u.job)) FROM t",
				"SELECT any_function((u).job) FROM t",
				"SELECT u.to_json() FROM t",
				"SELECT hash(u['job']) FROM t",
				"SELECT id FROM t WHERE u = {'name': 'x'}",
				"SELECT concat(b) FROM (SELECT a.job AS b FROM (SELECT u AS a FROM t))",
				"WITH c(x) AS (SELECT * FROM t) SELECT x || '' FROM c",
				"SELECT x::TEXT FROM (SELECT * RENAME (u AS x) FROM t)",
				"SELECT (SELECT u FROM t)::TEXT",
				"SELECT 'x' UNION SELECT u FROM t",
				"SELECT COLUMNS('u')::TEXT FROM t",
				"SELECT #1::TEXT FROM t",
				"SELECT 1 FROM t JOIN s USING (u)",
			},
		},
		{
			"STRUCT(pay %s)[]",
			[]string{"SELECT len(u), u[1].pay, sum(x.pay) FROM t, unnest(u) AS e(x)"},
			[]string{"SELECT x::TEXT FROM t, unnest(u) AS e(x)", "SELECT array_to_string(u, ',') FROM t"},
		},
		{
			"MAP(TEXT, %s)",
			[]string{"SELECT u, id + 1 FROM t"},
			[]string{"SELECT u['k'] // 2 FROM t", "SELECT u.k::TEXT FROM t"},
		},
		{
			"%s",
			[]string{"SELECT sum(t.u) FROM t", "SELECT * FROM t UNION SELECT * FROM s"},
			[]string{"SELECT to_json(t) FROM t", "SELECT r::TEXT FROM (SELECT u FROM t) r"},
		},
	} {
		from := kit.Must(schema.ParseType(fmt.Sprintf(c.column, "BIGINT")))
		to := kit.Must(schema.ParseType(fmt.Sprintf(c.column, "DOUBLE")))
		for _, query := range slices.Concat(c.safe, c.used) {
			trace := TraceEnclosing([]string{"u"}, from, to)
			for known := -1; known < trace.Len(); {
				known = trace.Len()
				trace.Follow(query, nil)
			}
			kit.WantEqual(t, query, trace.IsUsed(query), slices.Contains(c.used, query))
		}
	}
}
