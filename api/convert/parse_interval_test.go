package convert

import (
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestParseLength(t *testing.T) {
	for _, test := range []struct {
		text string
		unit arrow.TimeUnit
		want int64
		ok   bool
	}{
		{"00:00:00.000001", arrow.Microsecond, 1, true},
		{"-30:01:00", arrow.Second, -108060, true},
		{"2 days 00:00:01", arrow.Millisecond, 172_801_000, true},
		{"-1 days", arrow.Second, -86400, true},
		{"1 day -00:00:00.000000001", arrow.Nanosecond, 86_399_999_999_999, true},
		{"00:00:00.0000015", arrow.Microsecond, 0, false},
		{"1 month", arrow.Second, 0, false},
		{"1 month 00:00:01", arrow.Second, 0, false},
		{"200000 days", arrow.Second, 17_280_000_000, true},
		{"200000 days", arrow.Nanosecond, 0, false},
		{"00:00", arrow.Second, 0, false},
		{"", arrow.Second, 0, false},
	} {
		v, err := Load.Parser(&arrow.DurationType{Unit: test.unit})(test.text)
		if got, ok := v.Int(), err == nil; ok != test.ok || (ok && got != test.want) {
			t.Errorf("%q in %s: got %d, %v; want %d, %v", test.text, test.unit, got, ok, test.want, test.ok)
		}
	}
}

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
		fields, err := Load.scanInterval(want)
		parsed, _ := Load.fitInterval(fields)
		got := parsed.Interval()
		if err != nil || [3]int64{int64(got.Months), int64(got.Days), got.Nanoseconds} != v {
			t.Errorf("%q: got %v, %v; want %v", want, got, err, v)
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
		"1.5 days":                         "1 day 12:00:00",
		"0.3 years":                        "",
		"1500 ns":                          "",
		"1e3 days":                         "",
		"1/2 hours":                        "",
		"1 fortnight":                      "",
		"00:60:00":                         "",
		"00:-1:00":                         "",
		"2147483648 days":                  "",
		"2562048 hours":                    "",
	} {
		parsed, err := Load.parseInterval(text)
		v := parsed.Interval()
		ok := err == nil
		got := string(schema.AppendInterval(nil, int64(v.Months), int64(v.Days), v.Nanoseconds))
		if ok != (want != "") || (ok && got != want) {
			t.Errorf("%q: got %s, %v; want %q", text, got, ok, want)
		}
	}
}
