package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// aggregate lowers a call of an aggregate without its FILTER.
func (l *lowerer) aggregate(op expr.Op, x *syntax.Call) *expr.Expr {
	if takesStar(x) && !x.Distinct {
		return expr.New(expr.Count, expr.New(expr.Star))
	}

	args := l.list(x.Args)
	if len(args) != expr.Aggregates[op] {
		return l.fail(Lacks(functionName(x) + "() of " + fault.Count(len(args), "argument")))
	}
	return &expr.Expr{Op: op, Distinct: x.Distinct, Args: args}
}

// percentile lowers percentile_cont(0.5) WITHIN GROUP (ORDER BY x) to quantile_cont(x, 0.5), and likewise
// percentile_disc.
func (l *lowerer) percentile(x *syntax.Call) *expr.Expr {
	if x.Distinct || len(x.Args) != 1 || len(x.WithinGroup) != 1 {
		return l.fail(refuseForm(functionName(x)))
	}
	key := x.WithinGroup[0]
	if key.Direction == "DESC" || key.Nulls != "" {
		return l.fail(Lacks(functionName(x) + "() in another order than ascending"))
	}
	return expr.New(expr.Op(quantileName(x)), l.expr(key.X), l.expr(x.Args[0]))
}

func quantileName(percentile *syntax.Call) string {
	return strings.Replace(functionName(percentile), "percentile", "quantile", 1)
}

// filtered applies a FILTER clause, which may be nil, to an aggregate. Aggregates ignore nulls, so
//
//	sum(x) FILTER (WHERE c)    is    sum(CASE WHEN c THEN x END)
func (l *lowerer) filtered(aggregate *expr.Expr, filter syntax.Expr) *expr.Expr {
	if l.err != nil || filter == nil {
		return aggregate
	}

	value := aggregate.Args[0]
	if value.Op == expr.Star {
		value = expr.Num("1")
	}
	aggregate.Args[0] = expr.New(expr.Case, l.expr(filter), value, null())
	return aggregate
}

// refuseAggregate rejects aggregates in expressions that are evaluated per row.
func (l *lowerer) refuseAggregate(e *expr.Expr, where string) {
	if err := aggregateError(e, where); err != nil {
		l.fail(err)
	}
}

func aggregateError(e *expr.Expr, where string) error {
	a := findAggregate(e)
	if a == nil {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "the aggregate %s is not allowed %s", a, where).
		WithHint("conditions on aggregates belong in HAVING")
}

// refuseNested refuses an aggregate of an aggregate.
func (l *lowerer) refuseNested(e *expr.Expr) {
	outer := findAggregate(e)
	if outer == nil {
		return
	}
	for _, a := range outer.Args {
		if inner := findAggregate(a); inner != nil {
			l.fail(fault.Errorf(fault.InvalidArgument, "the aggregate %s cannot be nested in the aggregate %s",
				inner, outer))
		}
	}
}

// findAggregate returns the first aggregate in e, or nil.
func findAggregate(e *expr.Expr) (found *expr.Expr) {
	expr.Walk(e, func(e *expr.Expr) bool {
		if found == nil && e.Op.IsAggregate() {
			found = e
		}
		return found == nil
	})
	return found
}
