package sql

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func TestBindViewFindsReadColumns(t *testing.T) {
	find := func(name string) (string, []string) { return name, []string{"a", "b", "max"} }
	const all = "t.a t.b t.max"
	for _, c := range []struct{ query, want string }{
		{"SELECT count(*), 2 * 3, (1) * 2 FROM t", ""},
		{"SELECT max(A) AS b FROM t", "t.a"},
		{"SELECT a.b FROM t", "t.a"},
		{"SELECT x.a FROM t x JOIN u ON u.b = 1", "t.a u.b"},
		{"SELECT 1 FROM (t JOIN u USING (b))", "t.b u.b"},
		{"SELECT a FROM t UNION SELECT b FROM u", "t.a u.b"},
		{strings.Repeat("SELECT a FROM t UNION ", 5000) + "SELECT b FROM u", "t.a u.b"},
		{"SELECT * FROM (SELECT a FROM t)", "t.a"},
		{"SELECT (SELECT t.b FROM u) FROM t ORDER BY a", "t.a t.b"},
		{"SELECT extract(year FROM a) FROM t", "t.a"},
		{"(SELECT a FROM t) ORDER BY b", "t.a t.b"},
		{`SELECT "s.t".b FROM s.t, t`, "s.t.b"},
		{"WITH RECURSIVE t AS (SELECT b FROM t) FROM t", "t.b"},
		{"SELECT {k: a}, [x FOR x IN b[1:2]] FROM t", "t.a t.b"},
		{"SELECT {k: [t]} FROM t", all},
		{"SELECT (SELECT $name) FROM t", all},
		{"SELECT 1 FROM t JOIN (SELECT 1) NEAREST BY DISTANCE 1", all},
		{"SELECT t.* FROM t, u", all},
		{"SELECT 1,* FROM t", all},
		{"SELECT to_json(x) FROM t x", all},
		{"SELECT t.to_json() FROM t", all},
		{"SELECT #2 FROM t", all},
		{"SELECT j.a FROM (t CROSS JOIN (SELECT 1)) j", all},
		{"SELECT 1, 2, 3 UNION FROM t", all},
		{"WITH c AS (SELECT 1) FROM t", all},
		{"SELECT 1 FROM t PIVOT (sum(a) FOR b IN (1))", all},
	} {
		sources, err := BindView(c.query, find)
		var read []string
		for _, source := range sources {
			for _, column := range source.Columns {
				if column.IsRead {
					read = append(read, source.Name+"."+column.Name)
				}
			}
		}
		if got := strings.Join(read, " "); err != nil || got != c.want {
			t.Errorf("%s reads %q, error %v; want %q", c.query, got, err, c.want)
		}
	}
}

func TestBindViewTellsKeywordsFromColumns(t *testing.T) {
	for _, c := range []struct {
		query, column string
		isRead        bool
	}{
		{"SELECT a::date FROM t", "date", false},
		{"SELECT date::date FROM t", "date", true},
		{"SELECT extract(year FROM a) FROM t", "year", false},
		{"SELECT substring(year FROM 2) FROM t", "year", true},
		{"SELECT a FROM t ORDER BY a DESC", "desc", false},
		{`SELECT "desc" FROM t`, "desc", true},
		{"SELECT t.desc FROM t", "desc", true},
		{"SELECT end FROM t", "end", true},
		{"SELECT CASE WHEN a THEN 1 END FROM t", "end", false},
		{"SELECT CASE WHEN a THEN name END FROM t", "end", false},
		{"SELECT CASE WHEN a THEN b + c END FROM t", "end", false},
		{"SELECT CASE WHEN a THEN end END FROM t", "end", true},
		{"SELECT CASE WHEN a THEN NOT end END FROM t", "end", true},
		{"SELECT a + INTERVAL 1 day FROM t", "day", false},
		{"SELECT INTERVAL (day) day FROM t", "day", true},
		{"SELECT INTERVAL 1 day FROM t ORDER BY day", "day", true},
		{"SELECT date '2026-01-01' FROM t", "date", false},
		{"SELECT sum(a) AS x FROM t ORDER BY x DESC", "x", false},
		{"SELECT sum(a) x, b FROM t ORDER BY b, x", "x", false},
		{"SELECT a AS x FROM t ORDER BY x + 1", "x", true},
		{"SELECT a AS x FROM t ORDER BY f(1, x)", "x", true},
		{"SELECT 1 AS x FROM t GROUP BY x", "x", true},
		{"SELECT a AS x, rank() OVER (ORDER BY x) FROM t", "x", true},
		{"SELECT (SELECT 1 AS x, 2) FROM t ORDER BY x", "x", true},
		{"SELECT DISTINCT ON (a) x FROM t", "x", true},
		{"SELECT a OPERATOR(+) x FROM t", "x", true},
		{"SELECT sum(a) OVER (ROWS 1 PRECEDING) FROM t", "preceding", true}, // a frame is opaque
	} {
		sources, err := BindView(c.query, func(name string) (string, []string) { return name, []string{c.column} })
		if err != nil {
			t.Fatalf("%s: %v", c.query, err)
		}
		if got := sources[0].Columns[0].IsRead; got != c.isRead {
			t.Errorf("%s reads %s: got %t; want %t", c.query, c.column, got, c.isRead)
		}
	}
}

func findOnlyP(name string) (string, []string) {
	if name != "p" {
		return "", nil
	}
	return name, []string{"email"}
}

func TestBindViewRejectsUnboundReferences(t *testing.T) {
	for _, from := range []string{
		"temp.main.p", "lake.public.p", "TEMP.p", `"p @2"`, "query_table('temp.p')", "query_table('p.')",
		"query_table(' p')", "query_table('p' || '')", "query_table(['p', lower('P')])", "query_table(p.list_value())",
		"histogram(col_name := email, source := 'p' || '')", "histogram(col_name := email, p)",
		"(SELECT 1 FOR UPDATE LIMIT (FROM p))", "(SELECT a REGEXP email FROM p)",
	} {
		if _, err := BindView("SELECT b.* FROM p a, "+from+" b", findOnlyP); err == nil {
			t.Errorf("%s was accepted", from)
		}
	}
}

func TestBindViewAcceptsTablesAsArguments(t *testing.T) {
	for _, from := range []string{
		"query_table('p')", "query_table(list_value('p'))", "query_table(ARRAY['p'])",
		"histogram(col_name := email, source := p)", "histogram(p, list_value(email))",
		"query_table(['p', 'information_schema.tables'])",
	} {
		sources, err := BindView("SELECT histogram(ARRAY[1]) FROM "+from, findOnlyP)
		if err != nil || len(sources) != 1 || sources[0].IsTraced || !sources[0].Columns[0].IsRead {
			t.Errorf("%s has the sources %+v: %v", from, sources, err)
		}
	}
}

func TestUnknownOpaqueSyntaxReadsAllColumns(t *testing.T) {
	sources, err := BindView("SELECT (SELECT 1) FROM p", findOnlyP)
	if err != nil || sources[0].ReadsAll || !sources[0].IsTraced {
		t.Fatalf("without opaque syntax, the sources are %+v: %v", sources, err)
	}

	query := syntax.NewStatement("SELECT (SELECT $1) FROM p", &syntax.Opaque{Kind: "new syntax"})
	newColumnUsage(query).markReads(sources)
	if !sources[0].ReadsAll {
		t.Error("the query does not count as reading all columns")
	}
	traceLineage(query, sources)
	if sources[0].IsTraced {
		t.Error("the query counts as traced")
	}
}
