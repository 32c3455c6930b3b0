package duck

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// TestOutline compares the tables in Tarn's outline of a query with those in DuckDB's syntax tree.
func TestOutline(t *testing.T) {
	t.Parallel()
	c := open(t, Options{MemoryBytes: 256 << 20})
	everyday, err := os.ReadFile("../../../test/e2e/testdata/everyday.sql")
	if err != nil {
		t.Fatal(err)
	}

	for _, s := range syntax.Split(unusualQueries) {
		if !compareOutline(t, c, s) {
			t.Errorf("%s: DuckDB has no syntax tree", s)
		}
	}
	compared := 0
	texts := append(strings.Split(string(everyday), "\n"), c.text("SELECT string_agg(query, ';') FROM tpcds_queries()"))
	for _, text := range append(texts, logicTests()...) {
		for _, s := range syntax.Split(text) {
			if compareOutline(t, c, s) {
				compared++
			}
		}
	}
	t.Logf("compared %d queries", compared)
	if compared < 200 {
		t.Error("DuckDB has parsed too few queries")
	}
}

const unusualQueries = `
	SELECT extract(day FROM x), trim(FROM y), substring(z FROM (FROM a) FOR 1),
		x IS NOT DISTINCT FROM y, 1 AS from, b.from FROM b;
	FROM a JOIN b ON CASE WHEN x THEN [y, z] END = {'i': j, 'k': l}, c,
		LATERAL (FROM d) e, unnest(f) WITH ORDINALITY AS g (h), i SELECT j, k;
	FROM ((a x JOIN (b CROSS JOIN c) USING (i, j)) POSITIONAL JOIN d), e ASOF LEFT JOIN f USING (i) ORDER BY i DESC, j;
	FROM VALUES (1), (x) v, a TABLESAMPLE 10%, b USING SAMPLE 5;
	FROM a PIVOT (sum(x) FOR y IN (1, 2)), b UNPIVOT INCLUDE NULLS (x FOR y IN (i, j)), (PIVOT c ON x IN (1), y IN (2));
	FROM VALUES (1), (2), AS v, a JOIN b APPROX NEAREST 1 BY DISTANCE x, c nearest ORDER BY 1;
	((SELECT 1) UNION FROM a) EXCEPT TABLE s.b;
	WITH a AS (FROM a), b (i) AS NOT MATERIALIZED (FROM a, c), c AS (FROM b)
		FROM A, main.b, (WITH d AS (FROM d) FROM d), d;
	WITH RECURSIVE a (i) USING KEY (i) AS (FROM b UNION FROM a, recurring.a), b AS (FROM b UNION FROM b)
		SELECT i::TIMESTAMP WITH TIME ZONE, j FROM a;
	FROM x: s.a, 'b' AS 'y', "c d" "e" AT (VERSION => 1), values, update set WINDOW v AS (), w AS ();
	FROM (DESCRIBE a), (SUMMARIZE TABLE b), (SHOW s.c), (DESC SELECT 1 FROM d), (SHOW TABLES)`

// logicTests returns the queries in DuckDB's own tests, if a copy lies beside the repository.
func logicTests() (queries []string) {
	if testing.Short() {
		return nil
	}
	_ = filepath.WalkDir("../../../../shared/data/duckdb/sql", func(path string, _ fs.DirEntry, _ error) error {
		text, _ := os.ReadFile(path) // a directory has no queries
		for record := range strings.SplitSeq(string(text), "\nquery ") {
			_, query, _ := strings.Cut(record, "\n")
			query, _, _ = strings.Cut(query, "\n----")
			queries = append(queries, query)
		}
		return nil
	})
	return queries
}

// compareOutline reports false if DuckDB has no syntax tree for a statement.
func compareOutline(t *testing.T, c *Conn, s syntax.Statement) bool {
	tree, err := c.parse(s.String())
	if err != nil {
		return false
	}

	got := map[string]bool{}
	for _, table := range s.Tables() {
		if table.Role != syntax.Argument {
			got[table.Schema+"."+table.Name+" "+table.Alias] = true
		}
	}
	want := map[string]bool{}
	baseTables(tree, nil, want)
	if !maps.Equal(got, want) {
		t.Errorf("%s\n got %q\nwant %q", s, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
	return true
}

// baseTables adds the tables in a syntax tree to found. ctes are the visible common table expressions.
func baseTables(node any, ctes []string, found map[string]bool) {
	list, _ := node.([]any)
	for _, child := range list {
		baseTables(child, ctes, found)
	}

	object, _ := node.(map[string]any)
	text := func(key string) string { s, _ := object[key].(string); return s }
	if text("type") == "RECURSIVE_CTE_NODE" {
		ctes = append(slices.Clip(ctes), strings.ToLower(text("cte_name")))
	}
	with, _ := object["cte_map"].(map[string]any)
	definitions, _ := with["map"].([]any)
	for _, d := range definitions {
		baseTables(d, ctes, found)
		ctes = append(slices.Clip(ctes), strings.ToLower(d.(map[string]any)["key"].(string)))
	}

	isCTE := (text("schema_name") == "" || text("schema_name") == "recurring") &&
		slices.Contains(ctes, strings.ToLower(text("table_name")))
	if text("type") == "BASE_TABLE" && !isCTE {
		found[text("schema_name")+"."+text("table_name")+" "+text("alias")] = true
	}
	for key, child := range object {
		if key != "cte_map" {
			baseTables(child, ctes, found)
		}
	}
}
