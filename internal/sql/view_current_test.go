package sql

import (
	"slices"
	"strings"
	"testing"
)

// afterRenames returns the current query of a view after its table has become m, and the column a has become c.
func afterRenames(t *testing.T, query string) string {
	t.Helper()
	sources, err := BindView(query, func(name string) (string, []string) { return name, []string{"a"} })
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	sources[0].Current = "m"
	sources[0].Columns[0].Current = "c"
	sources[0].Altered = []string{"c"}
	return CurrentQuery(query, sources)
}

func TestCurrentQuery(t *testing.T) {
	for query, want := range map[string]string{
		"select a -- why\nfrom t x":               "select a -- why\nfrom … AS x",
		"SELECT s.t.a, s.t.*, s.t.a.f() FROM s.t": `SELECT "t".a, "t".*, "t".a.f() FROM … AS "t"`,
		"SELECT 1 FROM ONLY t TABLESAMPLE 5":      `SELECT 1 FROM "m" AS "t" TABLESAMPLE 5`,
		"SELECT a FROM t AS OF VERSION 2":         `SELECT a FROM "m" AS "t" AS OF VERSION 2`,
		"TABLE t":                                 `SELECT * FROM … AS "t"`,
		"SUMMARIZE t":                             `SUMMARIZE SELECT * FROM … AS "t"`,
		"UNPIVOT t ON a":                          `UNPIVOT … AS "t" ON a`,
		"SELECT {k: (SELECT a FROM t)}":           `SELECT {k: (SELECT a FROM … AS "t")}`,
		"WITH m AS (SELECT 1) SELECT 2 FROM t":    `WITH m AS (SELECT 1) SELECT 2 FROM "public"."m" AS "t"`,

		"FROM query_table(t)": "WITH tarn_view_source_1 AS … SELECT * FROM (FROM query_table('tarn_view_source_1'))",
	} {
		want = strings.ReplaceAll(want, "…", `(SELECT "c" AS "a" FROM "m")`)
		if got := afterRenames(t, query); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

func TestCutProjection(t *testing.T) {
	query, projection := CutProjection(afterRenames(t, "SELECT sum(a) FROM t"))
	if query != `SELECT sum(a) FROM "m" AS "t"` || !slices.Equal(projection, []ProjectedColumn{{"c", "a"}}) {
		t.Errorf("got %s with %v", query, projection)
	}
	for _, subquery := range []string{
		`DISTINCT "a" FROM t`, `"a" FROM t WHERE b`, `"a" FROM t LIMIT 1`, `"s"."a" FROM t`, `"a" FROM t, range(2)`,
	} {
		if _, projection := CutProjection("SELECT sum(a) FROM (SELECT " + subquery + ")"); projection != nil {
			t.Errorf("SELECT %s was taken for the projection %v", subquery, projection)
		}
	}
}
