package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Range is a part of a statement that Tarn does not parse, because it may use any of DuckDB's syntax. It is a sequence
// of tokens with balanced brackets and without comments or semicolons, so it cannot affect the text around it. The zero
// value is empty.
type Range struct {
	text   string // that the offsets of the tokens refer to
	tokens []token
}

// Expression is a Range with one scalar expression, or the keyword DEFAULT.
type Expression struct{ Range }

// IsEmpty reports whether the range has no tokens, because the statement lacks the clause.
func (r Range) IsEmpty() bool { return len(r.tokens) == 0 }

// String returns the tokens as they were written, with one space for all spaces and comments between them.
func (r Range) String() string {
	var b strings.Builder
	for i, t := range r.tokens {
		if i > 0 {
			b.WriteString(r.gap(r.tokens[i-1], t))
		}
		b.WriteString(r.text[t.start:t.end])
	}
	return b.String()
}

func (r Range) gap(before, after token) string {
	switch {
	case before.end == after.start:
		return ""
	case before.kind == str && after.kind == str && strings.Contains(r.text[before.end:after.start], "\n"):
		return "\n" // joins the strings
	}
	return " "
}

// Mentions reports whether the range has an identifier that may refer to a table, in any schema.
func (r Range) Mentions(table string) bool {
	_, name := wire.SplitName(table)
	return slices.ContainsFunc(r.tokens, func(t token) bool {
		return t.isName() && (strings.EqualFold(t.text, name) || strings.EqualFold(t.text, table))
	})
}

// MayRead reports whether a condition may read a column or table. It is false only for conditions such as true and 1 =
// 1.
func (r Range) MayRead() bool {
	return slices.ContainsFunc(r.tokens, func(t token) bool { return t.kind != number && !t.is("TRUE") && !t.is("=") })
}

// at returns token i, or an empty token.
func (r Range) at(i int) token {
	if i < 0 || i >= len(r.tokens) {
		return token{kind: punct}
	}
	return r.tokens[i]
}

func (r Range) slice(from, to int) Range { return Range{r.text, r.tokens[from:to]} }

// closing returns the index of the bracket that closes the bracket at index i, or i for any other token.
func (r Range) closing(i int) int {
	for depth := 0; i < len(r.tokens); i++ {
		depth += syntax.Token{Kind: r.tokens[i].kind, Text: r.tokens[i].text}.Nesting()
		if depth <= 0 {
			break
		}
	}
	return i
}

// unwrapped returns the range without the parentheses that enclose all of it.
func (r Range) unwrapped() Range {
	for r.at(0).is("(") && r.closing(0) == len(r.tokens)-1 {
		r = r.slice(1, len(r.tokens)-1)
	}
	return r
}

// startsQuery reports whether a query begins at token i.
func (r Range) startsQuery(i int) bool {
	t := r.at(i)
	return t.kind == word && queryStarts[upper(t.text)]
}

var queryStarts = syntax.WordSet("SELECT WITH FROM VALUES TABLE PIVOT UNPIVOT")

// outsideSubqueries yields the indexes of the tokens that are not part of a subquery.
func (r Range) outsideSubqueries(yield func(int) bool) {
	for i := 0; i < len(r.tokens); i++ {
		if r.at(i).is("(") && r.startsQuery(i+1) {
			i = r.closing(i)
		} else if !yield(i) {
			return
		}
	}
}

// rewritten returns the range with some tokens replaced. For the token at index i, replace returns the number of tokens
// to replace, or 0, and their replacement.
func (r Range) rewritten(replace func(i int) (int, snippet)) Range {
	var parts []string
	from := 0
	for i := 0; i < len(r.tokens); i++ {
		if n, by := replace(i); n > 0 {
			parts = append(parts, r.slice(from, i).String(), string(by))
			from = i + n
			i = from - 1
		}
	}
	if parts == nil {
		return r
	}
	return rangeOf(snippet(strings.Join(append(parts, r.slice(from, len(r.tokens)).String()), " ")))
}

// rangeOf scans generated SQL.
func rangeOf(s snippet) Range { return Range{string(s), tokensOf(string(s))} }

// all returns the whole statement as a range, whose indexes are the parser's positions.
func (p *parser) all() Range { return Range{p.text, p.in} }

// since returns the tokens that were consumed since a position.
func (p *parser) since(start int) Range { return p.all().slice(start, p.pos) }

// skip consumes a token, or a bracket and its content.
func (p *parser) skip() { p.pos = min(p.all().closing(p.pos)+1, len(p.in)) }

