package eval

import (
	"math/big"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// Aggregated binds the values that an aggregate consumes, in the type in which it computes. grouped means that the
// query has GROUP BY keys.
func (b *Binder) Aggregated(e *expr.Expr, grouped bool) (Node, error) {
	switch e.Op {
	case expr.Count, expr.Min, expr.Max:
		return b.Result(e.Args[0])
	case expr.Sum, expr.Avg:
		return b.summand(e, grouped)
	}
	if expr.PostgresAggregates[e.Op] != "" {
		return b.operand(e.Args[0])
	}

	x, err := b.comparableArgument(e, 0)
	if err != nil {
		return nil, err
	}

	t := x.Typ()
	switch e.Op {
	case expr.ArgMin, expr.ArgMax:
		return b.pair(e, x)
	case expr.Median, expr.QuantileCont, expr.QuantileDisc:
		return b.quantileValues(e, x)
	case expr.VarPop, expr.VarSamp, expr.StddevPop, expr.StddevSamp:
		if FamilyOf(t) != Numbers {
			return nil, wrongArgument(e, t, "a number", "DOUBLE")
		}
		return b.Cast(x, double)
	case expr.CountIf, expr.BoolAnd, expr.BoolOr:
		if FamilyOf(t) != Booleans {
			return nil, wrongArgument(e, t, "a condition", "BOOLEAN")
		}
		if e.Op == expr.CountIf {
			return b.Cast(x, integer)
		}
	}
	return x, nil
}

// comparableArgument binds argument i of an aggregate, which DuckDB must order and hash like the engine.
func (b *Binder) comparableArgument(e *expr.Expr, i int) (Node, error) {
	x, err := b.operand(e.Args[i])
	if err != nil {
		return nil, err
	}
	if family := FamilyOf(x.Typ()); family == Opaque || family == Durations || isUntypedNull(x) {
		return nil, unsupported(e, "does not support this type as argument %d", i+1)
	}
	return x, nil
}

// pair binds the second argument of an aggregate. The node returns x, with that argument in Vec.Second.
func (b *Binder) pair(e *expr.Expr, x Node) (Node, error) {
	y, err := b.comparableArgument(e, 1)
	return &callNode{args: []Node{x, y}, t: x.Typ(), apply: func(args []*Vec) *Vec {
		both := *args[0]
		both.Second = args[1]
		return &both
	}}, err
}

// quantileValues converts the argument of a quantile to a type whose values have at most 64 bits.
func (b *Binder) quantileValues(e *expr.Expr, x Node) (Node, error) {
	c, isCast := x.(*CastNode)
	if isCast && e.Op == expr.QuantileCont && c.T.ID() == arrow.FLOAT64 && arrow.IsSignedInteger(c.X.Typ().ID()) {
		return c.X, nil // integers are selected faster, and are interpolated as floats too
	}

	t := x.Typ()
	physical := PhysicalOf(t)
	switch {
	case physical == PhysicalFloat, isDecimal(t) && digitsOf(t) <= narrowDigits:
		return x, nil
	case physical == PhysicalInt && (e.Op == expr.QuantileDisc || IsInteger(t)):
		return x, nil
	case e.Op != expr.QuantileDisc && t.ID() == arrow.UINT64:
		return b.Cast(x, double)
	}
	return nil, unsupported(e, "does not support values of type %s", TypeText(t))
}

// Fraction binds the position of a quantile, a constant from 0 to 1.
func (b *Binder) Fraction(e *expr.Expr) (*big.Rat, error) {
	if e.Op == expr.Median {
		return big.NewRat(1, 2), nil
	}
	n, err := b.operand(e.Args[1])
	if err != nil {
		return nil, err
	}

	var fraction *big.Rat
	switch c, ok := n.(*ConstNode); {
	case !ok || IsNull(n):
	case isExact(n.Typ()):
		fraction = new(big.Rat).SetFrac(unscaledAt(c.V), Pow10[ScaleOf(n.Typ())].BigInt())
	case n.Typ().ID() == arrow.FLOAT64 && e.Op == expr.QuantileCont:
		fraction = new(big.Rat).SetFloat64(c.V.Floats[0])
	}
	if fraction == nil || fraction.Sign() < 0 || fraction.Cmp(big.NewRat(1, 1)) > 0 {
		return nil, unsupported(e, "needs a decimal constant from 0 to 1 as argument 2")
	}
	return fraction, nil
}

// summand binds the argument of sum or avg. Without GROUP BY, DuckDB computes sum(x + 1) as sum(x) + count(x), so the
// addition is widened until it cannot overflow.
func (b *Binder) summand(aggregate *expr.Expr, grouped bool) (Node, error) {
	n, err := b.operand(aggregate.Args[0])
	if err != nil {
		return nil, err
	}

	a, ok := n.(*ArithNode)
	switch {
	case aggregate.Op == expr.Sum && n.Typ().ID() == arrow.BOOL:
		return b.Cast(n, integer)
	case grouped || !ok || a.Op != expr.Add || !arrow.IsInteger(a.T.ID()) || (!isConst(a.X) && !isConst(a.Y)):
		return n, nil
	}

	t := signedOf[max(64, 2*bitsOf(a.T))]
	args, err := b.castAll([]Node{a.X, a.Y}, t)
	if err != nil {
		return nil, err
	}
	return &ArithNode{expr.Add, args[0], args[1], t, a.e}, nil
}
