package source

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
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
		{"200000 days", arrow.Second, 0, false}, // more than intervals can have
		{"00:00", arrow.Second, 0, false},
		{"", arrow.Second, 0, false},
	} {
		if got, ok := parseLength(test.text, test.unit); ok != test.ok || (ok && got != test.want) {
			t.Errorf("%q in %s: got %d, %v; want %d, %v", test.text, test.unit, got, ok, test.want, test.ok)
		}
	}
}
