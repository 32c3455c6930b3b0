package schema_test

import (
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/schema"
)

// The texts are those of DuckDB's CAST(… AS VARCHAR), besides the last one: DuckDB has no nanoseconds.
func TestAppendInterval(t *testing.T) {
	const second = int64(1e9)
	for want, v := range map[string][3]int64{
		"00:00:00":                            {0, 0, 0},
		"1 year 2 months 3 days 04:05:06.5":   {14, 3, 4*3600*second + 5*60*second + 6*second + second/2},
		"-1 year -2 months 1 day -00:00:01":   {-14, 1, -second},
		"2 years -1 day":                      {24, -1, 0},
		"100:00:00.000001":                    {0, 0, 360_000*second + 1000},
		"-2562047:47:16.854775808":            {0, 0, math.MinInt64},
		"-178956970 years -8 months 00:00:10": {math.MinInt32, 0, 10 * second},
	} {
		if got := string(schema.AppendInterval(nil, v[0], v[1], v[2])); got != want {
			t.Errorf("AppendInterval(%v): got %q; want %q", v, got, want)
		}
		got, ok := schema.ParseInterval(want)
		if !ok || [3]int64{int64(got.Months), int64(got.Days), got.Nanoseconds} != v {
			t.Errorf("ParseInterval(%q): got %v, %v; want %v", want, got, ok, v)
		}
	}
}

func TestParseInterval(t *testing.T) {
	for text, want := range map[string]string{
		"1 year -2 mons +3 days -04:05:06": "10 months 3 days -04:05:06",
		"-1 days +23:00:00":                "-1 day 23:00:00",
		"2 Weeks 1.5 hours":                "14 days 01:30:00",
		"":                                 "",
		"1":                                "",
		"1.5 days":                         "",
		"1e3 days":                         "",
		"1/2 hours":                        "",
		"1 fortnight":                      "",
		"00:60:00":                         "",
		"00:-1:00":                         "",
		"2147483648 days":                  "",
		"2562048 hours":                    "",
	} {
		v, ok := schema.ParseInterval(text)
		got := string(schema.AppendInterval(nil, int64(v.Months), int64(v.Days), v.Nanoseconds))
		if ok != (want != "") || (ok && got != want) {
			t.Errorf("ParseInterval(%q): got %s, %v; want %q", text, got, ok, want)
		}
	}
}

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
