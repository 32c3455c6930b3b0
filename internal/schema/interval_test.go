package schema_test

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestResultsKeepTypes: results have wide decimals, also nested; tables have their text. Both have one interval type.
func TestResultsKeepTypes(t *testing.T) {
	wide := &arrow.Decimal256Type{Precision: 39, Scale: 2}
	for _, c := range []struct {
		typ          arrow.DataType
		json         string
		result, text string // types
		values       string // as text
	}{
		{arrow.FixedWidthTypes.MonthInterval, `[{"months": 14}, null]`, "INTERVAL", "INTERVAL", `[{14 0 0} (null)]`},
		{
			arrow.FixedWidthTypes.DayTimeInterval, `[{"days": 2, "milliseconds": -1500}]`, "INTERVAL", "INTERVAL",
			`[{0 2 -1500000000}]`,
		},
		{
			wide, `["1234567890123456789012345678901234567.89", "-0.05", null]`, "DECIMAL(39,2)", "VARCHAR",
			`["1234567890123456789012345678901234567.89" "-0.05" (null)]`,
		},
		{
			arrow.ListOf(schema.Interval), `[[{"months": 1, "days": 0, "nanoseconds": 0}], null]`, "INTERVAL[]",
			"INTERVAL[]", `[[{1 0 0}] (null)]`,
		},
		{
			arrow.MapOf(arrow.BinaryTypes.String, wide), `[[{"key": "a", "value": "5.00"}]]`,
			"MAP(VARCHAR, DECIMAL(39,2))", "MAP(VARCHAR, VARCHAR)", "",
		},
	} {
		in := fromJSON(t, c.typ, c.json)
		result, err := schema.ResultValues(mem, in)
		if err != nil || schema.TypeText(result.DataType()) != c.result {
			t.Fatalf("ResultValues(%s): %v, %v; want type %s", c.typ, result, err, c.result)
		}
		for _, a := range []arrow.Array{in, result} {
			stored, err := schema.Canonicalize(mem, a)
			if err != nil || schema.TypeText(stored.DataType()) != c.text ||
				(c.values != "" && stored.String() != c.values) {
				t.Errorf("Canonicalize(%s): got %v, %v; want %s of type %s", c.typ, stored, err, c.values, c.text)
			}
			if limit := schema.PlainBytes(a, 1<<20); limit < schema.Bytes(stored) {
				t.Errorf("PlainBytes(%s): got %d; the text has %d", c.typ, limit, schema.Bytes(stored))
			}
		}
	}
}
