package eval

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// lazily returns a binder for branches, whose errors count only for the rows that reach them.
func (b *Binder) lazily() *Binder {
	lazy := *b
	lazy.Lazy = true
	return &lazy
}

func (b *Binder) bindCoalesce(e *expr.Expr) (Node, error) {
	values, err := b.lazily().branches(e, e.Args)
	if err != nil {
		return nil, err
	}

	n := values[len(values)-1]
	for _, x := range slices.Backward(values[:len(values)-1]) {
		if !IsNull(x) {
			n = b.foldInfallible(&coalesceNode{x, n})
		}
	}
	return n, nil
}

// bindNullIf binds nullif(x, y) as CASE WHEN x = y THEN NULL ELSE x END. x is bound twice, so it must not contain
// another nullif.
func (b *Binder) bindNullIf(e *expr.Expr) (Node, error) {
	nested := false
	expr.Walk(e.Args[0], func(e *expr.Expr) bool {
		nested = nested || (e.Op == expr.Call && e.Name == "nullif")
		return !nested
	})
	if nested {
		return nil, unsupported(e, "does not support a nested nullif")
	}
	return b.bindCase(expr.New(expr.Case, expr.New(expr.Eq, e.Args...), expr.Lit(expr.Null, ""), e.Args[0]))
}

// bindCase binds CASE or if(), whose arguments are pairs of a condition and a value, followed by the value of ELSE.
func (b *Binder) bindCase(e *expr.Expr) (Node, error) {
	var whens []*expr.Expr
	thens := []*expr.Expr{e.Args[len(e.Args)-1]} // DuckDB derives the type from ELSE first
	for pair := range slices.Chunk(e.Args[:len(e.Args)-1], 2) {
		whens = append(whens, pair[0])
		thens = append(thens, pair[1])
	}

	conditions, err := mapAll(whens, b.lazily().Condition)
	if err != nil {
		return nil, err
	}
	values, err := b.lazily().branches(e, thens)
	if err != nil || isUntypedNull(values[0]) {
		return null, err
	}

	n := values[0]
	for i, condition := range slices.Backward(conditions) {
		n = b.foldInfallible(&ifNode{condition, values[i+1], n})
	}
	return n, nil
}

// branches binds the alternative results of e, with their common type.
func (b *Binder) branches(e *expr.Expr, list []*expr.Expr) ([]Node, error) {
	if len(list) > expr.MaxBranches {
		return nil, unsupported(e, "supports at most %d branches", expr.MaxBranches)
	}
	values, err := b.operands(list)
	if err != nil {
		return nil, err
	}
	return b.unify(e, forResult, values...)
}

// coalesceNode returns x if it is not null, else y. Both have the same type.
type coalesceNode struct{ x, y Node }

func (c *coalesceNode) Typ() arrow.DataType { return c.x.Typ() }

func (c *coalesceNode) Eval(b *Batch, live Bits) (*Vec, error) {
	defer b.releaseTo(b.heldBytes)
	x, err := b.evalHeld(c.x, live)
	if err != nil || x.Valid == nil {
		return x, err
	}

	y, err := c.y.Eval(b, minus(live, x.Validity(), x.N))
	if err != nil {
		return nil, err
	}
	return choose(x.Validity(), x, y), nil
}

// ifNode returns x if the condition is true, and y if it is false or null.
type ifNode struct{ cond, x, y Node }

func (n *ifNode) Typ() arrow.DataType { return n.x.Typ() }

func (n *ifNode) Eval(b *Batch, live Bits) (*Vec, error) {
	cond, err := n.cond.Eval(b, live)
	if err != nil {
		return nil, err
	}

	truth := cond.Truth()
	defer b.releaseTo(b.heldBytes)
	x, err := b.evalHeld(n.x, Intersect(live, truth))
	if err != nil {
		return nil, err
	}
	y, err := n.y.Eval(b, minus(live, truth, cond.N))
	if err != nil {
		return nil, err
	}
	return choose(truth, x, y), nil
}

// choose returns the values of x for the rows in first, and the values of y for all other rows. Both have the same
// type.
func choose(first Bits, x, y *Vec) *Vec {
	out := &Vec{Typ: x.Typ, N: x.N}
	if x.Valid != nil || y.Valid != nil {
		out.Valid = chooseBits(first, x.Validity(), y.Validity(), x.N)
	}

	xs := x.Step()
	ys := y.Step()
	switch PhysicalOf(x.Typ) {
	case PhysicalInt:
		out.Ints = chooseOf(first, x.Ints, y.Ints, xs, ys, x.N)
	case PhysicalUint:
		out.Uints = chooseOf(first, x.Uints, y.Uints, xs, ys, x.N)
	case PhysicalFloat:
		out.Floats = chooseOf(first, x.Floats, y.Floats, xs, ys, x.N)
	case PhysicalDec:
		a := x.Narrow()
		b := y.Narrow()
		if a != nil && b != nil {
			out.Small = chooseOf(first, a, b, xs, ys, x.N)
		} else {
			out.Decs = chooseOf(first, x.Decimals(), y.Decimals(), xs, ys, x.N)
		}
	case PhysicalStr:
		out.Strs = chooseOf(first, x.Strs, y.Strs, xs, ys, x.N)
	case PhysicalBool:
		out.Bools = chooseBits(first, x.Truth(), y.Truth(), x.N)
	default:
		panic("BUG: no choice between values of type " + x.Typ.String())
	}

	return out
}

func chooseOf[T any](first Bits, x, y []T, xs, ys, n int) []T {
	out := make([]T, n)
	if ys != 0 {
		copy(out, y)
	} else if n > 0 {
		out[0] = y[0]
		for filled := 1; filled < n; filled *= 2 {
			copy(out[filled:], out[:filled])
		}
	}

	for i := range first.All {
		out[i] = x[i&xs]
	}
	return out
}

// Choice returns the parts of CASE WHEN condition THEN x ELSE y END. condition is nil for other expressions.
func Choice(n Node) (condition, x, y Node) {
	if choice, ok := n.(*ifNode); ok {
		return choice.cond, choice.x, choice.y
	}
	return nil, nil, nil
}

// ConstantBranches returns the conditions of a CASE whose results are all constants. values has the ELSE result,
// followed by the THEN results. It is nil for other expressions.
func ConstantBranches(n Node) (conditions []Node, values *Vec) {
	var results []Node
	for branch, ok := n.(*ifNode); ok && isConst(branch.x); branch, ok = n.(*ifNode) {
		conditions = append(conditions, branch.cond)
		results = append(results, branch.x)
		n = branch.y
	}
	if conditions == nil || !isConst(n) {
		return nil, nil
	}

	column := NewColumnBuilder(n.Typ())
	for _, result := range slices.Insert(results, 0, n) {
		column.AppendAt(result.(*ConstNode).V, 0)
	}
	return conditions, column.Vec()
}

// PerBranch evaluates a CASE whose results are all constants. Row i of b has the result values[codes[i]]. values is nil
// for other expressions.
func PerBranch(n Node, b *Batch) (values *Vec, codes []int32, err error) {
	conditions, values := ConstantBranches(n)
	if values == nil {
		return nil, nil, nil
	}

	codes = make([]int32, b.N)
	undecided := allBits(b.N)
	for i, condition := range conditions {
		v, err := condition.Eval(b, undecided)
		if err != nil {
			return nil, nil, err
		}
		for row := range Intersect(undecided, v.Truth()).All {
			codes[row] = int32(i + 1)
		}
		undecided = minus(undecided, v.Truth(), b.N)
	}
	return values, codes, nil
}
