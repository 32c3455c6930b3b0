package schema

import (
	"testing"
	"time"
)

func TestParseTimestamp(t *testing.T) {
	const noon = "2024-02-29T12:00:00Z"
	for _, c := range []struct{ text, want, syntaxes string }{ // AS OF, literal, file
		{"2024-02-29", "2024-02-29T00:00:00Z", "alf"},
		{"2024-02-29 12:00", noon, "alf"},
		{"2024-02-29T13:30:00.25+01:30", "2024-02-29T12:00:00.25Z", "alf"},
		{"2024-02-29  9:00:00,1234567891-03:00", "2024-02-29T12:00:00.123456789Z", "al-"},
		{"2024-02-29t12:00:00", noon, "-lf"},
		{"2024-02-29T12:00Z", noon, "-lf"},
		{"2024-02-29 14:00:00+02", noon, "-lf"},
		{"2024-02-29 14:00:00 +02:00", noon, "-lf"},
		{"2024-02-29 14:00:00+0200", noon, "--f"},
		{"2024-02-29 12:00:00z", noon, "--f"},
		{"12024-02-29", "12024-02-29T00:00:00Z", "--f"},
		{"-0001-12-31", "-0001-12-31T00:00:00Z", "--f"},
		{"2023-02-29", "", "---"},
		{"2024-13-01", "", "---"},
		{"2024-02-29 24:00", "", "---"},
		{"2024-02-29 12:00:60", "", "---"},
		{"2024-02-29 12:00:00.", "", "---"},
		{"2024-02-29 12:00:00 ", "", "---"},
		{"2024-02-29 12:00:00+25:00", "", "---"},
		{"", "", "---"},
	} {
		for i, syntax := range []TimeSyntax{AsOfSyntax, LiteralSyntax, FileSyntax} {
			ts, err := ParseTimestamp([]byte(c.text), syntax)
			got := time.Unix(ts.Unix(), ts.Clock.Nanos).UTC().Format(time.RFC3339Nano)
			if accept := c.syntaxes[i] != '-'; accept != (err == nil) || (accept && got != c.want) {
				t.Errorf("%q in syntax %d: %s, %v; want %q in %s", c.text, i, got, err, c.want, c.syntaxes)
			}
		}
	}
}
