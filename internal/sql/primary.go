package sql

import (
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
)

// primary reads an operand without operators: a literal, column, call or parenthesized expression.
func (p *parser) primary() node {
	t := p.at(0)
	if lit := p.literal(); lit != nil {
		return p.spellLiteral(t, lit)
	}

	switch {
	case t.kind == parameter:
		return p.parameter()
	case t.is("("):
		return p.bracketed()
	case p.inDistance && (t.is("[") || (t.is("ARRAY") && p.at(1).is("["))):
		return p.vectorLiteral()
	case t.is("CASE"):
		return p.choice()
	case t.is("EXISTS") && p.at(1).is("("):
		p.fail(Lacks("a subquery"))
		return p.nothing()
	case t.is("INTERVAL") && (p.at(1).kind == str || p.at(1).kind == number):
		return p.interval()
	case t.kind == word && !isReserved(t) && p.at(1).kind == str,
		t.is("TIMESTAMP") && p.at(2).is("TIME") && p.at(3).is("ZONE"):
		return p.typedLiteral()
	case p.seesRuleFunction():
		return p.ruleFunction()
	case t.kind == word && clocks[upper(t.text)]:
		return p.clock()
	case t.isName() && p.at(1).is("(") && !isReserved(t):
		return p.call()
	case t.isName() && !isReserved(t):
		return p.column()
	}
	p.syntaxError()
	return p.nothing()
}

// literal parses a literal value. It returns nil if the next token does not start a literal.
func (p *parser) literal() *expr.Value {
	t := p.at(0)
	lit := &expr.Value{Text: t.text}
	switch {
	case t.kind == number:
		lit.Kind = expr.Number
	case t.kind == str:
		lit.Kind = expr.String
	case t.kind == hex:
		lit.Kind = expr.Bytes
		lit.Text = strings.ToLower(t.text)
	case t.is("NULL"):
		*lit = expr.Value{Kind: expr.Null}
	case t.is("TRUE") || t.is("FALSE"):
		*lit = expr.Value{Kind: expr.Bool, Text: strings.ToLower(t.text)}
	case p.at(1).kind == str && (t.is("DATE") || t.is("TIMESTAMP")):
		*lit = expr.Value{Kind: expr.Kind(strings.ToLower(t.text)), Text: p.at(1).text}
		p.next()
	default:
		return nil
	}
	p.next()
	return lit
}

// spellLiteral returns the node for a literal that starts with token t.
func (p *parser) spellLiteral(t token, lit *expr.Value) node {
	n := node{e: &expr.Expr{Op: expr.Literal, Lit: lit}}
	switch lit.Kind {
	case expr.Date:
		return p.spell(n, "CAST("+expr.Str(lit.Text).String(), " AS "+t.text+")")
	case expr.Timestamp:
		return p.spell(n, "CAST("+expr.Str(lit.Text).String(), " AS TIMESTAMP)")
	case expr.Bytes:
		return p.spell(n, "X'"+t.text, "'")
	}
	return n
}

// typedLiteral reads a type and a string, such as TIMESTAMPTZ '2024-05-06 07:08:09+02', as a cast.
func (p *parser) typedLiteral() node {
	name, spelled := p.castType()
	if p.at(0).kind != str {
		p.syntaxError()
	}
	return p.castAs(node{e: expr.Str(p.next().text)}, name, spelled)
}

func (p *parser) bracketed() node {
	if open := p.pos; (p.subqueries || (p.inDistance && p.inParts)) && p.at(1).is("SELECT") {
		p.skip()
		return node{e: &expr.Expr{Op: Subquery, Name: strconv.Itoa(open)}}
	}
	p.next()
	if p.sees("SELECT") || p.sees("WITH") {
		p.fail(Lacks("a subquery"))
	}
	n := p.expr()
	if p.sees(",") {
		p.fail(Lacks("a row of several values in brackets"))
	}
	p.expect(")")
	n.height++
	return n
}

// column reads name, table.name or schema.table.name.
func (p *parser) column() node {
	parts := []string{p.next().text}
	for p.at(0).is(".") && p.at(1).isName() && len(parts) < 3 {
		p.next()
		parts = append(parts, p.next().text)
	}
	e := expr.Col(parts[len(parts)-1])
	if len(parts) > 1 {
		q := qualifier{table: parts[len(parts)-2], column: e}
		if len(parts) > 2 {
			q.schema = parts[0]
		}
		p.qualifiers = append(p.qualifiers, q)
		p.paths[e] = parts
		p.spellings[e] = func([]string) string { return qualifiedIdentifier(parts) }
	}
	if p.sees("(") {
		p.fail(Lacks("the function " + strings.Join(parts, ".")))
	}
	return node{e: e}
}

// choice reads a CASE expression.
func (p *parser) choice() node {
	p.next()
	var of *node
	if !p.sees("WHEN") {
		n := p.expr()
		of = &n
	}

	var args []node
	for p.accept("WHEN") {
		condition := p.expr()
		if of != nil { // CASE x WHEN 1 THEN …
			condition = p.build(expr.Eq, node{p.repeat(of.e), of.height}, condition)
		}
		p.expect("THEN")
		args = append(args, condition, p.expr())
	}
	if args == nil {
		p.syntaxError()
	}

	otherwise := p.nothing()
	if p.accept("ELSE") {
		otherwise = p.expr()
	}
	p.expect("END")
	return p.build(expr.Case, append(args, otherwise)...)
}
