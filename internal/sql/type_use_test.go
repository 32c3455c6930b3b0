package sql

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// typeUseIn returns the use of a column of t by a chain of views v0, v1 and so on. In the pattern of its type, %s
// is a BIGINT that becomes a DOUBLE.
func typeUseIn(column, pattern string, queries ...string) TypeUse {
	var views []wire.View
	find := func(name string) (string, []string) {
		return name, map[string][]string{"t": {column, "id", "name", "doc"}, "s": {"id", "u"}, "v0": {"a", "b"}}[name]
	}
	for i, query := range queries {
		sources := kit.Must(BindView(query, find))
		views = append(views, wire.View{Name: fmt.Sprint("v", i), Query: query, Sources: sources})
	}
	from := kit.Must(schema.ParseType(fmt.Sprintf(pattern, "BIGINT")))
	to := kit.Must(schema.ParseType(fmt.Sprintf(pattern, "DOUBLE")))
	return FindTypeUse(views, "t", schema.Field{Name: column, Type: from}, to)
}

func TestTypeUseThroughViews(t *testing.T) {
	const below = "SELECT pay + 1 AS a, id AS b FROM t"
	kit.WantEqual(t, "a", typeUseIn("pay", "%s", below, "SELECT a // 2 FROM v0"), UsesValues)
	kit.WantEqual(t, "b", typeUseIn("pay", "%s", below, "SELECT b // 2 AS pay FROM v0"), "")

	ofField := typeUseIn("u", "STRUCT(pay %s)", "SELECT u AS a, id AS b FROM t", "SELECT a.pay || '' FROM v0")
	kit.WantEqual(t, "a.pay", ofField, UsesValues)
}

func TestUsesOfValues(t *testing.T) {
	for query, isUsed := range map[string]bool{
		"SELECT sum(pay), pay * 2, pay / 3, id // 2, name || '!' FROM t":     false,
		"SELECT t.PAY // 1000 * 1000 FROM t":                                 true,
		"SELECT pg_divide(pay, 1000) FROM t":                                 true,
		"SELECT pg_divide(pay, 100.0) FROM t":                                false,
		"SELECT b // 2 FROM (SELECT a + 1 AS b FROM (SELECT pay a FROM t))":  true,
		"WITH c(x) AS (SELECT pay FROM t) SELECT x // 2 FROM c":              true,
		"SELECT 1 FROM t JOIN s ON s.id = pay // 2":                          true,
		"SELECT left(CAST(t.pay AS character varying), -4) FROM t":           true,
		"SELECT id FROM t WHERE concat(pay, '') = '17' AND pay::DOUBLE > 10": true,
		"SELECT pay.divide(1000) FROM t":                                     true,
		"SELECT COLUMNS('p.*') // 1000 FROM t":                               true,
		"SELECT x // 2 FROM (SELECT * RENAME (pay AS x) FROM t)":             true,
		"SELECT x // 2 FROM (SELECT 1 AS x UNION SELECT pay FROM t)":         true,
		"SELECT x // 2 FROM t, unnest([pay]) u(x)":                           true,
		"SELECT list_transform([pay], lambda x: x // 2) FROM t":              true,
		"SELECT list_transform([pay], x -> x // 2) FROM t":                   true,
		"SELECT doc -> 'a', id // 2 FROM t":                                  false,
		"SELECT #1 // 2 FROM t":                                              true,
		"SELECT id FROM t UNION SELECT pay FROM t":                           false,
		"SELECT list_transform([pay], id -> id // 2) FROM t":                 true,
		"SELECT pay AS id FROM t ORDER BY id // 2":                           true,
		"SELECT * REPLACE (pay // 2 AS id) FROM t":                           true,
		"SELECT s.id // 2, t.id || '' FROM t JOIN s USING (id)":              false,
		"SELECT pay::DOUBLE FROM t":                                          false,
	} {
		kit.WantEqual(t, query, typeUseIn("pay", "%s", query) == UsesValues, isUsed)
	}
}

func TestUsesOfEnclosingValues(t *testing.T) {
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
				`SELECT u."a.b" // 2 FROM t`,
				"SELECT upper(n) FROM (SELECT u.name AS n FROM t UNION SELECT 'x')",
			},
			[]string{
				"SELECT u::VARCHAR FROM t",
				"SELECT md5(to_json(t.u.job)) FROM t",
				"SELECT any_function((u).job) FROM t",
				"SELECT u.to_json() FROM t",
				`SELECT "public.t".u::TEXT FROM t`,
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
		for _, query := range slices.Concat(c.safe, c.used) {
			kit.WantEqual(t, query, typeUseIn("u", c.column, query) != "", slices.Contains(c.used, query))
		}
	}
}

// TestNewFieldOfRenamedColumn adds a field to a column that was renamed, and that a view passes on under another name.
func TestNewFieldOfRenamedColumn(t *testing.T) {
	column := schema.Field{Name: "renamed", Type: kit.Must(schema.ParseType("STRUCT(a INT)"))}
	to := kit.Must(schema.ParseType("STRUCT(a INT, b INT)"))
	source := func(name, column, current string) wire.ViewSources {
		columns := []wire.ViewColumn{{Name: column, Current: current}}
		return wire.ViewSources{{Name: name, Current: name, Columns: columns}}
	}
	lower := wire.View{Name: "v", Query: "SELECT u FROM t", Columns: []string{"x"}}
	lower.Sources = source("t", "u", "renamed")
	for query, want := range map[string]TypeUse{"SELECT x::TEXT FROM v": UsesEnclosing, "SELECT x.a::TEXT FROM v": ""} {
		upper := wire.View{Name: "w", Query: query, Sources: source("v", "x", "x")}
		kit.WantEqual(t, query, FindTypeUse([]wire.View{upper, lower}, "t", column, to), want)
	}
}
