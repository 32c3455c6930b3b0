package sql

import (
	"fmt"
	"strings"
	"testing"
)

// emailLineage returns the positions of the columns of a query that are computed from p.email, "all", or an error.
func emailLineage(query string) string {
	tables := map[string][]string{"p": {"id", "email", "pay"}, "o": {"id", "email"}}
	sources, err := BindView(query, func(name string) (string, []string) {
		if tables[name] == nil {
			return "", nil
		}
		return name, tables[name]
	})
	if err != nil {
		return err.Error()
	}
	for _, source := range sources {
		if source.Name == "p" && source.IsTraced {
			return fmt.Sprint(source.Lineage["email"])
		}
		if source.Name == "p" && source.Columns[1].IsRead {
			return "all"
		}
	}
	return "[]"
}

var lineageCases = [][2]string{
	{"SELECT email, sum(pay) FROM p GROUP BY 1", "[0]"},
	{"SELECT id, upper(EMAIL) AS pay, pay AS email FROM p", "[1]"},
	{"SELECT id FROM p WHERE email > 'a' ORDER BY email", "[]"},
	{"SELECT count(DISTINCT email), count(*), max(email) FROM p", "[2]"},
	{"SELECT DISTINCT ON (email) id, email IS DISTINCT FROM 'a', pay * 2, FROM p", "[1]"},
	{"SELECT mode() WITHIN GROUP (ORDER BY email), 1 FROM p", "[0]"},
	{"SELECT id::TEXT, CAST(email AS TEXT), p.* FROM p", "[1 3]"},
	{"FROM p", "[1]"},
	{"FROM p SELECT email.upper(), id", "[0]"},
	{"SELECT * EXCLUDE (id) FROM p", "[0]"},
	{"SELECT * FROM o JOIN p ON o.id = p.id", "[3]"},
	{"SELECT o.*, x.email FROM o LEFT JOIN p x USING (id)", "[2]"},
	{"SELECT id, p, p.to_json(), public.p.email FROM p", "[1 2 3]"},
	{"SELECT email AS e, e || 'x', id FROM p", "[0 1]"},
	{"SELECT a, b FROM p AS x (a, b)", "[1]"},
	{"SELECT id, m FROM (SELECT id, lower(email) m FROM p)", "[1]"},
	{`SELECT id, "lower(email)" FROM (SELECT id, lower(email) FROM p) s`, "[1]"},
	{"SELECT email_1 FROM (SELECT o.email, p.email FROM o, p)", "[0]"},
	{"SELECT a_1, pay FROM (SELECT id AS a, email AS a, id AS a_1, pay FROM p)", "[0]"},
	{"SELECT email, (SELECT max(email) FROM p) FROM o", "[1]"},
	{"SELECT id, (SELECT email), (SELECT max(email) FROM o) FROM p", "[1]"},
	{"SELECT id, e FROM p, LATERAL (SELECT p.email AS e) l", "[1]"},
	{"WITH a (x, y) AS (FROM p), b AS MATERIALIZED (SELECT y, x FROM a) SELECT * FROM b", "[0]"},
	{"WITH p AS (SELECT email AS id, id AS email FROM p) SELECT id, email FROM p", "[0]"},
	{"SELECT 'a', 'b' UNION ALL (SELECT 'c', email FROM p) ORDER BY 1", "[1]"},
	{`SELECT id, nosuch, upper(x.y), 1 + "null" FROM p WHERE email > 'a'`, "[1 2 3]"},
	{"SELECT email, CASE WHEN id IS NOT NULL THEN true END b, DATE '2026-01-01' + INTERVAL 1 DAY FROM p", "[0]"},
	{"SELECT email, sum(pay) OVER (PARTITION BY id ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW) FROM p", "[0]"},
	{"SELECT email, apply([id], x -> x + 1), ({a: id}).a, struct_pack(b := id), extract(year FROM id) FROM p", "[0]"},
	{"SELECT 1, ((SELECT 'a') INTERSECT SELECT email FROM p)", "[1]"},
	{"SELECT e FROM (SELECT e: email FROM p)", "[0]"},
	{"SELECT email FROM (o JOIN p USING (email))", "[0]"},
	{"SELECT id, {a: email}, email[1:2], MAP {1: email}, [x FOR x IN [email]] FROM p", "[1 2 3 4]"},
	{`SELECT "lower(email)" FROM (SELECT lower(email), 1 AS "lower(email)" FROM p)`, "[0]"},
	{"SELECT email FROM (SELECT (email), id AS email FROM p)", "[0]"},
	{"WITH RECURSIVE p AS (SELECT email FROM p) SELECT 1, email FROM p", "[1]"},

	{`SELECT "public.p".email FROM p, (SELECT 1) p`, "all"},
	{"SELECT id FROM p JOIN o NEAREST BY DISTANCE 1", "all"},
	{"SELECT 1 AS a, 2 AS b UNION BY NAME SELECT email AS b, 1 AS a FROM p", "all"},
	{"WITH RECURSIVE r AS (SELECT id, email FROM p UNION SELECT email, id FROM r) FROM r", "all"},
	{"SELECT * REPLACE (email AS id) FROM p", "all"},
	{"SELECT * FROM o JOIN p USING (id)", "all"},
	{"SELECT COLUMNS('e.*'), id FROM p", "all"},
	{"SELECT #2 FROM p", "all"},
	{"SELECT s.*, email FROM (SELECT {a: 1, b: 2} AS s, email FROM p)", "all"},
	{"SELECT u FROM p, unnest([email]) AS x (u)", "all"},
	{"SELECT v FROM p, (VALUES (email)) AS x (v)", "all"},
	{"SELECT email AS x, alias.x AS y FROM p", "all"},
	{"SELECT unnamed_subquery2.email FROM (SELECT 1), (SELECT email FROM p)", "all"},
	{"SELECT (SELECT email FROM (SELECT 1) z SEMI JOIN o ON true) FROM p", "all"},
	{"UNPIVOT p ON email", "all"},
	{"SUMMARIZE p", "all"},
}

func TestLineage(t *testing.T) {
	for _, c := range lineageCases {
		query := c[0]
		want := c[1]
		if got := emailLineage(query); got != want {
			t.Errorf("%s: got %s; want %s", query, got, want)
		}
		for i := range query { // invalid text must not cause a panic
			emailLineage(query[:i])
			emailLineage(query[i:])
		}
	}
}

// TestLineageWithUnicodeCase has names that would hide ssn by Unicode's rules.
func TestLineageWithUnicodeCase(t *testing.T) {
	for _, query := range []string{
		"SELECT (SELECT ssn FROM (SELECT 1 AS ſsn)) FROM p",
		"SELECT (SELECT s.ssn FROM (SELECT 1 AS ssn) ſ) FROM p s",
	} {
		sources, err := BindView(query, func(name string) (string, []string) { return name, []string{"ssn"} })
		if err != nil {
			t.Fatal(err)
		}
		if p := sources[0]; !p.Columns[0].IsRead || (p.IsTraced && len(p.Lineage["ssn"]) == 0) {
			t.Errorf("%s would not inherit the tags of ssn: %+v", query, p)
		}
	}
}

func TestLineageIsBounded(t *testing.T) {
	nested := func(layer string, count int) string {
		return strings.Repeat(layer, count) + "FROM p" + strings.Repeat(")", count)
	}
	if got := emailLineage(nested("SELECT *, * FROM (", 60)); got != "all" {
		t.Errorf("doubled columns: got %.80s; want all", got)
	}
	if _, err := BindView(nested("(", 5000), findOnlyP); err == nil {
		t.Error("5,000 brackets were accepted")
	}
}
