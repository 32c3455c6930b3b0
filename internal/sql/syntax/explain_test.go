package syntax

import (
	"strings"
	"testing"
)

func TestExplain(t *testing.T) {
	for text, want := range map[string]string{
		"explain SELECT 1":                                   "EXPLAIN SELECT 1",
		"EXPLAIN /* why */ analyse FROM t":                   "EXPLAIN ANALYZE FROM t",
		"EXPLAIN (SELECT 1) UNION SELECT 2":                  "EXPLAIN (SELECT 1) UNION SELECT 2",
		"EXPLAIN(ANALYZE, FORMAT 'JSON')(SELECT 1)":          "EXPLAIN ANALYZE (FORMAT json) (SELECT 1)",
		"EXPLAIN (ANALYZE false, FORMAT text) DELETE FROM t": "EXPLAIN DELETE FROM t",
		"EXPLAIN (COSTS off) SELECT 1":                       "option COSTS off is not supported",
		"EXPLAIN ANALYZE VERBOSE SELECT 1":                   "option VERBOSE is not supported",
		"EXPLAIN (FORMAT xml) SELECT 1":                      "option FORMAT xml is not supported",
		"EXPLAIN (ANALYZE true FORMAT json) SELECT 1":        "separated by commas",
		"EXPLAIN (ANALYZE":                                   "separated by commas",
	} {
		tree, err := First(text).Parse()
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v; want %s", text, err, want)
			}
		} else if got := Canonical(tree); got != want {
			t.Errorf("%s: got %s; want %s", text, got, want)
		}
	}
}
