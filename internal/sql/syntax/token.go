package syntax

import (
	"strconv"

	"github.com/tarnlake/tarn/api/ident"
)

// Kind is the kind of a token.
type Kind uint8

// Kinds of tokens. Spaces and comments are not tokens.
const (
	Word   Kind = iota // a keyword or a name
	Quoted             // a name in double quotes or backticks
	Text               // 'text', E'text' or $$text$$
	Hex                // X'00ff'
	Bits               // B'0101'
	Number
	Parameter // $1; the token's Text has this form for ? too
	Symbol    // an operator, a bracket, a comma, a dot
)

// Token is a lexical token of a statement.
type Token struct {
	Kind Kind
	Text string // as written
	from int    // byte offset in the text given to Split
	to   int
}

// Start returns the byte offset of t in the text given to Split.
func (t Token) Start() int { return t.from }

// End returns the byte offset just past t in the text given to Split.
func (t Token) End() int { return t.to }

// Is reports whether t is the given keyword or unquoted name, ignoring case.
func (t Token) Is(word string) bool { return t.Kind == Word && ident.Equal(t.Text, word) }

// IsSymbol reports whether t is the given operator or punctuation mark.
func (t Token) IsSymbol(text string) bool { return t.Kind == Symbol && t.Text == text }

// Name returns t as an identifier by PostgreSQL's rules: unquoted if it is quoted, otherwise in lower case. It is ""
// for other tokens.
func (t Token) Name() string {
	switch t.Kind {
	case Word:
		return ident.Fold(t.Text)
	case Quoted:
		return unquoted(t.Text)
	}
	return ""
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
