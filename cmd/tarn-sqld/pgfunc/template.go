package pgfunc

import (
	"strings"
	"time"
	"unicode/utf8"
)

// templateItem is a template pattern of to_char, such as YYYY, or one literal character.
type templateItem struct {
	pattern  string // in upper case; "" for a literal
	text     string // as written
	isQuoted bool

	// The modifiers of a pattern for dates and times.
	fillMode bool   // FM: no padding
	ordinal  string // TH or th
}

// splitTemplate divides a template. A pattern is written in upper case, in lower case, or as it is in patterns, where
// it must come before its prefixes.
func splitTemplate(template string, patterns []string) (items []templateItem) {
	isQuoted := false
	for template != "" {
		if template[0] == '"' {
			isQuoted = !isQuoted
			template = template[1:]
			continue
		}
		isEscape := template[0] == '\\' && len(template) > 1 && (isQuoted || template[1] == '"')
		if isEscape {
			template = template[1:]
		}

		_, size := utf8.DecodeRuneInString(template)
		item := templateItem{text: template[:size], isQuoted: isQuoted}
		if written := leadingPattern(template, patterns); written != "" && !isQuoted {
			item = templateItem{pattern: strings.ToUpper(written), text: written}
		}
		items = append(items, item)
		template = template[len(item.text):]
	}
	return items
}

func leadingPattern(template string, patterns []string) string {
	for _, pattern := range patterns {
		for _, spelling := range []string{pattern, strings.ToUpper(pattern), strings.ToLower(pattern)} {
			if strings.HasPrefix(template, spelling) {
				return spelling
			}
		}
	}
	return ""
}

// inCaseOf returns a word such as "March" in upper or lower case, if its pattern is written so.
func inCaseOf(pattern, word string) string {
	switch pattern {
	case strings.ToUpper(pattern):
		return strings.ToUpper(word)
	case strings.ToLower(pattern):
		return strings.ToLower(word)
	}
	return word
}

// ordinalSuffix returns the "nd" of "22nd".
func ordinalSuffix(digits string) string {
	for i, suffix := range []string{"st", "nd", "rd"} {
		last := "123"[i : i+1]
		if strings.HasSuffix(digits, last) && !strings.HasSuffix(digits, "1"+last) {
			return suffix
		}
	}
	return "th"
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func skipCharacter(text string) string { return text[offsetOf(text, 1):] }

func toChar(zone *time.Location, v any, template string) (*string, error) {
	switch v.(type) {
	case int64, Numeric, float32, float64:
		text, err := formatNumber(v, template)
		return &text, err
	case Date, Time, Timestamp, TimestampTZ, Interval:
		return formatTime(zone, v, template)
	}
	return nil, unsupported("to_char needs a number, date, time, timestamp or interval; add a cast")
}
