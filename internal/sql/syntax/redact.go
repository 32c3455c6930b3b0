package syntax

import (
	"strings"
	"unicode"
)

// Redact returns a text with ? in place of each literal, and without comments:
//
//	SELECT * FROM t WHERE name = 'Ada' LIMIT 10 -- by Bob
//	SELECT * FROM t WHERE name = ? LIMIT ?
//
// A secret need not be a literal. So SET ends at its value, and other statements that are neither queries nor changes
// of rows end after the words SECRET, PASSWORD and IDENTIFIED. The words in PIVOT … IN (…) are values too. The text may
// be invalid or truncated.
func Redact(text string) string { return redact(text, false) }

// RedactRejected is Redact for a statement that did not bind. Its values may have wrong quotes or none, so it ends
// where the first value may begin:
//
//	SELECT * FROM t WHERE name = 'O'Brien' LIMIT 10
//	SELECT * FROM t WHERE name = ?
func RedactRejected(text string) string { return redact(text, true) }

func redact(text string, isRejected bool) string {
	var out strings.Builder
	var first, last Token
	var pivot pivotList
	end := 0
	for t := range Scan(text) {
		if t.Kind == Word && last.Kind == Number && t.from == end { // the digits of 0xCAFE
			end = t.to
			continue
		}
		if out.Len() == 0 {
			first = t
		} else if t.from > end {
			out.WriteByte(' ')
		}
		last = t
		end = t.to

		if isRejected && !isPlain(t) {
			return out.String() + "?"
		}
		if pivot.isValue(t) || t.Kind == Text || t.Kind == Hex || t.Kind == Bits || t.Kind == Number {
			out.WriteByte('?')
		} else {
			out.WriteString(text[t.from:t.to])
		}
		if t.IsSymbol(";") || precedesSecret(first, t) || (isRejected && precedesValue(t)) {
			if !t.IsSymbol(";") || strings.Trim(text[end:], "; \t\r\n") != "" {
				out.WriteString(" ?")
			}
			break
		}
	}
	return out.String()
}

// pivotList follows the IN lists after the word PIVOT.
type pivotList struct {
	hasPivot bool
	last     Token
	depth    int // of brackets; 0: outside of a list
}

// isValue advances to the next token, and reports whether the token is a name that PIVOT takes as a value.
func (l *pivotList) isValue(t Token) bool {
	switch {
	case l.depth == 1 && l.last.IsSymbol("(") && (t.Is("select") || t.Is("from") || t.Is("with")): // a subquery
		l.depth = 0
	case l.depth > 0 || (l.hasPivot && l.last.Is("in")):
		l.depth += t.Nesting()
	}
	l.hasPivot = l.hasPivot || t.Is("pivot") || t.Is("pivot_wider")
	l.last = t
	return l.depth > 0 && (t.Kind == Quoted || (t.Kind == Word && !t.Is("as")))
}

// isPlain reports whether a token is an unquoted ASCII word, or a common operator or punctuation mark.
func isPlain(t Token) bool {
	if t.Kind == Symbol {
		return strings.Trim(t.Text, "*,.();=<>!") == ""
	}
	return t.Kind == Word && !strings.ContainsFunc(t.Text, func(r rune) bool { return r > unicode.MaxASCII })
}

var valueWords = WordSet("VALUES IN LIKE ILIKE BETWEEN")

// precedesValue reports whether a value usually follows a token.
func precedesValue(t Token) bool {
	return (t.Kind == Symbol && strings.ContainsAny(t.Text, "=<>")) ||
		(t.Kind == Word && valueWords[strings.ToUpper(t.Text)])
}

var rowVerbs = WordSet("SELECT WITH FROM INSERT UPDATE DELETE MERGE")

// precedesSecret reports whether a secret may follow t, in a statement that starts with first.
func precedesSecret(first, t Token) bool {
	if first.Is("set") {
		return t.IsSymbol("=") || t.Is("to")
	}
	return (t.Is("secret") || t.Is("password") || t.Is("identified")) && !rowVerbs[strings.ToUpper(first.Text)]
}
