package sql

import (
	"cmp"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// aggregate reads the arguments of an aggregate, after the opening parenthesis.
func (p *parser) aggregate(name string) node {
	if name == "count" && p.accept("*", ")") {
		star := p.spell(node{e: expr.New(expr.Star)}, "", "")
		return p.spell(p.build(expr.Count, star), "count_star(", ")")
	}
	distinct := p.accept("DISTINCT")
	if !distinct {
		p.accept("ALL")
	}
	args := p.list()
	p.expect(")")

	op := expr.Op(cmp.Or(sameFunction[name], name))
	if len(args) != expr.Aggregates[op] {
		p.fail(Lacks(name + "() of " + fault.Count(len(args), "argument")))
	}

	n := p.wrap(&expr.Expr{Op: op, Distinct: distinct}, args...)
	if distinct {
		return p.spell(n, name+"(DISTINCT ", ")")
	}
	return p.spell(n, name+"(", ")")
}

// percentile reads percentile_cont(0.5) WITHIN GROUP (ORDER BY x) as quantile_cont(x, 0.5), and likewise
// percentile_disc.
func (p *parser) percentile(name string) node {
	fraction := p.expr()
	if !p.accept(")", "WITHIN", "GROUP", "(", "ORDER", "BY") {
		p.syntaxError()
	}
	value := p.expr()
	end := ")"
	if p.accept("ASC") {
		end = " ASC)"
	}
	if !p.accept(")") {
		p.fail(Lacks(name + "() in another order than ascending"))
	}

	name = strings.Replace(name, "percentile", "quantile", 1)
	n := p.build(expr.Op(name), value, fraction)
	p.spellings[n.e] = func(operands []string) string {
		return name + "(" + operands[1] + " ORDER BY " + operands[0] + end
	}
	return n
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
	n := p.wrap(
		&expr.Expr{Op: aggregate.e.Op, Distinct: aggregate.e.Distinct},
		p.build(expr.Case, condition, value, p.nothing()),
	)
	n.e.Args = append(n.e.Args, aggregate.e.Args[1:]...)

	var clause string // set first, because operands are named before their operator
	p.spellings[n.e.Args[0]] = func(operands []string) string {
		clause = " FILTER (WHERE " + operands[0] + ")"
		return operands[1]
	}
	p.spellings[n.e] = func(operands []string) string { return p.spellings[aggregate.e](operands) + clause }
	return n
}
