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
