package pushdown

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
)

// viewOf resolves a query over tables with the number a and the text b, and over the view nested, which computes b.
func viewOf(query string) *Text {
	return Resolve(syntax.First(query).Tree(), func(name string) (wire.TableInfo, bool) {
		if name == "nested" {
			return wire.TableInfo{View: &wire.View{Query: "SELECT a, f(b) AS b FROM u"}}, true
		}
		fields := []schema.Field{
			{Name: "a", Type: arrow.PrimitiveTypes.Int64}, {Name: "b", Type: arrow.BinaryTypes.String},
		}
		return wire.TableInfo{Name: name, Schema: wire.SchemaInfo{Fields: fields}}, true
	})
}

func TestPlainColumns(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT * FROM t":                                    "[0 1]",
		"SELECT 1 AS a, t.b.field AS b FROM t":               "[0 1]",
		"SELECT f(a) AS A, b FROM t":                         "[1]",
		"SELECT a, b FROM nested":                            "[0]",
		"SELECT * REPLACE (f(b) AS b) FROM t WHERE a > 0":    "[0]",
		"SELECT a, b FROM t UNION ALL SELECT f(a), b FROM t": "[1]",
		"SELECT * FROM (SELECT f(a) AS y, b FROM t) q(a, b)": "[1]",
		"SELECT t.a, x AS b FROM t, unnest(f(b)) u(x)":       "[0]",
		"SELECT b, a FROM t":                                 "[]",
	} {
		kit.WantEqual(t, query, fmt.Sprint(viewOf(query).PlainColumns([]string{"a", "b"})), want)
	}
}

func TestConditionsCrossOnlyInfallibleFilters(t *testing.T) {
	for from, crosses := range map[string]bool{
		"t JOIN u USING (a)": true,
		"t JOIN u ON u.b = t.b AND NOT (u.a <> t.a) ORDER BY u.b":         true,
		"t WHERE lower(b) = current_user OR has_role('hr')":               true,
		"t WHERE a BETWEEN 1 AND 2 + 3 AND b IN ('x', 'y')":               true,
		"t WHERE b LIKE 'x%' AND a IS NOT NULL AND a = '7'":               true,
		"t WHERE b IN (SELECT b FROM u WHERE a > 0)":                      true,
		"t WHERE EXISTS (FROM u WHERE u.a = t.a)":                         true,
		"t WHERE a = (SELECT max(a) FROM u WHERE b = current_user)":       true,
		"t JOIN (SELECT b, count(*), sum(a) FROM u GROUP BY 1) USING (b)": true,

		"t JOIN u ON u.b::INT = t.a":                               false,
		"t JOIN u ON u.b":                                          false,
		"t JOIN u ON u.b = t.a":                                    false,
		"t JOIN u ON NOT (t.a <> u.b)":                             false,
		"t JOIN (SELECT b AS a FROM u) USING (a)":                  false,
		"t JOIN nested USING (a)":                                  false,
		"t, u WHERE t.a < f(u.b)":                                  false,
		"t WHERE b":                                                false,
		"t WHERE b = 7":                                            false,
		"t WHERE b IN (1, 2)":                                      false,
		"t WHERE a + 1 > 0":                                        false,
		"t WHERE b.f() = 1":                                        false,
		"t WHERE a IN (SELECT b FROM u)":                           false,
		"t WHERE EXISTS (FROM u WHERE u.b = t.a)":                  false,
		"t WHERE a = (SELECT u.a FROM u WHERE u.b = t.b)":          false,
		"t WHERE coalesce(b, a) IS NULL":                           false,
		"t JOIN (SELECT a FROM u GROUP BY a, f(b)) USING (a)":      false,
		"t JOIN (SELECT a FROM u UNION SELECT b FROM u) USING (a)": false,
		"t, range(3) r WHERE t.a = 1":                              false,
	} {
		plain := viewOf("SELECT t.a, t.b FROM " + from).PlainColumns([]string{"a", "b"})
		kit.WantEqual(t, from, len(plain) > 0, crosses)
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
