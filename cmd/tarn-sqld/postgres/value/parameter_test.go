package value

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/internal/schema"
)

func inBerlin(t testing.TB) Style {
	zone, err := schema.LoadZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return Style{Zone: zone, ExtraFloatDigits: 1}
}

// TestParameterText decodes what drivers send, and writes it as PostgreSQL 15 does. The binary format must preserve the
// value.
func TestParameterText(t *testing.T) {
	style := inBerlin(t)
	for _, test := range []struct {
		oid        uint32
		sent, want string
	}{
		{0, " it's ", " it's "},
		{Bool, " Yes ", "t"},
		{Int2, "-32768", "-32768"},
		{Int8, "+9223372036854775807", "9223372036854775807"},
		{Float4, "1234567", "1.234567e+06"},
		{Float8, "-inf", "-Infinity"},
		{Float8, "5e-324", "5e-324"},
		{Numeric, "-12345.6700", "-12345.6700"},
		{Numeric, "1.5E-7", "0.00000015"},
		{Numeric, "1e+5", "100000"},
		{Numeric, "0.00", "0.00"},
		{Numeric, "99999999999999999999999999999999999999", "99999999999999999999999999999999999999"},
		{Bytea, `\x00 fF`, `\x00ff`},
		{Bytea, `a\000\\`, `\x61005c`},
		{Bytea, "", `\x`},
		{Date, "2024-02-29 +01", "2024-02-29"},
		{Date, "2024-01-01T00:00:00.000+01:00", "2024-01-01"},
		{Date, "0001-02-29 BC", "0001-02-29 BC"},
		{Date, "-infinity", "-infinity"},
		{Time, "07:08:09.5+02", "07:08:09.5"},
		{Time, "24:00:00", "24:00:00"},
		{Timestamp, "2024-05-06T07:08:09-03:30", "2024-05-06 07:08:09"},
		{Timestamp, "1969-12-31 23:59:59.999999", "1969-12-31 23:59:59.999999"},
		{Timestamp, "Infinity", "infinity"},
		{TimestampTZ, "2024-05-06T23:08:09-0330", "2024-05-07 04:38:09+02"},
		{TimestampTZ, "2024-01-06 07:08:09Z", "2024-01-06 08:08:09+01"},
		{TimestampTZ, "2024-01-06 07:00 Asia/Tokyo", "2024-01-05 23:00:00+01"},
		{TimestampTZ, "2024-03-31 02:30:00", "2024-03-31 03:30:00+02"},
		{TimestampTZ, "2024-10-27 02:30:00", "2024-10-27 02:30:00+01"},
		{TimestampTZ, "0044-03-15 12:00:00+00:53:28 BC", "0044-03-15 12:00:00+00:53:28 BC"},
		{TimestampTZ, "-infinity", "-infinity"},
		{Interval, "-1 day, 2:03:04", "-1 days +02:03:04"},
		{Interval, "0 years 0 mons +3 days 4 hours 5 mins 6.5 secs", "3 days 04:05:06.5"},
		{Interval, "P1Y2M3DT4H5M6.5S", "1 year 2 mons 3 days 04:05:06.5"},
		{UUID, "{A0EEBC999C0B4EF8BB6D6BB9BD380A11}", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{JSONB, `{"a": [1]}`, `{"a": [1]}`},
		{TextArray, `{ a b , "NULL",null,"", "q\" ",\,}`, `{"a b","NULL",NULL,"","q\" ",","}`},
		{ArrayOf(Int4), "{}", "{}"},
		{ArrayOf(Numeric), "{100,0.25,NULL}", "{100.00,0.25,NULL}"},
		{ArrayOf(Bytea), `{"\\x00ff",""}`, `{"\\x00ff","\\x"}`},
		{ArrayOf(JSON), `{"[1]"}`, `{[1]}`},
	} {
		p := Parameter{OID: test.oid}
		a, err := p.Decode(TextFormat, []byte(test.sent), Rules(style.Zone))
		if err != nil {
			t.Errorf("%s %q: %v", p.Name(), test.sent, err)
			continue
		}
		if got := string(style.Cells(a, TextFormat)(nil, 0)); got != test.want {
			t.Errorf("%s %q: got %s; want %s", p.Name(), test.sent, got, test.want)
		}
		again, err := p.Decode(BinaryFormat, style.Cells(a, BinaryFormat)([]byte{}, 0), Rules(style.Zone))
		if err != nil || !array.Equal(a, again) {
			t.Errorf("%s %q: the binary format gives %v, %v; want %v", p.Name(), test.sent, again, err, a)
		}
		null := p.Null()
		if !null.IsNull(0) || TypeOf(null.DataType()).OID != TypeOf(a.DataType()).OID || p.Sample().IsNull(0) {
			t.Errorf("%s: the null is %v, and the sample %v", p.Name(), null, p.Sample())
		}
	}
}

// TestParameterTypes covers the values that PostgreSQL's scalar types and one-dimensional arrays cannot express.
func TestParameterTypes(t *testing.T) {
	matrix, err := pgtype.NewMap().Encode(ArrayOf(Int4), BinaryFormat, [][]int32{{1, 2}, {3, 4}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	lists := arrow.ListOf(arrow.ListOf(arrow.PrimitiveTypes.Int32))
	for _, test := range []struct {
		p          Parameter
		format     int16
		sent, want string
	}{
		{Parameter{OID: ArrayOf(Int4)}, BinaryFormat, string(matrix), "INTEGER[][] [[1,2],[3,4]]"},
		{Parameter{OID: ArrayOf(Int4)}, TextFormat, "{{1,2}, {3,4}}", "INTEGER[][] [[1,2],[3,4]]"},
		{ParameterOf(lists), TextFormat, `{{"1"},{"2"}}`, "INTEGER[][] [[1],[2]]"},
		{ParameterOf(lists), TextFormat, "[[1],[]]", "INTEGER[][] [[1],[]]"},
		{Parameter{OID: Numeric}, TextFormat, "NaN", "DOUBLE NaN"},
		{Parameter{OID: JSONB}, BinaryFormat, "\x01[1]", "JSON [1]"},
		{
			Parameter{OID: Timestamp}, TextFormat, "2024-01-01 00:00:00.000000001",
			"TIMESTAMP_NS 2024-01-01 00:00:00.000000001",
		},
	} {
		a, err := test.p.Decode(test.format, []byte(test.sent), Rules(time.UTC))
		if err != nil {
			t.Errorf("%q: %v", test.sent, err)
		} else if got := schema.TypeText(a.DataType()) + " " + string(schema.CellOf(a)(nil, 0)); got != test.want {
			t.Errorf("%q: got %s; want %s", test.sent, got, test.want)
		}
	}
}

func TestInvalidParameters(t *testing.T) {
	for oid, texts := range map[uint32][]string{
		Bool:          {"o", ""},
		Int2:          {"32768"},
		Int4:          {"1.4", "1; DROP TABLE t"},
		Float4:        {"1e39"},
		Numeric:       {"1--", ".", "1e", "1e38", "1e999999999"},
		Bytea:         {`\x0`, `\9`},
		Text:          {"\xff"},
		JSON:          {"{"},
		UUID:          {"00"},
		Interval:      {"", "1 moon"},
		Date:          {"2023-02-29", "01-02-03"},
		Time:          {"24:00:01", "2024-01-01"},
		TimestampTZ:   {"2024-01-01 00:00 Mars/Olympus", "294276-01-01"},
		ArrayOf(Int4): {"1", "{1", "{1,}", "{,1}", "{1}}", "{1,{2}}", "{{1},2}", "[0:1]={1,2}", "{{{{{{{1}}}}}}}"},
	} {
		for _, text := range texts {
			if got, err := (Parameter{OID: oid}).Decode(TextFormat, []byte(text), Rules(time.UTC)); err == nil {
				t.Errorf("%q as type %d: got %v; want an error", text, oid, got)
			}
		}
	}
}

// FuzzParameter sends arbitrary bytes as parameters.
func FuzzParameter(f *testing.F) {
	f.Add(
		uint32(TextArray),
		true,
		[]byte("\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x19\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01a"),
	)
	f.Add(uint32(Numeric), true, []byte("\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01"))
	f.Add(ArrayOf(TimestampTZ), false, []byte(`{{"2024-01-01 00:00:00+01 BC"}}`))
	f.Fuzz(func(t *testing.T, oid uint32, binary bool, sent []byte) {
		a, err := Parameter{OID: oid}.Decode(int16(bit(binary)), sent, Rules(time.UTC))
		if err == nil && (a.Len() != 1 || array.ValidateFull(a) != nil) {
			t.Errorf("type %d, %q: got %v", oid, sent, a)
		}
	})
}

// TestZoneAbbreviations checks that names with another meaning in PostgreSQL than in DuckDB are refused.
func TestZoneAbbreviations(t *testing.T) {
	for _, name := range []string{"BST", "pst", "GMT+2"} {
		sent := []byte("2024-01-01 00:00 " + name)
		if got, err := (Parameter{OID: TimestampTZ}).Decode(TextFormat, sent, Rules(time.UTC)); err == nil {
			t.Errorf("%s: got %v; want an error", name, got)
		}
	}
}
