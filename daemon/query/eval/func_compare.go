package eval

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
)

// commonOperands binds the operands of e with their common type.
func (b *Binder) commonOperands(e *expr.Expr, purpose coercion) ([]Node, error) {
	args, err := b.operands(e.Args)
	if err != nil {
		return nil, err
	}
	return b.unify(e, purpose, args...)
}

// notDistinct binds x IS NOT DISTINCT FROM y. For a column and a constant, it prunes like x = y or x IS NULL.
func (b *Binder) notDistinct(e *expr.Expr) (Node, error) {
	args, err := b.commonOperands(e, forComparison)
	if err != nil {
		return nil, err
	}

	x := args[0]
	y := args[1]
	_, isColumn := x.(*ColNode)
	switch {
	case IsNull(y):
		return b.fold(&nullNode{x})
	case isColumn && isConst(y):
		return &AllNode{[]Node{b.compare(expr.Eq, x, y), &notNode{&nullNode{x}}}}, nil
	}

	return b.fold(&callNode{args: args, t: boolean, apply: func(v []*Vec) *Vec {
		bothNull := Intersect(nullRows(v[0]), nullRows(v[1]))
		return boolVec(v[0].N, chooseBits(bothNull, nil, compare(expr.Eq, v[0], v[1]).Truth(), v[0].N), nil)
	}})
}

// nullRows returns the rows in which v is null.
func nullRows(v *Vec) Bits {
	if v.Valid == nil {
		return NewBits(v.N)
	}
	return minus(nil, v.Validity(), v.N)
}

// greatestOrLeast binds greatest and least, which ignore nulls.
func (b *Binder) greatestOrLeast(e *expr.Expr) (Node, error) {
	args, err := b.commonOperands(e, forResult)
	if err != nil {
		return nil, err
	}
	t := args[0].Typ()
	if FamilyOf(t) == Opaque || !slices.ContainsFunc(args, func(n Node) bool { return !IsNull(n) }) {
		return nil, unsupported(e, "does not support these arguments")
	}

	better := map[string]expr.Op{"greatest": expr.Gt, "least": expr.Lt}[e.Name]
	return b.fold(&callNode{args: args, t: t, apply: func(values []*Vec) *Vec {
		best := values[0]
		for _, v := range values[1:] {
			best = choose(chooseBits(nullRows(best), nil, compare(better, v, best).Truth(), v.N), v, best)
		}
		return best
	}})
}
