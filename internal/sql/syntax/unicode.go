package syntax

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// decodeUnicode replaces PostgreSQL's E'\u00e9', U&'\00e9' and U&"\00e9" by tokens that DuckDB knows. It runs before
// any rule.
func (p *parser) decodeUnicode() {
	if !slices.ContainsFunc(p.tokens, func(t Token) bool { return t.IsSymbol("&") || hasUnicodeEscape(t) }) {
		return
	}

	decoded := make([]Token, 0, len(p.tokens))
	for !p.ended() {
		t := p.token(0)
		if p.seesUnicodeString() {
			decoded = append(decoded, p.unicodeString())
			continue
		}
		if hasUnicodeEscape(t) {
			t.Text = p.decodeEscapes(t.Text, `\`, map[string]int{"u": 4, "U": 8}, escapeBytes)
		}
		decoded = append(decoded, t)
		p.next()
	}
	if p.err == nil {
		p.tokens = decoded
		p.facts = p.facts[:0]
		p.pos = 0
	}
}

func hasUnicodeEscape(t Token) bool {
	return t.Kind == Text && t.Text[0]|0x20 == 'e' && strings.Contains(strings.ToLower(t.Text), `\u`) &&
		!t.IsUnterminated()
}

func (p *parser) seesUnicodeString() bool {
	t := p.token(2)
	return p.sees("U", "&") && (t.Kind == Text || t.Kind == Quoted) && t.from == p.token(0).to+1 && !t.IsUnterminated()
}

// unicodeString parses U&'…' [UESCAPE 'c'], or the same for an identifier, into one token.
func (p *parser) unicodeString() Token {
	t := p.token(2)
	escape := `\`
	length := 3
	if p.key(3) == "UESCAPE" && p.isString(4) && len(p.token(4).Value()) == 1 {
		escape = p.token(4).Value()
		length = 5
	}
	t.from = p.token(0).from
	t.to = p.token(length - 1).to

	parts := strings.Split(t.Value(), escape+escape)
	for i, part := range parts {
		parts[i] = p.decodeEscapes(
			part, escape, map[string]int{"": 4, "+": 6}, func(r rune) string { return string(r) },
		)
	}
	quote := QuoteText
	if t.Kind == Quoted {
		quote = QuoteName
	}
	t.Text = quote(strings.Join(parts, escape))
	p.pos = min(p.pos+length, len(p.tokens))
	return t
}

// decodeEscapes replaces the Unicode escapes in text by format's result. digits maps the marker after the escape
// character to the number of hexadecimal digits. Other escapes remain.
func (p *parser) decodeEscapes(text, escape string, digits map[string]int, format func(rune) string) string {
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
			p.fail(BadEscape, "invalid Unicode escape at %.12s", text)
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
