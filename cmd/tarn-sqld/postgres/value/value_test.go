package value

import (
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/internal/schema"
)

// cases are values as PostgreSQL writes them, by type. The first ones are in Arrow's JSON.
var cases = []struct {
	kind   arrow.DataType
	values string
	want   []string
}{
	{arrow.FixedWidthTypes.Boolean, `[true, false, null]`, []string{"t", "f", "NULL"}},
	{arrow.PrimitiveTypes.Int8, `[-128, 127]`, []string{"-128", "127"}},
	{arrow.PrimitiveTypes.Uint8, `[255]`, []string{"255"}},
	{arrow.PrimitiveTypes.Uint16, `[65535]`, []string{"65535"}},
	{arrow.PrimitiveTypes.Int32, `[-2147483648]`, []string{"-2147483648"}},
	{arrow.PrimitiveTypes.Uint32, `[4294967295]`, []string{"4294967295"}},
	{arrow.PrimitiveTypes.Int64, `[-9223372036854775808]`, []string{"-9223372036854775808"}},
	{arrow.PrimitiveTypes.Uint64, `[18446744073709551615, 0, 10000]`, []string{"18446744073709551615", "0", "10000"}},
	{arrow.PrimitiveTypes.Float32, `[1.5, 1e30]`, []string{"1.5", "1e+30"}},
	{arrow.PrimitiveTypes.Float64, `[0.1, 123456789, 1e-7]`, []string{"0.1", "123456789", "1e-07"}},
	{
		&arrow.Decimal128Type{Precision: 20, Scale: 4},
		`["1234567.8900", "-0.0001", "0", "10000"]`,
		[]string{"1234567.8900", "-0.0001", "0.0000", "10000.0000"},
	},
	{arrow.BinaryTypes.String, `["", "a'b"]`, []string{"", "a'b"}},
	{arrow.BinaryTypes.Binary, `["AP8="]`, []string{`\x00ff`}},
	{arrow.FixedWidthTypes.Date32, `["1969-12-31", "2024-02-29"]`, []string{"1969-12-31", "2024-02-29"}},
	{arrow.FixedWidthTypes.Time64us, `["07:08:09.5"]`, []string{"07:08:09.5"}},
	{
		&arrow.TimestampType{Unit: arrow.Microsecond},
		`["1969-12-31 23:59:59.999999"]`,
		[]string{"1969-12-31 23:59:59.999999"},
	},
	{
		&arrow.TimestampType{Unit: arrow.Nanosecond},
		`["1969-12-31 23:59:59.999999999"]`,
		[]string{"1969-12-31 23:59:59.999999"},
	},
	{
		&arrow.TimestampType{Unit: arrow.Second, TimeZone: "UTC"},
		`["2024-05-06 07:08:09Z"]`,
		[]string{"2024-05-06 07:08:09+00"},
	},
	{
		schema.Interval,
		`[{"months": 14, "days": 3, "nanoseconds": 14706500000000}, {"months": -25, "days": 3, "nanoseconds": ` +
			`0}, {"months": 0, "days": -1, "nanoseconds": 1000}, {"months": 0, "days": 0, "nanoseconds": 0}]`,
		[]string{"1 year 2 mons 3 days 04:05:06.5", "-2 years -1 mons +3 days", "-1 days +00:00:00.000001", "00:00:00"},
	},
	{
		arrow.ListOf(schema.Interval), `[[{"months": 0, "days": 2, "nanoseconds": 0}, null]]`,
		[]string{`{"2 days",NULL}`},
	},
	{
		&arrow.Decimal256Type{Precision: 39},
		`["340282366920938463463374607431768211455", "0"]`,
		[]string{"340282366920938463463374607431768211455", "0"},
	},
	{
		arrow.ListOf(arrow.BinaryTypes.String), `[["a", null, "b c", "null", ""], []]`,
		[]string{`{a,NULL,"b c","null",""}`, "{}"},
	},
	{arrow.ListOf(arrow.PrimitiveTypes.Int32), `[[1, -2]]`, []string{"{1,-2}"}},
	{
		arrow.StructOf(arrow.Field{Name: "a", Type: arrow.PrimitiveTypes.Int64, Nullable: true}), `[{"a": 5}]`,
		[]string{`{"a":5}`},
	},
	{arrow.ListOf(arrow.ListOf(arrow.PrimitiveTypes.Int32)), `[[[1], []]]`, []string{"[[1],[]]"}},
}

