package formats

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/ivf"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// column has the values of a golden column, in the text form of Arrow.
type column struct {
	name, typ string
	value     func(row int) string
}

// load creates a table with one segment, and expects its rows.
func (g *generator) load(table, options string, rows int, columns []column) {
	var definitions []string
	var fields []arrow.Field
	var arrays []arrow.Array
	for _, c := range columns {
		typ := kit.Must(schema.ParseType(c.typ))
		b := array.NewBuilder(memory.DefaultAllocator, typ)
		for row := range rows {
			if err := b.AppendValueFromString(c.value(row)); err != nil {
				g.n.T.Errorf("column %s: %v", c.name, err)
				b.AppendNull()
			}
		}
		definitions = append(definitions, c.name+" "+c.typ)
		fields = append(fields, arrow.Field{Name: c.name, Type: typ, Nullable: true})
		arrays = append(arrays, b.NewArray())
	}
	g.n.Query(fmt.Sprintf("CREATE TABLE %s (%s) %s", table, strings.Join(definitions, ", "), options))
	batch := array.NewRecordBatch(arrow.NewSchema(fields, nil), arrays, int64(rows))
	kit.Must(g.n.Client.Load(g.n.T.Context(), table, "", func(yield func(arrow.RecordBatch, error) bool) {
		yield(batch, nil)
	}))

	for i, values := range arrays {
		query := fmt.Sprintf("SELECT %s FROM %s", columns[i].name, table)
		if result, isConverted := convertedSamples[columns[i].typ]; isConverted && table == allTypes {
			g.expect(query, result)
			continue
		}
		texts := make([]string, rows)
		for row := range texts {
			texts[row] = values.ValueStr(row)
		}
		g.expect(query, strings.Join(texts, ";"))
	}
}

const allTypes = "all_types"

// convertedSamples has the results for the samples of the types that SQL returns in another form.
var convertedSamples = map[string]string{
	"JSON":                         `{"a":[1,null]};null`,
	"TIME_S":                       "23:59:59.000000;(null)",
	"TIMESTAMPTZ('Europe/Berlin')": "2001-02-03T04:05:06Z;(null)",
	"DURATION_MS":                  `{"months":0,"days":0,"nanoseconds":1500000000};(null)`,
}

// writeAllTypes writes a value and a null of each type.
func (g *generator) writeAllTypes() {
	var columns []column
	for i, sample := range [][2]string{
		{"BOOLEAN", "true"},
		{"TINYINT", "-128"}, {"SMALLINT", "-32768"}, {"INTEGER", "-2147483648"}, {"BIGINT", "-9223372036854775808"},
		{"UTINYINT", "255"}, {"USMALLINT", "65535"}, {"UINTEGER", "4294967295"}, {"UBIGINT", "18446744073709551615"},
		{"FLOAT16", "1.5"}, {"FLOAT", "-0.25"}, {"DOUBLE", "1e300"},
		{"DECIMAL(10,2)", "19.99"}, {"DECIMAL(38,0)", "99999999999999999999999999999999999999"},
		{"VARCHAR", "Grüße"}, {"BLOB", "AAH/"}, {"BINARY(3)", "YWJj"}, {"JSON", `{"a":[1,null]}`},
		{"UUID", "Ej5FZ+ibEtOkVkJmFBdAAA=="},
		{"DATE", "1969-12-31"}, {"TIME_S", "23:59:59"}, {"TIME", "01:02:03.000004"}, {"TIME_NS", "01:02:03.000000005"},
		{"TIMESTAMP_S", "2001-02-03 04:05:06"}, {"TIMESTAMP_NS", "2001-02-03 04:05:06.000000007"},
		{"TIMESTAMPTZ", "2001-02-03 04:05:06Z"}, {"TIMESTAMPTZ('Europe/Berlin')", "2001-02-03 04:05:06Z"},
		{"DURATION_MS", "1500ms"}, {"INTERVAL", `{"months":1,"days":2,"nanoseconds":3000}`},
		{"INTEGER[]", "[1,null,3]"}, {"FLOAT[2]", "[0.5,1]"},
		{"STRUCT(a INTEGER, b VARCHAR[])", `{"a":1,"b":["x"]}`},
		{"MAP(VARCHAR, INTEGER)", `[{"key":"k","value":1}]`},
	} {
		values := []string{sample[1], array.NullValueStr}
		columns = append(columns, column{fmt.Sprint("c", i), sample[0], func(row int) string { return values[row] }})
	}
	g.load(allTypes, "", 2, columns)
}

