package lake

import (
	"regexp"
	"strings"
)

// quoteAt quotes the identifier at, which is a common name for a timestamp column but a keyword in DuckDB:
//
//	SELECT median(x) FROM t WHERE at > '2026-01-01'
//	SELECT median(x) FROM t WHERE "at" > '2026-01-01'
//
// AT TIME ZONE and AT (VERSION => 1) stay.
func quoteAt(text string) string {
	if !strings.Contains(strings.ToLower(text), "at") {
		return text
	}
	parts := textParts.FindAllStringIndex(text, -1)
	var b strings.Builder
	done := 0
	for _, p := range parts {
		word := text[p[0]:p[1]]
		if !strings.EqualFold(word, "at") || keywordAt.MatchString(text[p[1]:]) {
			continue
		}
		b.WriteString(text[done:p[0]] + `"` + word + `"`)
		done = p[1]
	}
	return b.String() + text[done:]
}

var (
	// textParts matches words, and the tokens that can contain one: strings, quoted identifiers and comments.
	textParts = regexp.MustCompile(`(?s)[eE]'(?:[^'\\]|''|\\.)*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|/\*.*?\*/|\$\$.*?\$\$|[\pL_][\pL_0-9$]*`)

	keywordAt = regexp.MustCompile(`(?i)^\s*(?:time\s+zone\b|\()`)
)
