package lake

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func openDB(t *testing.T) *duck.DB {
	db := kit.Must(duck.Open(duck.Options{MemoryBytes: 256 << 20, Threads: 2}))
	t.Cleanup(db.Close)
	return db
}

// tableWith returns a table that has only a name and columns.
func tableWith(name string, fields []arrow.Field) *table {
	t := &table{name: name, columns: arrow.NewSchema(fields, nil)}
	for _, f := range fields {
		t.info.Schema.Fields = append(t.info.Schema.Fields, schema.Field{Name: f.Name, Type: f.Type})
	}
	return t
}

// TestFilters translates the conditions that DuckDB gives to its scans.
func TestFilters(t *testing.T) {
	db := openDB(t)
	fields := []arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "price", Type: &arrow.Decimal128Type{Precision: 12, Scale: 2}},
		{Name: "day", Type: arrow.FixedWidthTypes.Date32},
		{Name: "ts", Type: &arrow.TimestampType{Unit: arrow.Microsecond}},
		{Name: "name", Type: arrow.BinaryTypes.String},
		{Name: "other", Type: arrow.PrimitiveTypes.Int64},
		{Name: "half", Type: arrow.FixedWidthTypes.Float16},
		{Name: "nanos", Type: arrow.FixedWidthTypes.Timestamp_ns},
		{Name: "l", Type: arrow.ListOf(arrow.PrimitiveTypes.Int64)},
		{Name: "m", Type: arrow.ListOf(arrow.PrimitiveTypes.Int64)},
	}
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
		{"SELECT id FROM t WHERE half = 3", "t: all"},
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
		{"SELECT t.id FROM t JOIN t v ON t.id = v.other WHERE t.id > 5", "t: id > 5; t: other > 5"},
		{"SELECT t.id FROM t LEFT JOIN u ON t.id = u.id AND t.name = 'a' AND u.name = 'b'", "t: all; u: name = 'b'"},
		{"SELECT id FROM t WHERE id >= 1 AND id < 9", "t: (id >= 1) AND (id < 9)"},
		{"SELECT id FROM t WHERE id > 1 AND id <= 9", "t: (id > 1) AND (id <= 9)"},
		{"SELECT id FROM t WHERE name COLLATE nocase IN ('a', 'b') AND name LIKE 'a%' COLLATE nocase", "t: all"},
		{"SELECT id FROM t WHERE day < 'infinity' AND ts > '0044-03-15 (BC)'", "t: all"},
		{"SELECT id FROM w WHERE id = 1", "u: id = 1"},
		{"SELECT id FROM w WHERE id = $1", "u: id = 7"},
		{"SELECT id FROM w", "u: all"},
		{"SELECT id FROM w WHERE false", ""},
		{"SELECT id FROM t WHERE id = $1 LIMIT 0", ""},
		{
			"WITH c AS NOT MATERIALIZED (FROM t) FROM c WHERE id = 1 UNION ALL FROM c WHERE id = 2",
			"t: id = 1; t: id = 2",
		},
		{"SHOW TABLES", ""},
	} {
		conn, err := db.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		conn.SetParameters(parameters)
		names := []string{"t", "u"}
		for _, name := range names {
			empty := duck.Table{Schema: arrow.NewSchema(fields, nil), Rows: func() int64 { return 1000 }}
			kit.NoError(t, conn.AddTable(name, empty))
		}
		kit.NoError(t, conn.AddView("w", nil, "FROM u"))

		plan := conn.PlanScans(test.statement)
		var scans []string
		for _, name := range names {
			for _, filters := range plan[name] {
				filter := "all"
				if conditions := tableWith(name, fields).translateAll(filters); conditions != nil {
					filter = expr.AllOf(conditions).String()
				}
				scans = append(scans, name+": "+filter)
			}
		}
		got := strings.Join(scans, "; ")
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