// writeEncodings writes columns for which a writer chooses each encoding and builds each index.
func (g *generator) writeEncodings() {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(format string, values ...func(row int) int) func(int) string {
		return func(row int) string {
			var args []any
			for _, value := range values {
				args = append(args, value(row))
			}
			return fmt.Sprintf(format, args...)
		}
	}
	below := func(n int) func(int) int { return func(int) int { return random.IntN(n) } }
	rarely := func(rare, common func(int) string) func(int) string {
		return func(row int) string {
			if row%50 == 7 {
				return rare(row)
			}
			return common(row)
		}
	}
	number := func(row int) int { return row }
	words := strings.Fields("Wing, Flutter; Boundary-layer HEAT transfer. plate Swept (aircraft) speed shock")
	sentence := func(int) string {
		return words[random.IntN(9)] + " " + words[random.IntN(9)] + words[random.IntN(9)] + " " + words[random.IntN(9)]
	}
	paths := make([]string, 100)
	for i := range paths {
		paths[i] = "/Library/Reports/Aerodynamics/" + sentence(i)
	}

	g.load("encodings", "WITH (lookup = 'id', text = 'body')", 4100, []column{
		{"id", "BIGINT", text("%d", number)},
		{"packed", "INTEGER", rarely(text(array.NullValueStr), text("%d", below(16)))},
		{"patched", "BIGINT", rarely(text("%d", below(1<<20)), text("%d", below(16)))},
		{"scaled", "BIGINT", text("%d000000", below(256))},
		{"sparse", "BIGINT", rarely(text("%d", below(1<<30)), text("7"))},
		{"runs", "BIGINT", text("%d", func(row int) int { return row / 300 * 7919 % 1000 })},
		{"few", "BIGINT", text("%d", func(int) int { return 1 << (20 * random.IntN(3)) })},
		{"price", "DOUBLE", text("%d.%d", below(100), below(10))},
		{"measure", "DOUBLE", text("%de-%d", below(999), below(16))},
		{"narrow", "DECIMAL(20,2)", text("%d.25", below(16))},
		{"split", "DECIMAL(38,0)", text("%d0000000000000000000000", below(4))},
		{"code", "VARCHAR", text("AB-%d-%02d", number, below(4))},
		{"body", "VARCHAR", rarely(text("A zeppelin"), sentence)},
		{"path", "VARCHAR", func(int) string { return paths[random.IntN(len(paths))] }},
		{"doc", "JSON", text(`{"n":%d,"kind":"k%d"}`, number, below(3))},
		{"attrs", "MAP(VARCHAR, INTEGER)", text(`[{"key":"k","value":%d}]`, below(4))},
	})
	g.expect("SELECT id FROM encodings WHERE id = 4099", "4099")
	g.expect("SELECT count(*) FROM encodings WHERE has_token(body, 'zeppelin')", "82")
	g.expect("SELECT count(*) FROM encodings WHERE sparse = 7", "4018")
	g.expect("SELECT id FROM encodings WHERE doc->>'n' = '77'", "77")

	vector := fmt.Sprintf("FLOAT[%d]", ivf.MinDimensions)
	zeros := strings.Repeat(",0", ivf.MinDimensions-2)
	g.load("embeddings", "", 4100, []column{
		{"id", "BIGINT", text("%d", number)},
		{"v", vector, rarely(text("[%d,1"+zeros+"]", number), text(array.NullValueStr))},
	})
	g.expect("SELECT id FROM embeddings ORDER BY approx_distance(v, [57,1"+zeros+"]) LIMIT 1", "57")

	g.load("blocks", "WITH (profile = 'compact')", 66_000, []column{
		{"id", "INTEGER", text("%d", number)},
		{"url", "VARCHAR", text("https://example.com/%d/Details", func(row int) int { return row / 8 % 900 })},
		{"cycle", "BIGINT", text("%d", func(row int) int { return row % 97 * 0x1e3779b97f4a7c1 % 1000003 })},
	})
	g.expect("SELECT count(*) FROM blocks WHERE url LIKE '%/899/%'", "72")
}
