package sql

import (
	"strings"

	"github.com/tarnlake/tarn/expr"
)

// primary reads an operand without operators: a literal, column, call or parenthesized expression.
func (p *parser) primary() node {
	if lit := p.literal(); lit != nil {
		return node{e: &expr.Expr{Op: expr.Literal, Lit: lit}}
	}
	t := p.at(0)
	switch {
	case t.kind == parameter:
		return p.parameter()
	case t.is("("):
		return p.bracketed()
	case t.is("CASE"):
		return p.choice()
	case t.is("EXISTS") && p.at(1).is("("):
		p.fail(refuse("a subquery"))
		return p.nothing()
	case t.is("INTERVAL") && (p.at(1).kind == str || p.at(1).kind == number):
		p.fail(refuse("INTERVAL"))
		return p.nothing()
	case t.kind == word && clocks[upper(t.text)]:
		p.fail(unknownFunction(strings.ToLower(t.text)))
		return p.nothing()
	case t.isName() && p.at(1).is("(") && !isReserved(t):
		return p.call()
	case t.isName() && !isReserved(t):
		return p.column()
	}
	p.syntaxError()
	return p.nothing()
}

// clocks are the SQL functions that are called without parentheses, such as CURRENT_DATE.
var clocks = wordSet("CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER CURRENT_ROLE LOCALTIME LOCALTIMESTAMP UTC_DATE UTC_TIME UTC_TIMESTAMP")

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

func (p *parser) bracketed() node {
	p.next()
	if p.sees("SELECT") || p.sees("WITH") {
		p.fail(refuse("a subquery"))
	}
	n := p.expr()
	if p.sees(",") {
		p.fail(refuse("a row of several values in brackets"))
	}
	p.expect(")")
	n.brackets = true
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
		q := qualifier{table: parts[len(parts)-2]}
		if len(parts) > 2 {
			q.schema = parts[0]
		}
		p.qualifiers = append(p.qualifiers, q)
		p.ofTable[e] = true
	}
	if p.sees("(") {
		p.fail(refuse("the function " + strings.Join(parts, ".")))
	}
	return node{e: e}
}

// choice parses a CASE expression into nested if() calls, the only conditional that Tarn's scan engine supports.
func (p *parser) choice() node {
	p.next()
	var of *node
	if !p.sees("WHEN") {
		n := p.expr()
		of = &n
	}
	var whens [][2]node
	for p.accept("WHEN") {
		condition := p.expr()
		if of != nil { // CASE x WHEN 1 THEN …
			condition = p.build(expr.Eq, *of, condition)
		}
		p.expect("THEN")
		whens = append(whens, [2]node{condition, p.expr()})
	}
	if whens == nil {
		p.syntaxError()
	}
	e := p.nothing()
	if p.accept("ELSE") {
		e = p.expr()
	}
	p.expect("END")
	for i := len(whens) - 1; i >= 0; i-- {
		if isNull(whens[i][1].e) && isNull(e.e) { // NULL is untyped and needs no condition
			continue
		}
		e = p.wrap(&expr.Expr{Op: expr.Call, Name: "if"}, whens[i][0], whens[i][1], e)
	}
	e.brackets = true
	return e
}

func isNull(e *expr.Expr) bool { return e.Op == expr.Literal && e.Lit.Kind == expr.Null }
