package duck

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// values returns an array from its elements in JSON.
func values(t *testing.T, typ arrow.DataType, elements string) arrow.Array {
	t.Helper()
	a, _, err := array.FromJSON(
		memory.DefaultAllocator, typ, strings.NewReader("["+elements+"]"), array.WithUseNumber(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// wantAnswers compares the results of statements. A wanted text that starts with ! is part of an error.
func wantAnswers(t *testing.T, connect func() *Conn, answers map[string]string) {
	t.Helper()
	for text, want := range answers {
		got, err := query(connect(), text)
		problem, fails := strings.CutPrefix(want, "!")
		if fails != (err != nil) || (fails && !strings.Contains(err.Error(), problem)) || (!fails && got != want) {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestParameterTypes(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	point := arrow.StructOf(arrow.Field{Name: "x", Type: arrow.FixedWidthTypes.Float16, Nullable: true})
	id := values(t, schema.UUID.Storage, `"oO68mZwLTvi7bWu5vTgKEQ=="`)
	for want, value := range map[string]arrow.Array{
		"SMALLINT|(null)": values(t, arrow.PrimitiveTypes.Int16, "null"),
		"UBIGINT|18446744073709551615": values(
			t, arrow.PrimitiveTypes.Uint64, "18446744073709551615",
		),
		"VARCHAR|'; DROP TABLE t; --": values(t, arrow.BinaryTypes.String, `"'; DROP TABLE t; --"`),
		`BLOB|\x00\xFF\x10`:           values(t, arrow.BinaryTypes.Binary, `"AP8Q"`),
		"DECIMAL(4,2)|19.99": values(
			t, &arrow.Decimal128Type{Precision: 4, Scale: 2}, `"19.99"`,
		),
		"DECIMAL(5,0)|1200": values(
			t, &arrow.Decimal128Type{Precision: 3, Scale: -2}, "1200",
		),
		"INTERVAL|1 month 00:00:01": values(t, schema.Interval,
			`{"months": 1, "nanoseconds": 1000000000}`),
		"INTEGER[]|[1, NULL]": values(
			t, arrow.ListOf(arrow.PrimitiveTypes.Int32), "[1, null]",
		),
		"INTEGER[]|[]":               values(t, arrow.ListOf(arrow.PrimitiveTypes.Int32), "[]"),
		"STRUCT(x FLOAT)|{'x': 1.5}": values(t, point, `{"x": 1.5}`),
		"MAP(VARCHAR, BOOLEAN)|{k=true}": values(t,
			arrow.MapOf(arrow.BinaryTypes.String, arrow.FixedWidthTypes.Boolean), `[{"key": "k", "value": true}]`),
		"UUID|a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":       array.NewExtensionArrayWithStorage(schema.UUID, id),
		"TIMESTAMPTZ_NS|1970-01-01 00:00:00.000000001+00": values(t, arrow.FixedWidthTypes.Timestamp_ns, "1"),
	} {
		c.SetParameters([]arrow.Array{value})
		wantAnswers(t, func() *Conn { return c }, map[string]string{"SELECT typeof($1), $1::VARCHAR": want})
	}
}

func TestParameters(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	c.SetParameters([]arrow.Array{
		values(t, arrow.PrimitiveTypes.Int32, "2"),
		values(t, arrow.BinaryTypes.String, `"2024-02-29"`),
		values(t, arrow.FixedWidthTypes.Duration_ns, "1"),
		values(t, &arrow.Decimal256Type{Precision: 50}, "1"),
	})
	wantAnswers(t, func() *Conn { return c }, map[string]string{
		"SELECT $2 < DATE '2024-03-01'":                    "true",
		"SELECT ? + 1, ?, '?', $q$ $1 $q$ /* ? */":         "3|2024-02-29|?| $1 ",
		"SELECT typeof(1::TINYINT + $1)":                   "INTEGER",
		"FROM range(5) LIMIT?":                             "0\n1",
		"PIVOT (SELECT $1 AS a, 7 AS b) ON a USING max(b)": "7",
		"SELECT column_type FROM (DESCRIBE SELECT $1)":     "INTEGER",
		"SELECT $2::INTEGER":                               "!2024-02-29",
		"SELECT $3":                                        "!nanoseconds",
		"SELECT $4":                                        "!parameter $4",
		"SELECT $5":                                        "!not provided",
	})

	s, err := c.Prepare("SELECT $1 + 1, $2")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	columns, err := s.Columns()
	if err != nil || columns[0].Name != "($1 + 1)" || columns[0].Type.ID() != arrow.INT32 || columns[1].Name != "$2" {
		t.Errorf("got the columns %v, %v; want ($1 + 1) of 32 bits, and $2", columns, err)
	}
}

func TestTimeZone(t *testing.T) {
	tokyo := open(t, Options{MemoryBytes: 64 << 20})
	if err := tokyo.SetTimeZone("Asia/Tokyo"); err != nil {
		t.Fatal(err)
	}
	const year = "SELECT year(TIMESTAMPTZ '2023-12-31 23:30:00Z')"
	wantAnswers(t, func() *Conn { return tokyo }, map[string]string{year: "2024"})
	wantAnswers(t, func() *Conn { return another(t, tokyo) }, map[string]string{year: "2023"})

	for _, zone := range []string{"Mars/Olympus", "Local", "'"} {
		if err := tokyo.SetTimeZone(zone); err == nil || !strings.Contains(err.Error(), "unknown time zone") {
			t.Errorf("%s: got %v; want an unknown time zone", zone, err)
		}
	}
}

// another opens a second connection to the same database.
func another(t *testing.T, c *Conn) *Conn {
	t.Helper()
	other, err := c.db.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(other.Close)
	return other
}
