package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql"
)

func TestParseAt(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]expr.At{
		"":                          {},
		"42":                        {Version: 42},
		"2h":                        {Time: now.Add(-2 * time.Hour)},
		"2024-01-02":                {Time: time.Date(2024, 1, 2, 0, 0, 0, 0, time.UTC)},
		"2024-01-02 03:04:05":       {Time: time.Date(2024, 1, 2, 3, 4, 5, 0, time.UTC)},
		"2024-01-02T03:04:05+01:00": {Time: time.Date(2024, 1, 2, 2, 4, 5, 0, time.UTC)},
	} {
		if got, err := parseAt("--at", text, now); err != nil || got != want {
			t.Errorf("parseAt(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"0", "-3", "-2h", "12pm", "2024-13-01"} {
		if got, err := parseAt("--to", text, now); err == nil || !strings.HasPrefix(err.Error(), "--to ") {
			t.Errorf("parseAt(%q) = %v, %v; want an error about --to", text, got, err)
		}
	}
}

func TestSplitList(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                    nil,
		"a":                                   {"a"},
		"a, b":                                {"a", "b"},
		"country, bucket(16, id),day(at)":     {"country", "bucket(16, id)", "day(at)"},
		`"a,b" int64, m map<string, tinyint>`: {`"a,b" int64`, "m map<string, tinyint>"},
		"a,":                                  {"a", ""},
	} {
		if got := sql.SplitList(text); !slices.Equal(got, want) {
			t.Errorf("sql.SplitList(%q) = %q; want %q", text, got, want)
		}
	}
}
