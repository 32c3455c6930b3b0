package span

import (
	"testing"
	"time"
)

func TestTextIsShort(t *testing.T) {
	for _, text := range []string{"20ms", "1m30s", "90m", "6h", "7d"} {
		if d, err := Parse(text); err != nil || Text(d) != text {
			t.Errorf("Text(Parse(%q)) = %q, %v", text, Text(d), err)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"12 hours": "12h", "2min": "2m", "1.5d": "36h", "1 Week": "7d", "1d12h": "36h", "1.5µs": "1.5µs",
		"": "", "0s": "", "90": "", "-1h90m": "", "1h ago": "", "1 month": "", "1M": "", "100000d": "",
	} {
		if d, err := Parse(text); Text(d) != want || (err != nil) != (want == "") {
			t.Errorf("Parse(%q) = %v, %v; want %q", text, d, err, want)
		}
	}
}

func TestParseAge(t *testing.T) {
	start := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"7y": "2031-01-01", "7 Years": "2031-01-01", "1.5y": "2025-07-01", "2 months 3d": "2024-03-04",
		"48h": "2024-01-03", "": "", "0y": "", "7": "", "1M": "", "1y -1d": "", "1y ago": "", "300y": "",
	} {
		age, err := ParseAge(text)
		got := ""
		if err == nil {
			got = age.After(start).Format(time.DateOnly)
		}
		if got != want {
			t.Errorf("ParseAge(%q) ends on %q, %v; want %q", text, got, err, want)
		}
	}
}
