package lake

import (
	"fmt"
	"iter"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// TestFilters reads conditions out of plans of DuckDB. It fails if a new version writes them in another
// way.
func TestFilters(t *testing.T) {
	db, err := duck.Open(duck.Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	fields := []arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "price", Type: &arrow.Decimal128Type{Precision: 12, Scale: 2}},
		{Name: "day", Type: arrow.FixedWidthTypes.Date32},
		{Name: "ts", Type: &arrow.TimestampType{Unit: arrow.Microsecond}},
		{Name: "name", Type: arrow.BinaryTypes.String},
		{Name: "other", Type: arrow.PrimitiveTypes.Int64},
		{Name: "nanos", Type: arrow.FixedWidthTypes.Timestamp_ns},
		{Name: "l", Type: arrow.ListOf(arrow.PrimitiveTypes.Int64)},
		{Name: "m", Type: arrow.ListOf(arrow.PrimitiveTypes.Int64)},
	}
	columns := []string{"id", "price", "day", "ts", "name", "", "nanos", "l", "m"}
	parameters := []arrow.Array{
		parameter(t, arrow.PrimitiveTypes.Int32, "7"),
		parameter(t, arrow.BinaryTypes.String, "2024-02-29"),
		parameter(t, arrow.BinaryTypes.String, "a\x00b"),
	}

	for _, test := range []struct{ statement, want string }{
		{"SELECT count(*) FROM t", "t: all"},
		{"SELECT count(*) FROM t WHERE id > 5", "t: id > 5"},
		{"SELECT name FROM t WHERE 5 >= id AND id % 2 = 1", "t: id <= 5"},
		{"SELECT name FROM t WHERE id % 2 = 1 OR id = 6", "t: all"},
		{"SELECT name FROM t WHERE price < 5.25 AND price > -0.05", "t: (price > -0.05) AND (price < 5.25)"},
		{"SELECT name FROM t WHERE day = '2024-02-29'", "t: day = DATE '2024-02-29'"},
		{"SELECT name FROM t WHERE ts < '2024-05-06 07:08:09.5'", "t: ts < TIMESTAMP '2024-05-06 07:08:09.500000'"},
		{
			"SELECT id FROM t WHERE name = 'it''s' AND (id = 3 OR price = 1)",
			"t: ((id = 3) OR (price = 1.00)) AND (name = 'it''s')",
		},
		{"SELECT id FROM t WHERE other = 3", "t: all"},
		{"SELECT id FROM t WHERE name LIKE '%gre_n%'", "t: name LIKE '%gre_n%'"},
		{"SELECT id FROM t WHERE contains(name, '5%')", "t: name LIKE '%5%%'"},
		{`SELECT id FROM t WHERE name LIKE '_\_b'`, "t: name LIKE '___b'"},
		{"SELECT id FROM t WHERE has_token(name, 'Green')", "t: has_token(name, 'Green')"},
		{"SELECT name FROM t WHERE id IN (1, 3, 5, 7, 9, 11, 13)", "t: id IN (1, 3, 5, 7, 9, 11, 13)"},
		{"SELECT name FROM t WHERE id = $1 AND day = $2", "t: (id = 7) AND (day = DATE '2024-02-29')"},
		{"SELECT id FROM t WHERE name = $3", "t: name = 'a\x00b'"},
		{
			"SELECT id FROM t WHERE nanos = '2024-05-06 07:08:09.000000001+02'",
			"t: nanos = '2024-05-06 05:08:09.000000001Z'",
		},
		{"SELECT id FROM t WHERE nanos > TIMESTAMPTZ '2024-05-06 07:08:09+02'", "t: nanos > '2024-05-06 05:08:09Z'"},
		{
			"SELECT id FROM t WHERE ts >= TIMESTAMPTZ '2024-05-06 07:00Z'",
			"t: ts > TIMESTAMP '2024-05-05 07:00:00.000000'",
		},
		{
			"SELECT id FROM t WHERE day < TIMESTAMPTZ '2024-05-06 07:00Z'",
			"t: day < TIMESTAMP '2024-05-07 07:00:00.000000'",
		},
		{"SELECT id FROM t WHERE ts <> TIMESTAMPTZ '2024-05-06 07:00Z'", "t: all"},
		{"SELECT id FROM t WHERE l = m", "t: all"},
		{
			"SELECT id FROM t WHERE name LIKE 'green%' AND name LIKE '%x'",
			"t: (name LIKE 'green%') AND (name LIKE '%x')",
		},
		{"SELECT id FROM t WHERE name NOT LIKE '%green%'", "t: all"},
		{"SELECT id FROM t WHERE ts < day", "t: all"},
		{"SELECT t.id FROM t JOIN u ON t.id = u.id AND t.price < t.price + 1", "t: all; u: all"},
		{
			"SELECT t.id FROM t JOIN u ON t.id = u.id WHERE t.id > 5 AND u.name = 'x'",
			"t: id > 5; u: (id > 5) AND (name = 'x')",
		},
		{"SELECT t.id FROM t JOIN t v ON t.id = v.other WHERE t.id > 5", "t: all"},
		{"SELECT t.id FROM t LEFT JOIN u ON t.id = u.id AND t.name = 'a' AND u.name = 'b'", "t: all; u: name = 'b'"},
		{"SHOW TABLES", ""},
	} {
		conn, err := db.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		conn.SetParameters(parameters)
		numbers := map[string]int64{}
		for _, name := range []string{"t", "u"} {
			table := duck.Table{
				Schema: arrow.NewSchema(fields, nil),
				Rows:   func() int64 { return 1000 },
				Scan: func([]int) iter.Seq2[arrow.RecordBatch, error] {
					return func(func(arrow.RecordBatch, error) bool) {}
				},
			}
			numbers[name], err = conn.AddTable(name, table)
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := conn.Begin(); err != nil {
			t.Fatal(err)
		}
		found := filters(parsePlan(conn.Plan(test.statement)), map[int64][]string{
			numbers["t"]: columns,
			numbers["u"]: columns,
		})
		got := ""
		for _, name := range []string{"t", "u"} {
			filter, read := found[numbers[name]]
			switch {
			case !read:
				continue
			case got != "":
				got += "; "
			}
			if len(filter) == 0 {
				got += name + ": all"
			} else {
				got += fmt.Sprintf("%s: %s", name, expr.AllOf(filter))
			}
		}
		if got != test.want {
			t.Errorf("%s: got %s; want %s", test.statement, got, test.want)
		}
		if s, err := conn.Prepare(test.statement); err != nil {
			t.Errorf("%s: after its plan: %v", test.statement, err)
		} else {
			s.Close()
		}
		conn.Close()
	}
}

func parameter(t *testing.T, typ arrow.DataType, text string) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, typ)
	if err := b.AppendValueFromString(text); err != nil {
		t.Fatal(err)
	}
	return b.NewArray()
}
