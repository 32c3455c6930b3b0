package pushdown

import (
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
)

// viewOf resolves a query over tables with the columns a and b, and over the view nested, which computes b.
func viewOf(query string) *Text {
	return Resolve(syntax.First(query).Tree(), func(name string) (wire.TableInfo, bool) {
		if name == "nested" {
			return wire.TableInfo{View: &wire.View{Query: "SELECT a, f(b) AS b FROM u"}}, true
		}
		fields := []schema.Field{{Name: "a"}, {Name: "b"}}
		return wire.TableInfo{Name: name, Schema: wire.SchemaInfo{Fields: fields}}, true
	})
}

func TestPlainColumns(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT * FROM t":                                    "[0 1]",
		"SELECT 1 AS a, t.b.field AS b FROM t":               "[0 1]",
		"SELECT f(a) AS A, b FROM t":                         "[1]",
		"SELECT a, b FROM nested":                            "[0]",
		"SELECT * REPLACE (f(b) AS b) FROM t":                "[0]",
		"SELECT a, b FROM t UNION ALL SELECT f(a), b FROM t": "[1]",
		"SELECT * FROM (SELECT f(a) AS y, b FROM t) q(a, b)": "[1]",
		"SELECT t.a, x AS b FROM t, unnest(f(b)) u(x)":       "[0]",
		"SELECT t.a, t.b FROM t JOIN nested USING (a)":       "[0 1]",
		"SELECT t.a, t.b FROM t JOIN nested USING (b)":       "[]",
		"SELECT t.a, t.b FROM t, nested n WHERE n.b = t.a":   "[]",
		"SELECT t.a, t.b FROM t JOIN u ON u.b::INT = t.a":    "[]",
		"SELECT t.a, t.b FROM t, u WHERE t.a < f(u.b)":       "[]",
		"SELECT * FROM t WHERE f(b) = current_user":          "[0 1]",
		"FROM t WHERE EXISTS (FROM u WHERE u.a = t.a)":       "[0 1]",
		"SELECT b, a FROM t":                                 "[]",
	} {
		kit.WantEqual(t, query, fmt.Sprint(viewOf(query).PlainColumns([]string{"a", "b"})), want)
	}
}

func TestStoredField(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT a AS x, b AS x FROM t":                           "a",
		"FROM (SELECT unnest(a), b AS x FROM t)":                 "b",
		"WITH c(x) AS (SELECT b FROM t) SELECT * FROM c":         "b",
		"SELECT public.t.a AS x FROM t FULL JOIN u USING (a)":    "a",
		"SELECT a AS x FROM t FULL JOIN u USING (a)":             "",
		"SELECT a AS x FROM range(3) r(a) LEFT JOIN t USING (a)": "",
		"SELECT b AS x FROM nested":                              "",
		"SELECT a AS x FROM t UNION SELECT a FROM t":             "",
	} {
		field, _ := viewOf(query).StoredField("x")
		kit.WantEqual(t, query, field.Name, want)
	}
}
