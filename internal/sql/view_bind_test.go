package sql

import (
	"strings"
	"testing"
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
		{"SELECT * FROM (SELECT a FROM t)", "t.a"},
		{"SELECT (SELECT t.b FROM u) FROM t ORDER BY a", "t.a t.b"},
		{"SELECT extract(year FROM a) FROM t", "t.a"},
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
