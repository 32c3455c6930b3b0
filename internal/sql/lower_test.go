package sql

import (
	"errors"
	"testing"
)

// TestNothingIsIgnored: the engine refuses each part of the syntax tree that it does not lower.
func TestNothingIsIgnored(t *testing.T) {
	queries := []string{"SELECT DISTINCT ON (a) b FROM t", "(SELECT a FROM t LIMIT 1) LIMIT 2"}
	for _, item := range []string{
		"* EXCLUDE (a)", "* REPLACE (1 AS a)", "* RENAME (a AS b)", "count(t.*)", "count(DISTINCT *)",
		"sum(a ORDER BY b)", "min(a IGNORE NULLS)", "sum(a) EXPORT_STATE", "sum(a) WITHIN GROUP (ORDER BY b)",
		"abs(DISTINCT a)", "abs(a) FILTER (b)", "a.round(1)", "(a).round(1)", "round(a := 1)",
		"trim(LEADING FROM a)", "substring(a FOR 2)", "a BETWEEN SYMMETRIC 2 AND 1", "a GLOB 'x'", "a IN b",
		"a COLLATE nocase", "a::INTERVAL WEEK", "INTERVAL '1' DAY TO HOUR", "a.b.c.d", "B'01'", "1_000", `E'\xff'`,
	} {
		queries = append(queries, "SELECT "+item+" FROM t")
	}
	for _, tail := range []string{
		"x (a, b)", "AT (VERSION => 1)", "USING SAMPLE 1", "GROUP BY ROLLUP (a)", "WINDOW w AS ()", "QUALIFY a",
		"ORDER BY ALL", "LIMIT 10 PERCENT", "LIMIT 1 + 1", "LIMIT 300::TINYINT",
	} {
		queries = append(queries, "SELECT a FROM t "+tail)
	}

	for _, query := range queries {
		_, err := Parse(query)
		if _, isFeature := errors.AsType[Feature](err); !isFeature {
			t.Errorf("%s: got %v; want a feature that the engine lacks", query, err)
		}
	}
}
