// Package syntax splits SQL into statements and tokens by the rules of DuckDB and PostgreSQL. That is enough to route a
// statement and to rewrite parts of it. It accepts any text.
//
//	for _, s := range syntax.Split("BEGIN; SELECT * FROM orders WHERE id = $1") {
//		s.Tokens[0].Is("select")
//		s.Tokens[len(s.Tokens)-1].Text = "5"
//		s.String() // SELECT * FROM orders WHERE id = 5
//	}
package syntax

import (
	"strconv"
	"strings"
)

// Kind is the kind of a token.
type Kind uint8

// Kinds of tokens. Spaces and comments are not tokens.
const (
	Word   Kind = iota // a keyword or a name
	Quoted             // a name in double quotes
	Text               // 'text', E'text' or $$text$$
	Number
	Parameter // $1
	Symbol    // an operator, a bracket, a comma, a dot
)

// Token is a lexical token of a statement.
type Token struct {
	Kind Kind
	Text string // as written; it may be changed
	from int    // byte offset in the text given to Split
	to   int
}

// Start returns the byte offset of t in the text given to Split.
func (t Token) Start() int { return t.from }

// End returns the byte offset just past t in the text given to Split.
func (t Token) End() int { return t.to }

// Is reports whether t is the given keyword or unquoted name, ignoring case.
func (t Token) Is(word string) bool { return t.Kind == Word && strings.EqualFold(t.Text, word) }

// IsSymbol reports whether t is the given operator or punctuation mark.
func (t Token) IsSymbol(text string) bool { return t.Kind == Symbol && t.Text == text }

// Name returns t as an identifier by PostgreSQL's rules: unquoted if it is quoted, otherwise in lower case. It is "" for other
// tokens.
func (t Token) Name() string {
	switch t.Kind {
	case Word:
		return strings.ToLower(t.Text)
	case Quoted:
		return unquoted(t.Text)
	}
	return ""
}

// Value returns the content of a string literal, or the unchanged text of any other token.
func (t Token) Value() string {
	if t.Kind != Text || t.Text[0] != '\'' {
		return t.Text
	}
	return unquoted(t.Text)
}

// unquoted returns the content of a quoted string, which may be unterminated.
func unquoted(text string) string {
	quote := text[:1]
	return strings.ReplaceAll(strings.TrimSuffix(text[1:], quote), quote+quote, quote)
}

// Index returns n for the parameter token $n, and 0 for other tokens.
func (t Token) Index() int {
	if t.Kind != Parameter {
		return 0
	}
	n, err := strconv.Atoi(t.Text[1:])
	if err != nil {
		return 0
	}
	return n
}

// scan returns the kind and length of the SQL token at the start of text, which must not start with a space or a comment.
func scan(text string) (Kind, int) {
	c := text[0]
	switch {
	case c == '\'':
		return Text, quotedEnd(text, false)
	case c == '"':
		return Quoted, quotedEnd(text, false)
	case (c == 'e' || c == 'E') && strings.HasPrefix(text[1:], "'"):
		return Text, 1 + quotedEnd(text[1:], true)
	case c == '$':
		return scanDollar(text)
	case isDigit(c) || c == '.' && len(text) > 1 && isDigit(text[1]):
		return Number, numberEnd(text)
	case isLetter(c):
		return Word, runEnd(text, func(c byte) bool { return isLetter(c) || isDigit(c) || c == '$' })
	case strings.IndexByte(operatorBytes, c) >= 0:
		return Symbol, operatorEnd(text)
	}
	return Symbol, 1
}

// operatorBytes are the characters that may form longer operators, such as ::, <= and !~*.
const operatorBytes = "+-*/<>=~!@#%^&|`?:"

// maxOperator is the maximum operator length in bytes. DuckDB and PostgreSQL accept no longer operators.
const maxOperator = 64

// operatorEnd returns the length of an operator, which ends before a comment. The lookahead is bounded to avoid quadratic time
// on long runs of operator characters.
func operatorEnd(text string) int {
	n := runEnd(text[:min(len(text), maxOperator)], func(c byte) bool { return strings.IndexByte(operatorBytes, c) >= 0 })
	for _, comment := range []string{"--", "/*"} {
		if i := strings.Index(text[:n], comment); i > 0 {
			n = i
		}
	}
	for n > 1 && (text[n-1] == '-' || text[n-1] == '+') && !strings.ContainsAny(text[:n], "~!@#%^&|`?") {
		n-- // the sign of a number, as in id=-1
	}
	return n
}

// quotedEnd returns the length of a quoted string. An unterminated string extends to the end of text.
func quotedEnd(text string, escapes bool) int {
	quote := text[0]
	for i := 1; i < len(text); i++ {
		switch {
		case escapes && text[i] == '\\':
			i++
		case text[i] != quote:
		case i+1 < len(text) && text[i+1] == quote:
			i++
		default:
			return i + 1
		}
	}
	return len(text)
}

// scanDollar scans a parameter ($1) or a dollar-quoted string ($$text$$, $tag$text$tag$).
func scanDollar(text string) (Kind, int) {
	digits := runEnd(text[1:], isDigit)
	if digits > 0 {
		return Parameter, 1 + digits
	}

	tag := 1 + runEnd(text[1:], func(c byte) bool { return isLetter(c) || isDigit(c) })
	if tag == len(text) || text[tag] != '$' {
		return Symbol, 1
	}

	tag++
	end := strings.Index(text[tag:], text[:tag])
	if end < 0 {
		return Text, len(text)
	}
	return Text, tag + end + tag
}

func numberEnd(text string) int {
	n := runEnd(text, func(c byte) bool { return isDigit(c) || isLetter(c) || c == '.' })
	if n < len(text) && n > 1 && (text[n-1] == 'e' || text[n-1] == 'E') && (text[n] == '-' || text[n] == '+') {
		n += 1 + runEnd(text[n+1:], isDigit)
	}
	return n
}

func runEnd(text string, in func(byte) bool) int {
	for i := range len(text) {
		if !in(text[i]) {
			return i
		}
	}
	return len(text)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isLetter(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '_' || c >= 0x80
}
