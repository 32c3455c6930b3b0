package sql

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// call reads a function or an aggregate with its arguments.
func (p *parser) call() node {
	name := strings.ToLower(p.next().text)
	open := p.next()
	var n node
	switch {
	case name == "cast":
		n = p.castCall()
	case name == "try_cast" || name == "convert":
		p.fail(Lacks(upper(name)).WithHint("CAST(x AS type)"))
		n = p.nothing()
	case name == "extract":
		n = p.extract()
	case slices.Contains(aggregateNames, name):
		n = p.aggregate(name)
	default:
		n = p.function(name, p.arguments(open))
	}
	if p.err == nil && p.sees("OVER") {
		p.fail(Lacks("the window function " + name + "() OVER (…)"))
	}
	return n
}

// arguments reads expressions up to the closing bracket.
func (p *parser) arguments(open token) []node {
	if p.accept(")") {
		return nil
	}
	list := p.list()
	p.expect(")")
	return list
}

// sameFunction maps alternative function names to those in expr.Functions.
var sameFunction = map[string]string{
	"dayofmonth": "day", "char_length": "length", "character_length": "length", "lcase": "lower", "ucase": "upper", "ifnull": "coalesce",
	"substring": "substr", "ceiling": "ceil", "weekofyear": "week", "datetrunc": "date_trunc",
}

func (p *parser) function(name string, args []node) node {
	if p.err != nil {
		return p.nothing()
	}

	written := name
	name = cmp.Or(sameFunction[name], name)
	arity, ok := expr.Functions[name]
	switch {
	case !ok && p.sees("OVER"):
		return p.nothing() // call reports the error
	case !ok:
		p.fail(unknownFunction(name))
		return p.nothing()
	case written == "ifnull" && len(args) != 2, !arity.Allows(len(args)):
		p.fail(fault.Errorf(fault.InvalidArgument, "%s() cannot take %s", written, fault.Count(len(args), "argument")))
	}

	n := p.wrap(&expr.Expr{Op: expr.Call, Name: name}, args...)
	switch name {
	case "coalesce":
		return p.spell(n, "COALESCE(", ")")
	case "date":
		return p.spell(n, "CAST(", " AS DATE)")
	}
	return p.spell(n, identifier(written)+"(", ")")
}

func unknownFunction(name string) error {
	known := append(functionNames(), aggregateNames...)
	e := Lacks("the function " + name + "()")
	if near := fault.Closest(name, known); near != "" {
		return e.WithHint("did you mean %s()?", near)
	}
	return e.WithHint("the built-in engine has %s", strings.Join(known, ", "))
}

func functionNames() []string { return slices.Sorted(maps.Keys(expr.Functions)) }

var aggregateNames = []string{"count", "sum", "min", "max", "avg"}

func (p *parser) aggregate(name string) node {
	if name == "count" && p.accept("*", ")") {
		star := p.spell(node{e: expr.New(expr.Star)}, "", "")
		return p.filtered(p.spell(p.build(expr.Count, star), "count_star(", ")"))
	}
	distinct := p.accept("DISTINCT")
	if !distinct {
		p.accept("ALL")
	}
	args := p.list()
	p.expect(")")
	if len(args) != 1 {
		p.fail(Lacks(fmt.Sprintf("%s() of %d arguments", name, len(args))))
	}

	n := p.wrap(&expr.Expr{Op: expr.Op(name), Distinct: distinct}, args...)
	if distinct {
		return p.filtered(p.spell(n, name+"(DISTINCT ", ")"))
	}
	return p.filtered(p.spell(n, name+"(", ")"))
}

// filtered reads the optional FILTER clause of an aggregate. Aggregates ignore nulls, so
//
//	sum(x) FILTER (WHERE c)    is    sum(CASE WHEN c THEN x END)
func (p *parser) filtered(aggregate node) node {
	if p.err != nil || !p.accept("FILTER", "(") {
		return aggregate
	}
	p.accept("WHERE")
	condition := p.expr()
	p.expect(")")

	value := node{aggregate.e.Args[0], aggregate.height}
	if value.e.Op == expr.Star {
		value = p.spell(node{e: expr.Num("1")}, "", "")
	}
	choice := p.build(expr.Case, condition, value, p.nothing())
	p.spellings[choice.e] = func(operands []string) string {
		return p.spellings[aggregate.e](operands[1:2]) + " FILTER (WHERE " + operands[0] + ")"
	}
	return p.spell(p.wrap(&expr.Expr{Op: aggregate.e.Op, Distinct: aggregate.e.Distinct}, choice), "", "")
}

// extract reads EXTRACT(YEAR FROM x) as year(x).
func (p *parser) extract() node {
	part := p.next()
	if !p.accept("FROM") {
		p.syntaxError()
		return p.nothing()
	}
	function := extracts[strings.ToLower(part.text)]
	if part.kind != word || function == "" {
		p.fail(Lacks("EXTRACT of "+upper(part.text)).WithHint("the built-in engine has %s", strings.Join(slices.Sorted(maps.Keys(extracts)), ", ")))
	}
	arg := p.expr()
	p.expect(")")

	spelled := part.text
	if duckDBKeywords[upper(spelled)] {
		spelled = upper(spelled)
	}
	return p.spell(p.wrap(&expr.Expr{Op: expr.Call, Name: function}, arg), "date_part('"+spelled+"', ", ")")
}

// extracts maps the date parts that EXTRACT supports to functions.
var extracts = map[string]string{
	"year": "year", "quarter": "quarter", "month": "month", "week": "week", "day": "day", "doy": "dayofyear", "dow": "dayofweek", "isodow": "isodow",
	"hour": "hour", "minute": "minute", "second": "second",
}

// castCall parses the arguments of CAST(x AS type), after the opening parenthesis.
func (p *parser) castCall() node {
	n := p.expr()
	p.expect("AS")
	n = p.castTo(n)
	p.expect(")")
	return n
}