// rangeUntil consumes a range that is not empty. It ends at a closing bracket, at the end of the statement, or where
// stop reports true. stop is not called inside brackets or CASE … END, or for a keyword that is a name or part of an
// operator.
func (p *parser) rangeUntil(stop func() bool) Range {
	start := p.pos
	cases := 0
scan:
	for ; !p.ended() && !p.sees(";") && !p.sees(")"); p.skip() {
		switch last := p.all().at(p.pos - 1); {
		case p.pos > start && p.at(0).isName() &&
			(last.is(".") || last.is("AS") || (last.is("DISTINCT") && p.sees("FROM"))):
		case p.sees("CASE"):
			cases++
		case p.sees("END") && cases > 0:
			cases--
		case cases == 0 && stop():
			break scan
		}
	}

	r := p.since(start)
	last := r.at(len(r.tokens) - 1)
	if r.IsEmpty() || cases > 0 || (last.kind == punct && infix[last.text]) || last.is("AND") || last.is("OR") {
		p.syntaxError()
	}
	return r
}

// infix has the common operators that cannot end an expression.
var infix = syntax.WordSet("+ - / % = <> != < <= > >= || :: . ,")

// clauseUntil consumes a part of an UPDATE, DELETE or MERGE, up to one of words. Clauses of a query, such as LIMIT or
// UNION, are an error, because the part becomes part of a SELECT.
func (p *parser) clauseUntil(words ...string) Range {
	r := p.rangeUntil(func() bool {
		t := p.at(0)
		isOffset := t.is("OFFSET") && (p.at(1).kind == number || p.at(1).kind == parameter)
		switch {
		case slices.ContainsFunc(words, t.is):
			return true
		case p.seesWord(queryWords) || p.sees("USING", "SAMPLE") || isOffset:
			p.fail(errorAt(p.text, t.start, t.end, "%s is not allowed here", upper(t.text)).
				WithHint("choose rows with a subquery: WHERE id IN (SELECT id FROM … LIMIT 10)"))
		case p.seesWord(strayWords):
			p.syntaxError()
		}
		return p.err != nil
	})
	return r.rewritten(func(i int) (int, snippet) { return p.withoutSchema(r, i) })
}

// Keywords that cannot occur in an expression or FROM list, outside brackets.
var (
	queryWords = syntax.WordSet("GROUP HAVING WINDOW QUALIFY ORDER LIMIT FETCH UNION INTERSECT EXCEPT")
	strayWords = syntax.WordSet("SELECT FROM WHERE WHEN THEN END RETURNING")
)

// withoutSchema shortens shop.orders.id to orders.id if the table is the statement's target or source, because
// generated queries know these only by an alias.
func (p *parser) withoutSchema(r Range, i int) (int, snippet) {
	if !r.at(i+1).is(".") || !r.at(i+3).is(".") || r.at(i-1).is(".") ||
		!containsName(p.aliased, wire.JoinName(r.at(i).text, r.at(i+2).text)) {
		return 0, ""
	}
	return 3, quotedName(r.at(i + 2).text).sql()
}

// expressionUntil consumes an expression that has one value for each row, up to a comma or one of words.
func (p *parser) expressionUntil(words ...string) Expression {
	start := p.pos
	e := Expression{p.clauseUntil(append(slices.Clip(words), ",")...)}
	if r := p.since(start); len(r.tokens) > 1 || r.at(0).is("*") {
		p.checkScalar(r)
		p.checkNoStar(r)
	}
	return e
}

// checkScalar rejects functions that a SELECT would accept, but whose result depends on other rows or has several rows.
func (p *parser) checkScalar(r Range) {
	for i := range r.outsideSubqueries {
		switch t := r.at(i); {
		case t.is("OVER") && r.at(i-1).is(")") && r.at(i+1).is("("):
			p.fail(errorAt(p.text, t.start, t.end, "window functions are not allowed here").
				WithHint("compute them in a subquery"))
		case (t.is("UNNEST") || t.is("UNLIST")) && r.at(i+1).is("("):
			p.fail(errorAt(p.text, t.start, t.end, "UNNEST is not allowed here").WithHint("move it into a subquery"))
		}
	}
}

// checkNoStar rejects expressions that a SELECT would expand to several columns.
func (p *parser) checkNoStar(r Range) {
	for i := range r.outsideSubqueries {
		t := r.at(i)
		if (t.is("COLUMNS") && r.at(i+1).is("(") && !r.at(i-1).is("*")) ||
			(t.is("*") && (i == 0 || r.at(i-1).is("."))) {
			p.fail(errorAt(p.text, t.start, t.end, "%s is not allowed here", upper(t.text)).WithHint("name one column"))
		}
	}
}
