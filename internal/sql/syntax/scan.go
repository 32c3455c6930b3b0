package syntax

import (
	"iter"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Scan yields the tokens of text, including semicolons. It accepts any text; an unterminated string, identifier or
// comment extends to the end.
func Scan(text string) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		parameters := 0 // the highest number in the current statement
		for at := skip(text, 0); at < len(text); at = skip(text, at) {
			kind, n := scan(text[at:])
			t := Token{Kind: kind, Text: text[at : at+n], from: at, to: at + n}
			at += n

			switch {
			case t.Text == ";":
				parameters = 0
			case t.Text == "?":
				t.Text = "$" + strconv.Itoa(parameters+1)
			case kind == Parameter && t.Text[0] == '?':
				t.Text = "$" + t.Text[1:]
			}
			parameters = max(parameters, t.Index())
			if !yield(t) {
				return
			}
		}
	}
}

// skip returns the offset of the next token after spaces and comments.
func skip(text string, at int) int {
	for at < len(text) {
		n, _ := commentLength(text[at:])
		n += spaceLength(text[at:])
		if n == 0 {
			break
		}
		at += n
	}
	return at
}

// spaceLength returns the length of the white space character at the start of text, or 0. Unicode's spaces count,
// because they are common in pasted text.
func spaceLength(text string) int {
	if text[0] < utf8.RuneSelf {
		return min(strings.IndexByte(" \t\r\n\f\v", text[0])+1, 1)
	}
	r, n := utf8.DecodeRuneInString(text)
	if (0x2000 <= r && r <= 0x200f) || strings.ContainsRune("\u00a0\u202f\u205f\u2060\u3000\ufeff", r) {
		return n
	}
	return 0
}

// scan returns the kind and length of the token at the start of text, which must not start with a space or a comment.
func scan(text string) (Kind, int) {
	c := text[0]
	switch {
	case c == '\'':
		n, _ := quotedEnd(text, false)
		return Text, n
	case c == '"' || c == '`':
		n, _ := quotedEnd(text, false)
		return Quoted, n
	case strings.HasPrefix(text[1:], "'") && prefixes[c|0x20] != Word && isLetter(c):
		n, _ := quotedEnd(text[1:], c|0x20 == 'e')
		return prefixes[c|0x20], 1 + n
	case c == '?':
		return Parameter, 1 + runEnd(text[1:], isDigit)
	case c == '$':
		return scanDollar(text)
	case isDigit(c) || (c == '.' && len(text) > 1 && isDigit(text[1])):
		return Number, numberEnd(text)
	case isLetter(c):
		return Word, wordEnd(text)
	case strings.HasPrefix(text, "::") || strings.HasPrefix(text, ":="):
		return Symbol, 2
	case isOperator(c):
		return Symbol, operatorEnd(text)
	}
	return Symbol, 1
}

// prefixes maps the letter before a quote to the kind of literal.
var prefixes = map[byte]Kind{'e': Text, 'n': Text, 'x': Hex, 'b': Bits}

func wordEnd(text string) int {
	for i := range len(text) {
		if !isWordByte(text[i]) || spaceLength(text[i:]) > 0 {
			return i
		}
	}
	return len(text)
}

// maxOperator is the maximum operator length in bytes. PostgreSQL accepts no longer operators.
const maxOperator = 64

// operatorEnd returns the length of an operator, which ends before a comment. The lookahead is bounded to avoid
// quadratic time on long runs of operator characters.
func operatorEnd(text string) int {
	n := runEnd(text[:min(len(text), maxOperator)], isOperator)
	for _, comment := range []string{"--", "/*"} {
		if i := strings.Index(text[:n], comment); i > 0 {
			n = i
		}
	}
	for n > 1 && (text[n-1] == '-' || text[n-1] == '+') && !strings.ContainsAny(text[:n], "~!@%^&|") {
		n-- // the sign of a number, as in id=-1
	}
	return n
}

// quotedEnd returns the length of a quoted string or identifier, and whether it has its closing quote.
func quotedEnd(text string, escapes bool) (n int, closed bool) {
	quote := text[0]
	for i := 1; i < len(text); i++ {
		switch {
		case escapes && text[i] == '\\':
			i++
		case text[i] != quote:
		case i+1 < len(text) && text[i+1] == quote:
			i++
		default:
			return i + 1, true
		}
	}
	return len(text), false
}

// scanDollar scans a parameter ($1) or a dollar-quoted string ($$text$$, $tag$text$tag$).
func scanDollar(text string) (Kind, int) {
	if digits := runEnd(text[1:], isDigit); digits > 0 {
		return Parameter, 1 + digits
	}

	tag := dollarTag(text)
	if tag == "" {
		return Symbol, 1
	}
	end := strings.Index(text[len(tag):], tag)
	if end < 0 {
		return Text, len(text)
	}
	return Text, end + 2*len(tag)
}

// dollarTag returns the delimiter, such as $tag$, at the start of text, or "".
func dollarTag(text string) string {
	n := 1 + runEnd(text[1:], func(c byte) bool { return isLetter(c) || isDigit(c) })
	if n == len(text) || text[n] != '$' {
		return ""
	}
	return text[:n+1]
}

// numberEnd returns the length of a number such as 1_000.5e-3. A letter after it starts the next token: 1st is 1 AS st.
func numberEnd(text string) int {
	for i := 1; i < len(text); i++ {
		c := text[i]
		next := text[i+1:]
		switch {
		case isDigit(c) || c == '.':
		case c == '_' && next != "" && isDigit(next[0]):
		case c|0x20 == 'e' && startsExponent(next):
		case (c == '+' || c == '-') && text[i-1]|0x20 == 'e':
		default:
			return i
		}
	}
	return len(text)
}

// startsExponent reports whether text starts with a digit after an optional sign.
func startsExponent(text string) bool {
	if text != "" && (text[0] == '+' || text[0] == '-') {
		text = text[1:]
	}
	return text != "" && isDigit(text[0])
}

func runEnd(text string, in func(byte) bool) int {
	for i := range len(text) {
		if !in(text[i]) {
			return i
		}
	}
	return len(text)
}

func isDigit(c byte) bool    { return '0' <= c && c <= '9' }
func isLetter(c byte) bool   { return ('a' <= c|0x20 && c|0x20 <= 'z') || c == '_' || c >= utf8.RuneSelf }
func isWordByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '$' }

// isOperator reports whether c may be part of a longer operator, such as <= or !~*.
func isOperator(c byte) bool { return strings.IndexByte("+-*/<>=~!@%^&|", c) >= 0 }
