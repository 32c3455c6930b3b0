// Package valuetest generates the cases with which tests compare the ways into a table: each column type, with valid
// and invalid texts in all dialects.
package valuetest

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// families has types, and the texts that each of them is tried with. Both are separated by |.
var families = []struct{ types, texts string }{
	{"BOOLEAN", "true|FALSE|t|0|yes|on|of| true|maybe"},
	{
		"TINYINT|SMALLINT|INTEGER|BIGINT|UTINYINT|USMALLINT|UINTEGER|UBIGINT|DECIMAL(10,2)|DECIMAL(38,20)|" +
			"DECIMAL(5,-2)|FLOAT16|FLOAT|DOUBLE",
		"100|-7|300|1.005|2.5|17850.0|007| 12 |1_000|1e2|9007199254740993|18446744073709551615|1e400|nan|1 2",
	},
	{
		"DATE|TIMESTAMP_S|TIMESTAMP_MS|TIMESTAMP|TIMESTAMP_NS|TIMESTAMPTZ|TIMESTAMPTZ_NS|TIMESTAMPTZ_MS('Asia/Tokyo')",
		"2024-05-06|2024/05/06|2024-05-06 07:08:09.5|2024-05-06 07:08:09+02|2024-05-06T23:08:09Z|" +
			"2024-05-06 07:08 Asia/Tokyo|2023-12-31 23:59:59.999999999|2024-03-31 02:30:00.0000025|0044-03-15 BC|" +
			"9999-12-31|-infinity|24-05-06|2023-02-29",
	},
	{"time[s]|time[ms]|TIME|TIME_NS", "07:08|7:08:09.5|24:00:00|07:08:09.123456789|07:08:09+02|25:00"},
	{
		"INTERVAL|duration[s]|duration[ms]|duration[us]|duration[ns]",
		"1.5 months|0.3 years|1 day -02:03:04.5|1h30m|P1DT2H|2 weeks ago|1500ns|90|2:30|1 moon",
	},
	{"VARCHAR", `a b|it's|é|007|\x00|{a,b}|on|2024-05-06 07:08:09+02`},
	{"BLOB|BINARY(2)", `6100|\x6100|a\x00|a\000|ab|é|\`},
	{"UUID", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11|{A0EEBC999C0B4EF8BB6D6BB9BD380A11}|a0eebc99"},
	{"JSON", `{"a": [1.50]}|"a"|1|{a}`},
	{"INTEGER[]|DECIMAL(10,2)[]|VARCHAR[]", `[1, null]|[]|[1.005]|{1,NULL}|{1.005}|["x"]|[1`},
	{"TIMESTAMP[]", `["2024/05/06"]|["2024-05-06 07:08:09+02"]|{"2024-05-06 07:08:09+02"}`},
	{"INTEGER[][]", `[[1], []]|{{1},{2}}|[1]`},
	{"FLOAT[2]", `[1, 2]|[0.1234567891, 2]|[1, "x"]`},
	{
		"STRUCT(a DECIMAL(10,2), b BLOB, c JSON)",
		`{"a": 1.5, "b": "6100", "c": "x"}|{"a": 1.005}|{'a': 1}|(1, x, 2)|{"d": 1}`,
	},
	{
		"MAP(VARCHAR, DATE)|MAP(INTEGER, DATE)",
		`{"1": "2024/05/06"}|[{"key": 1, "value": null}]|{1=2024-05-06}|{"1": 2}`,
	},
}

// Column is a type with its texts.
type Column struct {
	Name  string // of the type, in SQL
	Type  arrow.DataType
	Texts []string
}

// Columns returns a column of each type.
func Columns() (all []Column) {
	for _, f := range families {
		for name := range strings.SplitSeq(f.types, "|") {
			t := kit.Must(schema.ParseType(name))
			all = append(all, Column{schema.TypeText(t), t, strings.Split(f.texts, "|")})
		}
	}
	return all
}

// Refused is the outcome of a text that does not fit its column.
const Refused = "an error"

// Want returns the outcome that a text must have on each way in that has these rules.
func (c Column) Want(rules convert.Rules, text string) string {
	if !arrow.IsNested(c.Type.ID()) {
		return c.Append(rules.Appender, text)
	}
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.Append(text)
	converted, err := rules.Array(memory.DefaultAllocator, b.NewArray(), c.Type)
	if err != nil {
		return Refused
	}
	return Outcome(converted, 0)
}

// Append returns the outcome of appending a text to a new builder.
func (c Column) Append(appender func(array.Builder) func([]byte) error, text string) string {
	b := array.NewBuilder(memory.DefaultAllocator, c.Type)
	if err := appender(b)([]byte(text)); err != nil {
		return Refused
	}
	return Outcome(b.NewArray(), 0)
}

// Outcome returns a stored value as it is exported.
func Outcome(a arrow.Array, row int) string {
	if a.IsNull(row) {
		return "NULL"
	}
	return string(schema.CellOf(a)(nil, row))
}
