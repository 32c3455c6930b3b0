package pushdown

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
)

// filter adds to r the conjuncts of a block's WHERE that the engine can compute. It returns the pushed and the residual
// conjuncts.
func (p *Planner) filter(r *relation, s *scope, b *block) (pushed, rest []span) {
	s.filtered = r
	defer func() { s.filtered = nil }()
	for _, part := range b.text.conjuncts(b.where) {
		s.scalars = nil
		s.joins = nil
		condition := s.condition(b.text.parts.Condition(part.start, part.end), b.items)
		switch {
		case condition != nil:
			r.where = append(r.where, factored(condition)...)
			r.inputs = append(r.inputs, s.joins...)
			r.blocks = append(r.blocks, s.scalars...)
		case !p.exists(r, s, part) && !p.in(r, s, part):
			rest = append(rest, part)
			continue
		}
		pushed = append(pushed, part)
	}
	return pushed, rest
}

// condition is like resolve, but returns nil if e has an aggregate.
func (s *scope) condition(e *expr.Expr, items []item) *expr.Expr {
	if resolved := s.resolve(e, items); !expr.Contains(resolved, isAggregate) {
		return resolved
	}
	return nil
}

// isPlainValue reports whether a column is a column of an input or a literal, which cannot be invalid.
func isPlainValue(c column) bool {
	v := c.value
	return v != nil && (v.Op == expr.Column || (v.Op == expr.Cast && v.Name == "INTEGER" && v.Args[0].IsInteger()))
}

// factored returns a condition, preceded by the conjuncts that all its alternatives share. These may be join
// conditions.
func factored(e *expr.Expr) (conditions []*expr.Expr) {
	if e.Op != expr.Or || slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return a.Op != expr.And }) {
		return []*expr.Expr{e}
	}

	for _, c := range e.Args[0].Args {
		lacks := func(alternative *expr.Expr) bool { return indexOf(alternative.Args, c) < 0 }
		if !slices.ContainsFunc(e.Args[1:], lacks) {
			conditions = append(conditions, c)
		}
	}
	rest := mapArgs(e, func(alternative *expr.Expr) *expr.Expr {
		own := slices.DeleteFunc(slices.Clone(alternative.Args), func(c *expr.Expr) bool {
			return indexOf(conditions, c) >= 0
		})
		return expr.AllOf(own)
	})
	if rest == nil { // an alternative has no conditions of its own
		return conditions
	}
	return append(conditions, rest)
}

// indexOf returns the index of an expression that equals e, or -1.
func indexOf(list []*expr.Expr, e *expr.Expr) int {
	return slices.IndexFunc(list, func(o *expr.Expr) bool { return equal(o, e) })
}

// exists adds the condition [NOT] EXISTS (SELECT … WHERE …) to r as a join, and reports whether it did.
func (p *Planner) exists(r *relation, s *scope, part span) bool {
	t := s.text
	kind := semiJoin
	if t.Original.Is(part.start, "not") {
		kind = antiJoin
		part.start++
	}
	if !t.Original.Is(part.start, "exists") {
		return false
	}
	b := t.queryIn(span{part.start + 1, part.end})
	if b == nil {
		return false
	}

	side, inner := p.correlate(r, s, b, kind)
	if side == nil {
		return false
	}
	columns := p.outputs(inner, b)
	if columns == nil || !all(columns, isPlainValue) || !all(b.items, func(it item) bool { return it.alias == "" }) {
		return false
	}
	r.inputs = append(r.inputs, side)
	r.blocks = append(append(r.blocks, side.sub.blocks...), b)
	return true
}

// in adds the condition x [NOT] IN (SELECT …) to r as a join, and reports whether it did.
func (p *Planner) in(r *relation, s *scope, part span) bool {
	t := s.text
	operands := t.split(part, "in")
	if len(operands) != 2 || operands[0].start != part.start || operands[1] != (span{operands[0].end + 1, part.end}) ||
		!t.Original.IsSymbol(operands[1].start, "(") {
		return false
	}
	kind := semiJoin
	if t.Original.Is(operands[0].end-1, "not") {
		kind = notIn
		operands[0].end--
	}

	left := t.parts.Expr(operands[0].start, operands[0].end)
	probe := s.condition(left, nil)
	if probe == nil || isConstant(probe) || !slices.Contains(bindsTighter, left.Op) {
		return false
	}
	sub, columns := p.subquery(t.queryIn(operands[1]))
	if len(columns) != 1 || columns[0].value == nil || isConstant(columns[0].value) {
		return false
	}

	side := p.wrap("", sub, nil)
	side.kind = kind
	side.keys = []*expr.Expr{columns[0].value}
	side.probe = []*expr.Expr{probe}
	r.inputs = append(r.inputs, side)
	r.blocks = append(r.blocks, sub.blocks...)
	return true
}

// bindsTighter are the operators whose whole expression is the left operand of a following IN, unlike NOT x or x = y.
var bindsTighter = []expr.Op{
	expr.Column, expr.Call, expr.Cast, expr.Case, expr.Add, expr.Sub, expr.Mul, expr.Div, expr.Mod, expr.Neg,
}

// isScalar reports whether a span has no aggregate, and no volatile or set-returning function. That includes its
// subqueries, whose aggregates may belong to the outer query.
func (p *Planner) isScalar(t *Text, in span) bool {
	for i := in.start; i < in.end; i++ {
		if aggregate, volatile := p.functionAt(t, i); aggregate || volatile {
			return false
		}
	}
	return true
}

// functionAt describes the function that token i calls, if it does; see duck.Conn.Function.
func (p *Planner) functionAt(t *Text, i int) (aggregate, volatile bool) {
	name := t.Original.Tokens[i].Name()
	if name == "" || !t.Original.IsSymbol(i+1, "(") || t.ranksAt(i) {
		return false, false
	}
	aggregate, volatile = p.Database.Function(name)
	return aggregate || t.Original.Is(t.Original.Closing(i+1)+1, "within", "group"), volatile
}
