package convert

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestSQLValues(t *testing.T) {
	const tokyo = "Asia/Tokyo"
	zoned := func(unit arrow.TimeUnit, zone string) arrow.DataType {
		return &arrow.TimestampType{Unit: unit, TimeZone: zone}
	}
	nested := func(t arrow.DataType) arrow.DataType {
		return arrow.StructOf(arrow.Field{
			Name:     "m",
			Type:     arrow.MapOf(arrow.BinaryTypes.String, arrow.ListOf(t)),
			Nullable: true,
		})
	}
	values := func(typ arrow.DataType, text string) arrow.Array {
		a, _, err := array.FromJSON(memory.DefaultAllocator, typ, strings.NewReader("[null, "+text+", null]"))
		if err != nil {
			t.Fatal(err)
		}
		return array.NewSlice(a, 1, 3)
	}

	for _, test := range []struct {
		from, to     arrow.DataType
		value, wants string // in JSON; no result: an error
	}{
		{arrow.FixedWidthTypes.Float16, arrow.PrimitiveTypes.Float32, "1.5", "1.5"},
		{&arrow.Decimal128Type{Precision: 3, Scale: -2}, &arrow.Decimal128Type{Precision: 5}, "1200", "1200"},
		{&arrow.FixedSizeBinaryType{ByteWidth: 1}, arrow.BinaryTypes.Binary, `"QQ=="`, `"QQ=="`},
		{arrow.FixedWidthTypes.Time32s, arrow.FixedWidthTypes.Time64us, "2", "2000000"},
		{arrow.FixedWidthTypes.Time64ns, arrow.FixedWidthTypes.Time64ns, "2", "2"},
		{arrow.FixedWidthTypes.Duration_s, schema.Interval, "200000", `{"nanoseconds": 200000000000000}`},
		{arrow.FixedWidthTypes.Duration_s, schema.Interval, "10000000000", ""},
		{zoned(arrow.Second, ""), zoned(arrow.Second, ""), "2", "2"},
		{zoned(arrow.Millisecond, "UTC"), zoned(arrow.Microsecond, tokyo), "2", "2000"},
		{zoned(arrow.Second, "UTC"), zoned(arrow.Microsecond, tokyo), "10000000000000", ""},
		{zoned(arrow.Nanosecond, "Europe/Berlin"), zoned(arrow.Nanosecond, tokyo), "1", "1"},
		{nested(arrow.FixedWidthTypes.Time32ms), nested(arrow.FixedWidthTypes.Time64us),
			`{"m": [{"key": "k", "value": [1, null]}]}`, `{"m": [{"key": "k", "value": [1000, null]}]}`},
	} {
		got, err := SQLValues(memory.DefaultAllocator, values(test.from, test.value), tokyo)
		if (err != nil) != (test.wants == "") || (err == nil && !array.Equal(got, values(test.to, test.wants))) {
			t.Errorf("%s of type %s: got %v, %v; want %q of type %s",
				test.value, test.from, got, err, test.wants, test.to)
		}
	}
}
