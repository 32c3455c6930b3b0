package sql

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parser is a recursive-descent SQL parser, with one method per grammar rule. The first error moves it to the end of
// the input, so that all rules return and only the entry points check err.
type parser struct {
	text       string
	values     wire.Parameters
	zone       string // the session's time zone
	in         []token
	outline    syntax.Statement // the same tokens, as written
	pos        int
	err        error
	fragment   bool   // a list without SELECT before it
	inWhere    bool   // a WHERE clause is being parsed
	inDistance bool   // lists of numbers are accepted; see vector.go
	inParts    bool   // the parser belongs to Parts
	subqueries bool   // scalar subqueries are accepted; see Subquery
	rule       string // "policy" or "mask" while its expression is parsed
	depth      int    // current recursion depth
	repeated   int    // terms duplicated so far; see repeat

	generic       bool // parameters are placeholders; see parseGeneric
	readParameter bool // a parameter has been consumed

	written  []Name          // the names of catalog objects so far
	resolved map[Name]string // see Statement.Resolve

	aliased    []string                // the target and source tables of a DML statement
	qualifiers []qualifier             // table qualifiers seen on columns
	paths      map[*expr.Expr][]string // the qualified names of columns that have a qualifier
	spellings  map[*expr.Expr]spelling
}

// qualifier is the table name in a qualified column reference, such as orders.id.
type qualifier struct {
	schema, table string
	column        *expr.Expr // nil in orders.*
}

func newParser(text string) (*parser, error) {
	text, tokens, err := scan(text)
	if err != nil {
		return nil, err
	}
	if len(tokens) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "the SQL text is empty")
	}

	return parserOf(text, tokens), nil
}

func parserOf(text string, tokens []syntax.Token) *parser {
	scanned := parser{text: text, in: make([]token, len(tokens)), outline: syntax.Join(text, tokens)}
	for i, t := range tokens {
		scanned.in[i] = decode(t)
	}
	return scanned.restarted()
}

// restarted returns a new parser at the first token. It shares the tokens, which no rule changes.
func (p *parser) restarted() *parser {
	return &parser{
		text:      p.text,
		in:        p.in,
		outline:   p.outline,
		paths:     map[*expr.Expr][]string{},
		spellings: map[*expr.Expr]spelling{},
	}
}

// at returns the n-th token from the current one. After the end it returns an empty token.
func (p *parser) at(n int) token {
	if p.pos+n < len(p.in) {
		return p.in[p.pos+n]
	}
	return token{kind: punct, start: len(p.text), end: len(p.text)}
}

// ended reports whether all tokens are read.
func (p *parser) ended() bool { return p.pos >= len(p.in) }

// sees reports whether the next tokens are the given keywords or operators, without consuming them.
func (p *parser) sees(texts ...string) bool {
	for i, text := range texts {
		if !p.at(i).is(text) {
			return false
		}
	}
	return true
}

// seesWord reports whether the next token is a keyword in set.
func (p *parser) seesWord(set map[string]bool) bool {
	t := p.at(0)
	return t.kind == word && set[upper(t.text)]
}

// next consumes and returns the current token.
func (p *parser) next() token {
	t := p.at(0)
	p.pos = min(p.pos+1, len(p.in))
	return t
}

// accept consumes the given keywords or operators if they are the next tokens, and reports whether they were.
func (p *parser) accept(texts ...string) bool {
	if !p.sees(texts...) {
		return false
	}
	p.pos += len(texts)
	return true
}

// expect consumes the given keyword or operator, or records a syntax error.
func (p *parser) expect(text string) {
	if !p.accept(text) {
		p.syntaxError()
	}
}

// fail records the first error, and moves to the end of the text.
func (p *parser) fail(err error) {
	if p.err == nil {
		p.err = err
	}
	p.pos = len(p.in)
}

// finish rejects any remaining token other than a semicolon.
func (p *parser) finish() {
	for p.accept(";") {
	}
	if !p.ended() {
		p.syntaxError()
	}
}
