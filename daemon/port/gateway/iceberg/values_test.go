package iceberg

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func typeOf(text string) arrow.DataType { return kit.Must(schema.ParseType(text)) }

func arrayFrom(typ, values string) arrow.Array {
	a, _, err := array.FromJSON(memory.DefaultAllocator, typeOf(typ), strings.NewReader("["+values+"]"))
	return kit.Must(a, err)
}

func boundsOf(a arrow.Array) (lower, upper []byte) {
	z := index.ZoneOf(a)
	return bounds(a.DataType(), wire.Zone{Min: z.Min, Max: z.Max})
}

func TestBounds(t *testing.T) {
	for _, c := range []struct{ typ, values, want string }{
		{"bool", "false, true", "00 01"},
		{"tinyint", "-2, 1", "feffffff 01000000"},
		{"uint32", "0, 4294967295", "0000000000000000 ffffffff00000000"},
		{"uint64", `0, "18446744073709551615"`, "00 00ffffffffffffffff"},
		{"decimal(9,2)", `"-1.28", "1.28"`, "80 0080"},
		{"float32", "0, 0", "00000080 00000000"},
		{"float64", `1, "NaN"`, " "},
		{"time[s]", "1, 2", "40420f0000000000 80841e0000000000"},
		{"timestamp[ms]", "-1, 1", "18fcffffffffffff e803000000000000"},
		{"timestamp[s]", "1, 9007199254740000", " "},
		{"string", `"", "é"`, " c3a9"},
		{"int32", "null", " "},
	} {
		a := arrayFrom(c.typ, c.values)
		lower, upper := boundsOf(a)
		if got := fmt.Sprintf("%x %x", lower, upper); got != c.want {
			t.Errorf("%s of %s: %s; want %s", c.values, c.typ, got, c.want)
		}

		converted, err := ToFile(a)
		if err != nil {
			if c.typ != "timestamp[s]" {
				t.Errorf("%s of %s: %v", c.values, c.typ, err)
			}
			continue
		}
		if low, high := boundsOf(converted); !bytes.Equal(low, lower) || !bytes.Equal(high, upper) {
			t.Errorf("%s of %s: the file has the bounds %x %x", c.values, c.typ, low, high)
		}
	}
}

func TestNestedValues(t *testing.T) {
	const values = `null, {"l": [4294967295, null], "m": [{"key": -1, "value": 7}]}, {"l": [], "m": null}`
	stored := arrayFrom("struct<l: list<uint32>, m: map<tinyint, duration[s]>>", values)
	want := arrayFrom("struct<l: list<int64>, m: map<int32, int64>>", values)
	if got := kit.Must(ToFile(array.NewSlice(stored, 1, 3))); !array.Equal(got, array.NewSlice(want, 1, 3)) {
		t.Errorf("%s: %v", got.DataType(), got)
	}
}

func TestJSONAndIntervalsAreStrings(t *testing.T) {
	stored := arrayFrom("STRUCT(j JSON[], i INTERVAL)",
		`{"j": ["[1]", null], "i": {"months": -1, "nanoseconds": 1000}}`)
	want := arrayFrom("STRUCT(j VARCHAR[], i VARCHAR)", `{"j": ["[1]", null], "i": "-1 month 00:00:00.000001"}`)
	if got := kit.Must(ToFile(stored)); !array.Equal(got, want) {
		t.Errorf("%s: %v", got.DataType(), got)
	}
}

func FuzzTextBounds(f *testing.F) {
	for _, text := range []string{"a", "é", "€", "\U0010ffff", "\ud7ff", "\x7f"} {
		f.Add(strings.Repeat(text, 70))
		f.Add("x" + strings.Repeat(text, 70))
	}
	f.Fuzz(func(t *testing.T, text string) {
		b := array.NewStringBuilder(memory.DefaultAllocator)
		text = strings.ToValidUTF8(text, "?")
		b.Append(text)
		lower, upper := boundsOf(b.NewArray())
		if !utf8.Valid(lower) || !utf8.Valid(upper) || string(lower) > text || (upper != nil && string(upper) < text) {
			t.Errorf("%q has the bounds %q and %q", text, lower, upper)
		}
	})
}

// TestPartitionValues takes the values as Tarn computes them.
func TestPartitionValues(t *testing.T) {
	for _, c := range []struct{ typ, by, value, want string }{
		{"timestamp[us]", "year(a)", "-1", "year -1"},
		{"timestamp[us, UTC]", "month(a)", `"2026-03-01T00:00:00Z"`, "month 674"},
		{"date", "month(a)", "-800000", "month -26284"},
		{"date", "day(a)", "-800000", "day -800000"},
		{"date", "a", "2147483647", "identity 2147483647"},
		{"timestamp[s]", "hour(a)", "-3601", "hour -2"},
		{"timestamp[ms, +02:00]", "a", "-1", "identity -1000"},
		{"timestamp[us]", "hour(a)", "9223372036854775807", "hour 2147483647"},
		{"timestamp[ns]", "a", "1234567891", "identity 1234567891"},
		{"tinyint", "truncate(10, a)", "-128", "truncate[10] -130"},
		{"int32", "truncate(10, a)", "-2147483648", "truncate[10] -2147483648"},
		{"decimal(9,2)", "truncate(5, a)", `"-0.01"`, "truncate[500] -500"},
		{"decimal(9,2)", "truncate(0.5, a)", `"10.65"`, "truncate[50] 1050"},
		{"time[us]", "a", "-3600000001", "identity -3600000001"},
		{"time[us]", "a", "9223372036854775807", "identity 9223372036854775807"},
		{"float32", "a", "0.1", "identity cdcccc3d"},
		{"float64", "a", "-0.0", "identity 0000000000000080"},
		{"float64", "a", `"-Inf"`, "identity 000000000000f0ff"},
		{"uint64", "a", `"18446744073709551615"`, "identity 18446744073709551615"},
		{"string", "truncate(2, a)", `"äöü"`, "truncate[2] äö"},
		{"int64", "truncate(3000000000, a)", "1", ""},
		{"int64", "bucket(16, a)", "34", "bucket[16] 3"},
	} {
		s := numberSchemas([]wire.SchemaInfo{schemaOf(1, "1 a "+c.typ)}, 2, numbering{})[0]
		by := kit.Must(schema.ParseTransform(s.Stored, c.by))
		numbering := schema.NewNumbering(by)
		kit.Must(numbering.Codes(arrayFrom(c.typ, c.value)))

		got := ""
		for _, p := range newSpec(s.Stored, []schema.Transform{by, by}) {
			key := kit.Must(p.key(s, numbering.Values()[0]))
			switch p.resultType(s).ID() {
			case arrow.STRING:
				got += fmt.Sprint(p.transform, " ", string(key))
			case arrow.FLOAT32, arrow.FLOAT64:
				got += fmt.Sprintf("%s %x", p.transform, key)
			case arrow.DECIMAL128:
				got += fmt.Sprint(p.transform, " ", decimalOf(key).BigInt())
			default:
				got += fmt.Sprint(p.transform, " ", intOf(key))
			}
		}
		if got != c.want {
			t.Errorf("%s of %s %s: %q; want %q", c.by, c.typ, c.value, got, c.want)
		}
	}
}
