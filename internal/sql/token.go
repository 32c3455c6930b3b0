package sql

import (
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// token is a syntax.Token with its decoded value.
type token struct {
	kind       syntax.Kind
	text       string // a name or string without its quotes, else as written
	start, end int    // bytes of the query text
}

const (
	word      = syntax.Word
	quoted    = syntax.Quoted
	str       = syntax.Text
	hex       = syntax.Hex
	number    = syntax.Number
	parameter = syntax.Parameter
	punct     = syntax.Symbol
)

// is reports whether t is that keyword or operator.
func (t token) is(text string) bool {
	return (t.kind == punct && t.text == text) || (t.kind == word && ident.Equal(t.text, text))
}

// isName reports whether t can be an identifier.
func (t token) isName() bool { return t.kind == word || t.kind == quoted }

// decode returns a token with its value. A literal that only DuckDB can read, or reject, becomes a symbol that no rule
// accepts.
func decode(t syntax.Token) token {
	d := token{kind: t.Kind, text: t.Value(), start: t.Start(), end: t.End()}
	if (t.Kind == str && hasBadEscape(d.text, t.Text)) || (t.Kind == number && !isPlainNumber(t.Text)) {
		d.kind = punct
		d.text = t.Text
	}
	return d
}

// isPlainNumber reports whether a number token has the form digits[.digits][e[sign]digits].
func isPlainNumber(text string) bool {
	mantissa, exponent, scientific := strings.Cut(strings.ToLower(text), "e")
	exponent = strings.TrimLeft(exponent, "+-")
	return isDigits(strings.Replace(mantissa, ".", "", 1)) && (!scientific || isDigits(exponent))
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// hasBadEscape reports whether the escapes of a string literal give it a NUL byte or make it invalid UTF-8.
func hasBadEscape(value, written string) bool {
	return !utf8.ValidString(value) || strings.Count(value, "\x00") != strings.Count(written, "\x00")
}

// firstToken returns the first token of text, or the zero token.
func firstToken(text string) syntax.Token {
	for t := range syntax.Scan(text) {
		return t
	}
	return syntax.Token{}
}

// maxDepth bounds how deep brackets nest.
const maxDepth = 200

// maxTokens limits a query's token count, because tokens take many times the memory of their text. It admits the most
// parameters, each with a cast.
const maxTokens = 8 * expr.MaxNodes

// scan tokenizes text without its leading semicolons, and rejects lexical errors. In the returned text each ? is
// numbered, so that its fragments can be reordered.
func scan(text string) (_ string, tokens []syntax.Token, err error) {
	if err := checkText(text); err != nil {
		return "", nil, err
	}

	numbered := true
	for t := range syntax.Scan(text) {
		if err := checkToken(text, t); err != nil {
			return "", nil, err
		}
		if len(tokens) > 0 || !t.IsSymbol(";") {
			tokens = append(tokens, t)
		}
		numbered = numbered && text[t.Start()] != '?'
	}

	if err := checkBrackets(text, tokens); err != nil || numbered {
		return text, tokens, err
	}
	return scan(syntax.Join(text, tokens).String())
}

// CheckSize rejects a statement with too many bytes or tokens. It allocates nothing.
func CheckSize(text string) error {
	if len(text) > MaxBytes {
		return fault.Errorf(fault.LimitExceeded, "the query is %d bytes long; the limit is %d", len(text), MaxBytes).
			WithHint("split the query, or load its values into a table")
	}
	if len(text) <= maxTokens {
		return nil
	}
	if tokens, _ := syntax.Measure(text); tokens > maxTokens {
		return fault.Errorf(fault.LimitExceeded, "the query has more than %d tokens", maxTokens).
			WithHint("split the query, or load its values into a table")
	}
	return nil
}

func checkText(text string) error {
	if err := CheckSize(text); err != nil {
		return err
	}
	if !utf8.ValidString(text) {
		return fault.Errorf(fault.InvalidArgument, "the query is not valid UTF-8")
	}
	if _, err := syntax.WithoutComments(text); err != nil {
		return fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return nil
}

func checkToken(text string, t syntax.Token) error {
	switch {
	case t.IsUnterminated():
		return errorAt(text, t.Start(), t.End(), "unterminated quoted string or identifier")
	case t.Kind == hex && (len(t.Value())%2 != 0 || strings.Trim(t.Value(), "0123456789abcdefABCDEF") != ""):
		return errorAt(text, t.Start(), t.End(), "X'…' requires an even number of hexadecimal digits")
	case t.Kind == quoted && t.Value() == "":
		return errorAt(text, t.Start(), t.End(), "empty identifier").WithHint("use single quotes for strings: ''")
	case t.Kind != str && strings.ContainsRune(t.Text, 0):
		return errorAt(text, t.Start(), t.End(), "NUL byte outside a string literal")
	case (t.Kind == parameter && t.Index() == 0) || t.IsSymbol("$"):
		return errorAt(text, t.Start(), t.End(), "invalid parameter").WithHint("parameters are ?, or $1, $2 and so on")
	}
	return nil
}

// checkBrackets rejects unbalanced brackets, so that every fragment of a statement is self-contained.
func checkBrackets(text string, tokens []syntax.Token) error {
	closing := map[string]string{"(": ")", "[": "]", "{": "}"}
	var open []syntax.Token
	for _, t := range tokens {
		switch last := len(open) - 1; {
		case t.Nesting() > 0 && len(open) == maxDepth:
			return fault.Errorf(fault.LimitExceeded, "brackets are nested more than %d levels deep", maxDepth)
		case t.Nesting() > 0:
			open = append(open, t)
		case t.Nesting() < 0 && (last < 0 || closing[open[last].Text] != t.Text):
			return errorAt(text, t.Start(), t.End(), "unmatched %q", t.Text)
		case t.Nesting() < 0:
			open = open[:last]
		}
	}
	if last := len(open) - 1; last >= 0 {
		return errorAt(text, open[last].Start(), open[last].End(), "%q is never closed", open[last].Text)
	}
	return nil
}
