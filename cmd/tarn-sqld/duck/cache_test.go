package duck

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
)

// TestAcceptedOnlyWithItsDefinitions runs a statement whose table hides one of DuckDB's views, and then the same text
// without the table.
func TestAcceptedOnlyWithItsDefinitions(t *testing.T) {
	const text = "SELECT count(*) FROM duckdb_logs"
	c := open(t, Options{MemoryBytes: 64 << 20})
	if err := c.AddTable("duckdb_logs", numbers(3)); err != nil {
		t.Fatal(err)
	}
	_, err := query(c, text)
	if _, accepted := c.db.accepted.Get(c.checkKey(text)); err != nil || !accepted {
		t.Fatalf("the statement was not accepted: %v", err)
	}

	other, err := c.db.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if other.check(text) == nil {
		t.Error("another connection may read DuckDB's view")
	}
}

// TestDescribe describes the same text after each of its inputs has changed.
func TestDescribe(t *testing.T) {
	const text = "SELECT *, round(1.234, $1) AS r FROM v"
	first := open(t, Options{MemoryBytes: 64 << 20})
	for _, test := range []struct {
		column       arrow.DataType
		view, digits string
		want         string
	}{
		{arrow.PrimitiveTypes.Int64, "SELECT #1 AS a FROM t", "1", "[{a int64 } {r decimal(4, 1) }]"},
		{arrow.PrimitiveTypes.Int64, "SELECT #1 AS a FROM t", "1", "[{a int64 } {r decimal(4, 1) }]"},
		{arrow.PrimitiveTypes.Int64, "SELECT #1 AS a FROM t", "2", "[{a int64 } {r decimal(4, 2) }]"},
		{arrow.PrimitiveTypes.Int64, "SELECT #1 AS b FROM t", "2", "[{b int64 } {r decimal(4, 2) }]"},
		{arrow.PrimitiveTypes.Int32, "SELECT #1 AS b FROM t", "2", "[{b int32 } {r decimal(4, 2) }]"},
	} {
		c := another(t, first)
		c.SetParameters([]arrow.Array{values(t, arrow.PrimitiveTypes.Int32, test.digits)})
		table := numbers(0)
		table.Schema = arrow.NewSchema([]arrow.Field{{Name: "n", Type: test.column}}, nil)
		if err := c.AddTable("t", table); err != nil {
			t.Fatal(err)
		}
		if err := c.AddView("v", nil, test.view); err != nil {
			t.Fatal(err)
		}

		columns, err := c.Describe(text)
		if got := fmt.Sprint(columns); err != nil || got != test.want {
			t.Fatalf("%v: got %s, %v", test, got, err)
		}
		columns[0].Name = "changed by the caller"
	}
}

func TestWithoutIntegers(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT md5(a1) FROM t WHERE id=77 OR id IN (1,22)": "SELECT md5(a1) FROM t WHERE id=0 OR id IN (0,0)",
		`SELECT 1x, E'\144', U&"\0064"`:                     `SELECT 1x, E'\144', U&"\0064"`,
		`FROM U&"a=0064" UEscape '='`:                       `FROM U&"a=0064" UEscape '='`,
	} {
		if got := withoutIntegers(text); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
