package dialect

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// unicodeStrings decodes the Unicode escapes in E'\u00e9', U&'\00e9' and U&"\00e9", which DuckDB does not know.
func unicodeStrings(e *editor, i int) {
	t := e.Tokens[i]
	switch {
	case t.IsUnterminated():
	case t.Kind == syntax.Text && t.Text[0]|0x20 == 'e' && strings.Contains(strings.ToLower(t.Text), `\u`):
		e.set(i, e.decodeEscapes(t.Text, `\`, map[string]int{"u": 4, "U": 8}, escapeBytes))
	case (t.Kind == syntax.Text || t.Kind == syntax.Quoted) && e.Is(i-2, "u") && e.IsSymbol(i-1, "&") &&
		e.Tokens[i-2].End()+1 == t.Start():
		e.unicodeString(i)
	}
}

// unicodeString translates U&'…' [UESCAPE 'c'], whose string is token i.
func (e *editor) unicodeString(i int) {
	escape := `\`
	end := i + 1
	if e.Is(end, "uescape") && e.isKind(end+1, syntax.Text) && len(e.Tokens[end+1].Value()) == 1 {
		escape = e.Tokens[end+1].Value()
		end += 2
	}

	parts := strings.Split(e.Tokens[i].Value(), escape+escape)
	for n, part := range parts {
		parts[n] = e.decodeEscapes(
			part, escape, map[string]int{"": 4, "+": 6}, func(r rune) string { return string(r) },
		)
	}
	quote := syntax.QuoteText
	if e.isKind(i, syntax.Quoted) {
		quote = syntax.QuoteName
	}
	e.replace(i-2, end, quote(strings.Join(parts, escape)))
}

// decodeEscapes replaces the Unicode escapes in text by format's result. digits maps the marker after the escape
// character to the number of hexadecimal digits. Other escapes remain.
func (e *editor) decodeEscapes(text, escape string, digits map[string]int, format func(rune) string) string {
	var b strings.Builder
	for text != "" {
		r, rest, found := cutCodePoint(text, escape, digits)
		if !found {
			n := 1
			if strings.HasPrefix(text, escape) {
				n = min(2, len(text))
			}
			b.WriteString(text[:n])
			text = text[n:]
			continue
		}

		if low, after, found := cutCodePoint(rest, escape, digits); found &&
			utf16.DecodeRune(r, low) != utf8.RuneError {
			r = utf16.DecodeRune(r, low)
			rest = after
		}
		if r == 0 || !utf8.ValidRune(r) {
			e.err = fault.Errorf(fault.InvalidArgument, "invalid Unicode escape at %.12s", text)
			return ""
		}
		b.WriteString(format(r))
		text = rest
	}
	return b.String()
}

// cutCodePoint reads the Unicode escape at the start of text, if there is one. r is 0 if it is malformed.
func cutCodePoint(text, escape string, digits map[string]int) (r rune, rest string, found bool) {
	rest, found = strings.CutPrefix(text, escape)
	marker := rest[:min(1, len(rest))]
	if digits[marker] == 0 {
		marker = ""
	}
	n := digits[marker]
	if !found || n == 0 {
		return 0, text, false
	}

	rest = rest[len(marker):]
	code, err := strconv.ParseUint(rest[:min(n, len(rest))], 16, 31)
	if err != nil || len(rest) < n {
		return 0, rest, true
	}
	return rune(code), rest[n:], true
}

// escapeBytes formats a character for an E'…' string.
func escapeBytes(r rune) string {
	if r < utf8.RuneSelf {
		return `\` + strconv.FormatInt(int64(r)+0o1000, 8)[1:] // it may be a quote, a backslash or a digit
	}
	return string(r)
}
