package eval

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// predicate binds operations whose result is a boolean.
func (b *Binder) predicate(e *expr.Expr) (Node, error) {
	switch e.Op {
	case expr.And, expr.Or, expr.Not:
		return b.logic(e)
	case expr.IsNull:
		x, err := b.Bind(e.Args[0])
		if err != nil {
			return nil, err
		}
		return b.fold(&nullNode{x})
	case expr.NotDistinct:
		return b.notDistinct(e)
	case expr.Among:
		return b.among(e)
	case expr.Like, expr.ILike:
		return b.like(e)
	case expr.Eq, expr.Ne, expr.Lt, expr.Le, expr.Gt, expr.Ge, expr.Between, expr.In:
		return b.comparison(e)
	}
	return nil, fault.Errorf(fault.Unsupported, "unknown operation %q", e.Op)
}

func (b *Binder) logic(e *expr.Expr) (Node, error) {
	args, err := mapAll(e.Args, b.Condition)
	switch {
	case err != nil:
		return nil, err
	case e.Op == expr.Not:
		return b.fold(&notNode{args[0]})
	case e.Op == expr.And:
		return b.fold(&AllNode{args})
	}
	return b.fold(&anyNode{args})
}

// Condition binds e as a boolean. Numbers and strings are cast.
func (b *Binder) Condition(e *expr.Expr) (Node, error) {
	n, err := b.operand(e)
	if err != nil {
		return nil, err
	}
	if !castable(n, boolean) {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is a %s, not a condition", e, TypeText(n.Typ())).
			WithHint("compare it with something, as in %s IS NOT NULL", e)
	}
	return b.Cast(n, boolean)
}

// comparison binds the comparison operators, BETWEEN and IN, all of which cast their operands to a common type.
func (b *Binder) comparison(e *expr.Expr) (Node, error) {
	args, err := b.commonOperands(e, forComparison)
	if err != nil {
		return nil, err
	}

	if (e.Op == expr.Between || e.Op == expr.In) && !isRepeatable(args[0]) {
		return newMultiCompareNode(e.Op, args[0], args[1:]), nil
	}

	switch e.Op {
	case expr.Between:
		return b.fold(&AllNode{[]Node{b.compare(expr.Ge, args[0], args[1]), b.compare(expr.Le, args[0], args[2])}})
	case expr.In:
		return b.in(args[0], args[1:])
	}
	return b.compare(e.Op, args[0], args[1]), nil
}

// compare returns the node for x op y. Both operands have the same type.
func (b *Binder) compare(op expr.Op, x, y Node) Node {
	k, constant := y.(*ConstNode)
	switch {
	case IsNull(x) || IsNull(y):
		return nullOf(boolean)
	case isConst(x) && constant:
		return b.foldInfallible(&CmpNode{op, x, y})
	case keepsError(x) || keepsError(y):
	case !isRepeatable(x) || !isRepeatable(y): // compareConstant may turn an equality into a range
	case isConst(x):
		return compareConstant(op.Mirrored(), y, x.(*ConstNode).V)
	case constant:
		return compareConstant(op, x, k.V)
	}
	return &CmpNode{op, x, y}
}

// keepsError reports whether n is a constant that could not be folded. It must be evaluated for its error, instead of
// being rewritten by compareConstant.
func keepsError(n Node) bool { return !isConst(n) && !readsColumn(n) }

func readsColumn(n Node) bool {
	_, isColumn := n.(*ColNode)
	return isColumn || slices.ContainsFunc(Operands(n), readsColumn)
}

// in binds x IN (list). Constants become a hash set, in the type of the innermost operand that they can be compared
// with.
func (b *Binder) in(x Node, list []Node) (Node, error) {
	var set *inNode
	var others []Node
	for _, item := range list {
		equal := b.compare(expr.Eq, x, item)
		if never, ok := equal.(*outOfRangeNode); ok && !never.holds && isConst(item) && set != nil {
			continue // the set already makes the result null for a null
		}

		c, ok := equal.(*CmpNode)
		ok = ok && isConst(item) && isConst(c.Y)
		if ok && set == nil {
			set = newInNode(c.X)
			others = append(others, set)
		}
		if ok && set != nil && set.x == c.X {
			set.add(c.Y.(*ConstNode).V)
		} else {
			others = append(others, equal)
		}
	}

	if len(others) == 1 {
		return others[0], nil
	}
	return b.fold(&anyNode{others})
}

func (b *Binder) like(e *expr.Expr) (Node, error) {
	x, pattern, err := b.searchOperands(e, "LIKE")
	if err != nil || pattern == nil {
		return nullOf(boolean), err
	}

	n, err := newLikeNode(x, *pattern, e.Op == expr.ILike)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", e, err)
	}
	return b.fold(n)
}

// searchOperands binds the operands of LIKE or has_token: a string, and a constant. wanted is nil if one of them is
// null.
func (b *Binder) searchOperands(e *expr.Expr, name string) (x Node, wanted *string, err error) {
	args, err := b.operands(e.Args)
	if err != nil {
		return nil, nil, err
	}

	for i, n := range args {
		if n.Typ().ID() != arrow.STRING && !isUntypedNull(n) {
			return nil, nil, fault.Errorf(fault.InvalidArgument, "%s: %s is a %s, but %s needs a string",
				e, e.Args[i], TypeText(n.Typ()), name).
				WithHint("CAST(%s AS VARCHAR)", e.Args[i])
		}
	}

	switch {
	case !isConst(args[1]):
		return nil, nil, unsupported(e, "needs a string literal as the second operand of %s", name)
	case IsNull(args[0]) || IsNull(args[1]):
		return nil, nil, nil
	}
	return args[0], &args[1].(*ConstNode).V.Strs[0], nil
}
