package sql

import (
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
		p.fail(unsupported(upper(name)).WithHint("CAST(x AS type)"))
		n = p.nothing()
	case name == "extract":
		n = p.extract()
	case slices.Contains(aggregateNames, name):
		n = p.aggregate(name)
	default:
		n = p.function(name, p.arguments(open))
	}
	if p.err == nil && p.sees("OVER") {
		p.fail(refuse("the window function " + name + "() OVER (…)"))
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
}

func (p *parser) function(name string, args []node) node {
	if p.err != nil {
		return p.nothing()
	}
	if same, ok := sameFunction[name]; ok {
		name = same
	}
	want, ok := expr.Functions[name]
	switch {
	case !ok && p.sees("OVER"):
		return p.nothing() // call reports the error
	case !ok:
		p.fail(unknownFunction(name))
		return p.nothing()
	case name == "coalesce" && len(args) > want:
		return p.coalesce(args)
	case len(args) != want:
		p.fail(fault.Errorf(fault.InvalidArgument, "%s() takes %d argument(s); got %d", name, want, len(args)))
	}
	return p.wrap(&expr.Expr{Op: expr.Call, Name: name}, args...)
}

// coalesce rewrites COALESCE with many arguments as nested calls, because Tarn's scan engine supports only two arguments.
func (p *parser) coalesce(args []node) node {
	n := args[len(args)-1]
	for _, a := range slices.Backward(args[:len(args)-1]) {
		n = p.wrap(&expr.Expr{Op: expr.Call, Name: "coalesce"}, a, n)
	}
	return n
}

func unknownFunction(name string) error {
	if name == "now" || clocks[upper(name)] {
		return unsupported("the clock (" + name + ")").WithHint("use a literal: TIMESTAMP '2006-01-02 15:04:05'")
	}
	known := slices.Sorted(maps.Keys(expr.Functions))
	e := unsupported("the function " + name + "()")
	if near := fault.Closest(name, append(known, aggregateNames...)); near != "" {
		return e.WithHint("did you mean %s()?", near)
	}
	return e.WithHint("the functions are %s; the aggregates are %s", strings.Join(known, ", "), strings.Join(aggregateNames, ", "))
}

var aggregateNames = []string{"count", "sum", "min", "max", "avg"}

func (p *parser) aggregate(name string) node {
	if name == "count" && p.accept("*", ")") {
		return p.build(expr.Count, node{e: expr.New(expr.Star)})
	}
	distinct := p.accept("DISTINCT")
	if !distinct {
		p.accept("ALL")
	}
	args := p.list()
	p.expect(")")
	if len(args) != 1 {
		p.fail(unsupported(fmt.Sprintf("%s() of %d arguments", name, len(args))))
	}
	return p.wrap(&expr.Expr{Op: expr.Op(name), Distinct: distinct}, args...)
}

// extract reads EXTRACT(YEAR FROM x) as year(x).
func (p *parser) extract() node {
	part := p.next()
	if !p.accept("FROM") {
		p.syntaxError()
		return p.nothing()
	}
	if part.kind != word || !extracts[upper(part.text)] {
		p.fail(unsupported("EXTRACT of " + upper(part.text)).WithHint("year, month, day and hour can be extracted"))
	}
	arg := p.expr()
	p.expect(")")
	return p.wrap(&expr.Expr{Op: expr.Call, Name: strings.ToLower(part.text)}, arg)
}

// extracts are the date parts that EXTRACT supports.
var extracts = wordSet(`YEAR MONTH DAY HOUR`)

// castCall parses the arguments of CAST(x AS type), after the opening parenthesis.
func (p *parser) castCall() node {
	n := p.expr()
	p.expect("AS")
	n = p.castTo(n)
	p.expect(")")
	return n
}