var utc = Style{Zone: time.UTC, ExtraFloatDigits: 1}

// TestCells compares both formats with what pgx reads in them.
func TestCells(t *testing.T) {
	known := pgtype.NewMap()
	for _, test := range cases {
		a, _, err := array.FromJSON(memory.DefaultAllocator, test.kind, strings.NewReader(test.values))
		if err != nil {
			t.Fatalf("%s: %v", test.kind, err)
		}
		oid := TypeOf(test.kind).OID
		text := utc.Cells(a, TextFormat)
		binary := utc.Cells(a, BinaryFormat)
		for i, want := range test.want {
			if a.IsNull(i) {
				continue
			}
			if got := string(text(nil, i)); got != want {
				t.Errorf("%s: got %s; want %s", test.kind, got, want)
			}
			fromText := decode(t, known, oid, TextFormat, text(nil, i))
			fromBinary := decode(t, known, oid, BinaryFormat, binary(nil, i))
			if fromText != fromBinary {
				t.Errorf("%s: pgx reads the text %s as %s, but the binary value as %s",
					test.kind, want, fromText, fromBinary)
			}
		}
	}
}

func decode(t *testing.T, known *pgtype.Map, oid uint32, format int16, cell []byte) string {
	t.Helper()
	kind, ok := known.TypeForOID(oid)
	if !ok {
		t.Fatalf("pgx does not know the type %d", oid)
	}
	v, err := kind.Codec.DecodeValue(known, oid, format, cell)
	if err != nil {
		t.Errorf("type %d, format %d: %v", oid, format, err)
	}
	if n, ok := v.(pgtype.Numeric); ok {
		power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(n.Exp, -n.Exp))), nil)
		if n.Exp < 0 {
			return new(big.Rat).SetFrac(n.Int, power).String()
		}
		return new(big.Rat).SetInt(power.Mul(power, n.Int)).String()
	}
	return fmt.Sprint(v)
}

func TestTypeOf(t *testing.T) {
	for _, test := range []struct {
		kind arrow.DataType
		want Type
	}{
		{&arrow.Decimal128Type{Precision: 10, Scale: 2}, Type{OID: 1700, Size: -1, Modifier: 10<<16 + 2 + 4}},
		{schema.JSON, Type{OID: 114, Size: -1, Modifier: -1}},
		{arrow.ListOf(schema.JSON), Type{OID: 199, Size: -1, Modifier: -1}},
		{schema.UUID, Type{OID: 2950, Size: 16, Modifier: -1}},
		{arrow.MapOf(arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64), Type{OID: 114, Size: -1, Modifier: -1}},
		{arrow.FixedWidthTypes.Duration_s, Type{OID: 25, Size: -1, Modifier: -1}},
	} {
		if got := TypeOf(test.kind); got != test.want {
			t.Errorf("%s: got %+v; want %+v", test.kind, got, test.want)
		}
	}
}

// TestBC: PostgreSQL has no year 0.
func TestBC(t *testing.T) {
	b := array.NewDate32Builder(memory.DefaultAllocator)
	b.AppendValues([]arrow.Date32{-719162, -719163, math.MaxInt32 - 1}, nil)
	text := utc.Cells(b.NewArray(), TextFormat)
	for i, want := range []string{"0001-01-01", "0001-12-31 BC", "5881580-07-10"} {
		if got := string(text(nil, i)); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
