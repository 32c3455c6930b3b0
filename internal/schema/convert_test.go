package schema_test

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

func typeOf(t testing.TB, text string) arrow.DataType {
	t.Helper()
	out, err := schema.ParseType(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestConvert has the values as JSON before and after. An empty result means that
// some value has no exact value of the type.
func TestConvert(t *testing.T) {
	for _, c := range []struct{ from, values, to, want string }{
		{"int32", `[5, null, -7]`, "decimal(12,2)", `["5", null, "-7"]`},
		{"int64", `[99]`, "decimal(3,1)", `["99"]`},
		{"int64", `[100]`, "decimal(3,1)", ``},
		{"int64", `[9223372036854775807]`, "decimal(38,19)", `["9223372036854775807"]`},
		{"uint64", `[18446744073709551615]`, "decimal(20,0)", `["18446744073709551615"]`},
		{"uint64", `[18446744073709551615]`, "string", `["18446744073709551615"]`},
		{"uint32", `[4294967295]`, "uint64", `[4294967295]`},
		{"decimal(5,2)", `["-999.99", "0.01"]`, "decimal(38,35)", `["-999.99", "0.01"]`},
		{"decimal(5,2)", `["999.99"]`, "decimal(6,4)", ``},
		{"decimal(5,2)", `["99.99"]`, "decimal(6,4)", `["99.99"]`},
		{"decimal(17,0)", `["9007199254740992"]`, "float64", `[9007199254740992]`},
		{"int64", `[-9007199254740992]`, "float64", `[-9007199254740992]`},
		{"int64", `[9007199254740993]`, "float64", ``},
		{"int32", `[16777216]`, "float32", `[16777216]`},
		{"int32", `[16777217]`, "float32", ``},
		{"date", `["2024-02-29"]`, "timestamp[us]", `["2024-02-29 00:00:00"]`},
		{"timestamp[s]", `["2262-04-11 00:00:00"]`, "timestamp[ns]", `["2262-04-11 00:00:00"]`},
		{"timestamp[s]", `["2262-04-13 00:00:00"]`, "timestamp[ns]", ``},
		{
			"timestamp[us]", `["9999-12-31 23:59:59.5", "0001-01-01 00:00:00"]`, "string",
			`["9999-12-31 23:59:59.500000", "0001-01-01 00:00:00"]`,
		},
		{"decimal(9,2)", `["2.5", null]`, "string", `["2.50", null]`},
		{"float64", `[0.1, 1e300]`, "string", `["0.1", "1e+300"]`},
		{"bool", `[true]`, "string", `["true"]`},
		{
			"struct<a: int32>", `[{"a": 1}, null, {"a": null}]`, "struct<b: date, a: int64>",
			`[{"b": null, "a": 1}, null, {"b": null, "a": null}]`,
		},
		{"list<int64>", `[[1, 2], null, [], [3]]`, "list<decimal(22,3)>", `[["1", "2"], null, [], ["3"]]`},
		{"map<string, int32>", `[[{"key": "x", "value": 1}]]`, "map<string, string>", `[[{"key": "x", "value": "1"}]]`},
		{
			"list<struct<a: tinyint>>", `[[{"a": 1}], [{"a": 2}]]`, "list<struct<a: string, b: bool>>",
			`[[{"a": "1", "b": null}], [{"a": "2", "b": null}]]`,
		},
	} {
		what := fmt.Sprintf("%s of %s to %s", c.values, c.from, c.to)
		a := fromJSON(t, typeOf(t, c.from), c.values)
		to := typeOf(t, c.to)
		got, err := convert.Widen(mem, a, to)
		if c.want == "" {
			if err == nil || schema.Converts(a.DataType(), to) != schema.SomeValues {
				t.Errorf("%s: got %v, %v; want an error, because the type holds some values only", what, got, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", what, err)
			continue
		}
		if want := fromJSON(t, to, c.want); !array.Equal(got, want) {
			t.Errorf("%s: got %v; want %v", what, got, want)
		}
		// A slice of the rows gives a slice of the result.
		part, err := convert.Widen(mem, array.NewSlice(a, int64(a.Len()-1), int64(a.Len())), to)
		if err != nil || !array.Equal(part, array.NewSlice(got, int64(a.Len()-1), int64(a.Len()))) {
			t.Errorf("%s, last row: got %v, %v", what, part, err)
		}
	}
}

// TestNothingConvertsBack: a chain of conversions never comes back to a type with fewer values.
func TestNothingConvertsBack(t *testing.T) {
	types := append([]arrow.DataType{
		typeOf(t, "decimal(9,2)"), typeOf(t, "decimal(18,2)"), typeOf(t, "decimal(18,4)"), typeOf(t, "decimal(19,0)"),
		typeOf(t, "struct<a: tinyint>"), typeOf(t, "struct<a: tinyint, b: tinyint>"), typeOf(t, "list<tinyint>"),
	}, leafTypes...)
	for _, from := range types {
		for _, to := range types {
			there := schema.Converts(from, to)
			back := schema.Converts(to, from)
			sameBytes := arrow.TypeEqual(schema.StorageType(from), schema.StorageType(to)) // as JSON and VARCHAR
			if !sameBytes && there != schema.NoValues && back != schema.NoValues {
				t.Errorf("%s and %s convert into each other", from, to)
			}
			if schema.Widens(from, to) && (there != schema.AllValues || !schema.KeepsOrder(from, to)) {
				t.Errorf("%s widens to %s, but does not convert in order", from, to)
			}
		}
	}
}
