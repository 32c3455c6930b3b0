package schema_test

import (
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
)

// TestUnion wants a type that holds the values of both types, in either order.
func TestUnion(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"BIGINT", "BIGINT", "BIGINT"},
		{"INTEGER", "BIGINT", "BIGINT"},
		{"BIGINT", "UINTEGER", "BIGINT"},
		{"TINYINT", "UTINYINT", "BIGINT"},
		{"BIGINT", "UBIGINT", "DECIMAL(20,0)"},
		{"BIGINT", "DECIMAL(18,3)", "DECIMAL(22,3)"},
		{"DECIMAL(18,3)", "DECIMAL(18,5)", "DECIMAL(20,5)"},
		{"DECIMAL(38,0)", "DECIMAL(38,38)", "VARCHAR"},
		{"BIGINT", "DOUBLE", "DOUBLE"},
		{"DECIMAL(18,3)", "DOUBLE", "DOUBLE"},
		{"DECIMAL(20,3)", "DOUBLE", "VARCHAR"},
		{"FLOAT", "DOUBLE", "DOUBLE"},
		{"BIGINT", "VARCHAR", "VARCHAR"},
		{"BOOLEAN", "BIGINT", "VARCHAR"},
		{"DATE", "TIMESTAMP", "TIMESTAMP"},
		{"TIMESTAMP_S", "TIMESTAMP_NS", "TIMESTAMP_NS"},
		{"TIMESTAMP", "TIMESTAMP WITH TIME ZONE", "VARCHAR"},
		{"DATE", "BIGINT", "VARCHAR"},
		{"BIGINT[]", "BIGINT[]", "BIGINT[]"},
		{"BIGINT[]", "DECIMAL(18,3)[]", "DECIMAL(22,3)[]"},
		{"BIGINT[]", "VARCHAR[]", "VARCHAR[]"},
		{"BLOB[]", "VARCHAR[]", ""},
		{"BIGINT[]", "BIGINT", ""},
		{"STRUCT(a BIGINT)", "STRUCT(a BIGINT, b BIGINT)", "STRUCT(a BIGINT, b BIGINT)"},
		{"STRUCT(a BIGINT, c DATE)", "STRUCT(a DOUBLE, c DATE)", "STRUCT(a DOUBLE, c DATE)"},
		{"STRUCT(a BLOB)", "STRUCT(a BIGINT)", ""},
		{"MAP(VARCHAR, INTEGER)", "MAP(VARCHAR, BIGINT)", "MAP(VARCHAR, BIGINT)"},
		{"BLOB", "VARCHAR", ""},
	} {
		for _, pair := range [][2]string{{c.a, c.b}, {c.b, c.a}} {
			got := ""
			if u := schema.Union(typeOf(t, pair[0]), typeOf(t, pair[1])); u != nil {
				got = schema.TypeText(u)
			}
			if got != c.want {
				t.Errorf("Union(%s, %s) = %q; want %q", pair[0], pair[1], got, c.want)
			}
		}
	}
	a := typeOf(t, "STRUCT(a BIGINT, b DATE)")
	b := typeOf(t, "STRUCT(c BOOLEAN, b DATE)")
	if got := schema.TypeText(schema.Union(a, b)); got != "STRUCT(a BIGINT, b DATE, c BOOLEAN)" {
		t.Errorf("new fields come last; got %s", got)
	}
}
