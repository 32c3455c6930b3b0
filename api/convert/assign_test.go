package convert

import (
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestAssign assigns a text to each type in turn, and formats the result. The session is in Berlin.
func TestAssign(t *testing.T) {
	zone, err := schema.LoadZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	const outOfRange, invalid = "error: out of range", "error: is not of type"
	for _, c := range []struct{ text, types, want string }{
		{" -2.5 ", "INT", "-3"}, {"1_000", "INT", "1000"}, {"0x1F", "INT", "31"}, {"4e-1", "INT", "0"},
		{"1e3", "UTINYINT", outOfRange},
		{"-128.4", "TINYINT", "-128"}, {"-128.5", "TINYINT", outOfRange}, {"128", "BIGINT > TINYINT", outOfRange},
		{"-1", "INT > UBIGINT", outOfRange},
		{"9223372036854775808", "UBIGINT > BIGINT", outOfRange},
		{"18446744073709551615", "DECIMAL(38,0) > UBIGINT", "18446744073709551615"},
		{"", "INT", invalid}, {"1 2", "INT", invalid}, {"--1", "INT", invalid}, {"1_", "DOUBLE", invalid},
		{"1e999999999", "INT", outOfRange},
		{"99.95", "DECIMAL(3,1)", outOfRange}, {"0.049", "DECIMAL(1,1)", ".0"}, {"150", "INT > DECIMAL(3,-2)", "200"},
		{"2.5", "DOUBLE > INT", "2"}, {"2.675", "DOUBLE > DECIMAL(5,2)", "2.68"},
		{"1.005", "REAL > DECIMAL(5,2)", "1.01"}, {"nan", "DOUBLE > INT", outOfRange},
		{"9007199254740992", "DOUBLE > DECIMAL(20,0)", "9007199254740992"},
		{"9007199254740993", "BIGINT > DOUBLE", "9007199254740992.0"},
		{"1e39", "DOUBLE > REAL", outOfRange}, {"1e-50", "REAL", outOfRange}, {"-Infinity", "DOUBLE > REAL", "-inf"},
		{"1e16", "DOUBLE", "1e+16"},
		{"T", "BOOLEAN > INT", "1"}, {"0.5", "DOUBLE > BOOLEAN", "true"}, {"maybe", "BOOLEAN", invalid},

		{"2024/5/6 7:08", "TIMESTAMP", "2024-05-06 07:08:00"},
		{"0044-03-15 (BC)", "DATE > TIMESTAMP", "0044-03-15 (BC) 00:00:00"},
		{"2024-01-01T01:00:00+02:00", "TIMESTAMP", "2023-12-31 23:00:00"},
		{"2024-01-01 23:00-05", "DATE", "2024-01-01"},
		{"2024-01-01 09:00:00 Asia/Tokyo", "TIMESTAMPTZ", "2024-01-01 01:00:00+01"},
		{"2023-12-31 23:30Z", "TIMESTAMPTZ > DATE", "2024-01-01"},
		{"2024-03-31 02:30", "TIMESTAMPTZ", "2024-03-31 03:30:00+02"},
		{"2024-10-27 02:30", "TIMESTAMP > TIMESTAMPTZ", "2024-10-27 02:30:00+01"},
		{"2024-06-01", "DATE > TIMESTAMPTZ", "2024-06-01 00:00:00+02"},
		{"1969-12-31 23:59:59.9", "TIMESTAMP > DATE", "1969-12-31"},
		{"2024-01-01 00:00:00.5", "TIMESTAMP > TIMESTAMP_S", "2024-01-01 00:00:01"},
		{"1999-01-01 00:00:00.5", "TIMESTAMP_S", "1999-01-01 00:00:00"},
		{"3000-01-01", "TIMESTAMP > TIMESTAMP_NS", outOfRange},
		{"-infinity", "DATE > TIMESTAMP_NS > TIMESTAMPTZ", "-infinity"},
		{"epoch", "TIMESTAMPTZ > TIMESTAMP", "1970-01-01 01:00:00"},
		{"2023-02-29", "DATE", invalid}, {"2024-01-01 24:01", "TIMESTAMP", invalid},
		{"2024-01-01 00:00 Mars/Olympus", "TIMESTAMP", invalid}, {"7", "DATE", invalid},
		{"1:02:03.1234567", "TIME", "01:02:03.123457"}, {"2024-06-01 10:00Z", "TIMESTAMPTZ > TIME", "12:00:00"},
		{"2024-06-01", "DATE > TIME", "error: cannot"},
		{"1 day 1 second", "INTERVAL > DURATION_NS", "24:00:01"},
		{"1501ns", "DURATION_NS > INTERVAL", "00:00:00.000002"}, {"1 month", "INTERVAL > DURATION_NS", invalid},

		{"1.5 days", "INTERVAL", "1 day 12:00:00"},
		{"@ 1.5 months 1h30m ago", "INTERVAL", "-1 month -15 days -01:30:00"},
		{"0.3y 2:30", "INTERVAL", "4 months 02:30:00"},
		{"90", "INTERVAL", "00:01:30"}, {"1 2 days", "INTERVAL", invalid}, {"", "INTERVAL", invalid},
		{"999999999 years", "INTERVAL", outOfRange},

		{`a\x00`, "BLOB > BINARY(2)", `a\x00`}, {"abc", "BINARY(2)", invalid}, {`\x0`, "BLOB", invalid},
		{"{A0EEBC999C0B4EF8BB6D6BB9BD380A11}", "UUID > BLOB > UUID", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},

		{`[a b , 'c,\'', "\n", null, 'null', [x]]`, "VARCHAR[]", "[a b, 'c,\\'', '\n', NULL, 'null', '[x]']"},
		{`{"1 2" x}`, "VARCHAR[]", invalid}, {`{x"a"}`, "VARCHAR[]", invalid}, {`{"a""b"}`, "VARCHAR[]", invalid},
		{`{{a} x}`, "VARCHAR[][]", invalid}, {`{ "a b" , c }`, "VARCHAR[]", "[a b, c]"},
		{"{{1.5},{}}", "DOUBLE[][] > INT[][]", "[[2], []]"},
		{"[1", "INT[]", invalid}, {"[1], [2]", "INT[]", invalid}, {"[300]", "INT[] > TINYINT[]", outOfRange},
		{`{"b": 1.5}`, "STRUCT(b DOUBLE) > STRUCT(a INT, B INT)", "{'a': NULL, 'B': 2}"},
		{"(1, 2)", "STRUCT(a INT, b INT) > STRUCT(a INT)", `error: no field "b"`},
		{"{1.2=a}", "MAP(DOUBLE, VARCHAR) > MAP(INT, VARCHAR)", "{1=a}"},
		{"{1.2=a, 1.4=b}", "MAP(INT, VARCHAR)", "error: duplicate map key"},
		{`{1=[a]}`, "MAP(INT, VARCHAR[]) > JSON", `{"1":["a"]}`},
		{`{"a": [1.5]}`, "JSON > STRUCT(a INT[])", "{'a': [2]}"}, {"{", "JSON", "error: not valid JSON"},
	} {
		got, err := through(t, c.text, c.types, zone)
		reason, fails := strings.CutPrefix(c.want, "error: ")
		if fails != (err != nil) || (fails && !strings.Contains(err.Error(), reason)) || (!fails && got != c.want) {
			t.Errorf("%q as %s: got %q, %v; want %q", c.text, c.types, got, err, c.want)
		}
	}
}

// through assigns a text to several types and back to text. Each array is a slice that also has a null.
func through(t *testing.T, text, types string, zone *time.Location) (string, error) {
	mem := memory.DefaultAllocator
	b := array.NewStringBuilder(mem)
	b.AppendValues([]string{text, text, text, "", text}, []bool{true, true, true, false, true})
	a := b.NewArray()
	for i, name := range append(strings.Split(types, " > "), "VARCHAR") {
		to, err := schema.ParseType(name)
		if err != nil {
			t.Fatal(err)
		}
		if i < 3 {
			a = array.NewSlice(a, 1, int64(a.Len()))
		}
		a, err = Rules{Mode: Assign, Dialect: DuckDB, Zone: zone}.Array(mem, a, to)
		if err != nil {
			return "", err
		}
	}
	if a.NullN() != 1 || a.IsValid(a.Len()-2) {
		t.Errorf("%q as %s: the null has moved in %v", text, types, a)
	}
	return a.ValueStr(a.Len() - 1), nil
}
