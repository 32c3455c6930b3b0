package sql

import (
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parser reads one statement. Package syntax parses queries, expressions and DML. The keywords of all other statements
// are read here, by recursive descent with one method per grammar rule. The first error moves the parser to the end of
// the input, so that all rules return and only the entry points check err.
type parser struct {
	text     string
	values   wire.Parameters
	zone     string // the session's time zone
	in       []token
	input    syntax.Statement // the same tokens, as written
	pos      int
	err      error
	fragment bool // a list without SELECT before it

	// tree returns the syntax tree of the statement. All executions of a prepared statement share it.
	tree func() (syntax.Stmt, error)

	generic       bool // parameters are placeholders; see parseGeneric
	readParameter bool // the result may depend on the value of a parameter

	written  []Name          // the names of catalog objects so far
	resolved map[Name]string // see Statement.Resolve

	isPostgreSQL bool // the statement comes from the PostgreSQL port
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
	scanned := parser{text: text, in: make([]token, len(tokens)), input: syntax.Join(text, tokens)}
	for i, t := range tokens {
		scanned.in[i] = decode(t)
	}
	scanned.tree = sync.OnceValues(scanned.withoutSemicolons().Parse)
	return &scanned
}

// restarted returns a new parser at the first token. It shares the tokens and the tree, which nothing changes.
func (p *parser) restarted() *parser {
	return &parser{text: p.text, in: p.in, input: p.input, tree: p.tree}
}

// withoutSemicolons returns the statement without the semicolons at its end.
func (p *parser) withoutSemicolons() syntax.Statement {
	end := len(p.in)
	for end > p.pos && p.in[end-1].is(";") {
		end--
	}
	return p.input.Until(end)
}

// parseAt consumes a part of the statement with a rule of package syntax, such as Statement.ExprAt. The result is only
// valid if the parser has no error.
func parseAt[T any](p *parser, rule func(int) (T, int, error)) T {
	part, next, err := rule(p.pos)
	if err != nil {
		p.failToParse(err, p.refuseDialect)
		return part
	}
	p.pos = next
	return part
}

// lower calls f with a new lowerer and records its error, unless there is an error already.
func (p *parser) lower(f func(*lowerer)) {
	if p.err != nil {
		return
	}

	l := newLowerer(p.values)
	l.zone = p.zone
	l.generic = p.generic
	f(l)
	p.readParameter = p.readParameter || l.readParameter
	if l.err != nil {
		p.fail(l.err)
	}
}

// at returns the n-th token from the current one. Outside the input it returns an empty token.
func (p *parser) at(n int) token {
	if i := p.pos + n; 0 <= i && i < len(p.in) {
		return p.in[i]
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
