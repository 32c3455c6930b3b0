package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
)

// Three-valued logic, computed for 64 rows at a time.

// AllNode computes the AND of its operands.
type AllNode struct{ Args []Node }

// Typ implements Node.
func (a *AllNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (a *AllNode) pred() *index.Pred { return &index.Pred{Op: index.And, Args: predsOf(a.Args)} }

// Eval implements Node. Rows for which an operand is false are not evaluated further.
func (a *AllNode) Eval(b *Batch, live Bits) (*Vec, error) {
	out := boolVec(b.N, allBits(b.N), nil)
	for _, arg := range a.Args {
		if err := interrupted(b.Ctx); err != nil {
			return nil, err
		}
		v, err := arg.Eval(b, live)
		if err != nil {
			return nil, err
		}
		out = and(out, v)
		live = minus(live, falses(out), b.N)
		if live.none() {
			break
		}
	}
	return out, nil
}

// anyNode computes the OR of its operands.
type anyNode struct{ args []Node }

// Alternatives returns the operands of an OR, and nil for other nodes.
func Alternatives(n Node) []Node {
	if or, ok := n.(*anyNode); ok {
		return or.args
	}
	return nil
}

func (a *anyNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }
func (a *anyNode) pred() *index.Pred   { return &index.Pred{Op: index.Or, Args: predsOf(a.args)} }

// Eval implements Node. Rows for which an operand is true are not evaluated further.
func (a *anyNode) Eval(b *Batch, live Bits) (*Vec, error) {
	out := boolVec(b.N, NewBits(b.N), nil)
	for _, arg := range a.args {
		if err := interrupted(b.Ctx); err != nil {
			return nil, err
		}
		v, err := arg.Eval(b, live)
		if err != nil {
			return nil, err
		}
		out = not(and(not(out), not(v))) // by De Morgan
		live = minus(live, out.Bools, b.N)
		if live.none() {
			break
		}
	}
	return out, nil
}

// and returns x AND y: false if one of them is false, else null if one of them is null.
func and(x, y *Vec) *Vec {
	xt := x.Truth()
	yt := y.Truth()
	truth := Intersect(xt, yt)
	xv := x.Validity()
	yv := y.Validity()
	if xv == nil && yv == nil {
		return boolVec(x.N, truth, nil)
	}
	valid := NewBits(x.N)
	xf := falses(x)
	yf := falses(y)
	for i := range valid {
		valid[i] = truth[i] | xf[i] | yf[i]
	}
	return boolVec(x.N, truth, valid)
}

// falses returns the rows for which the boolean v is false.
func falses(v *Vec) Bits { return minus(v.Validity(), v.Truth(), v.N) }

func not(v *Vec) *Vec {
	return boolVec(v.N, falses(v), v.Validity())
}

// notNode computes NOT x.
type notNode struct{ x Node }

func (n *notNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (n *notNode) pred() *index.Pred {
	return &index.Pred{Op: index.Not, Args: []*index.Pred{PredOf(n.x)}}
}

func (n *notNode) Eval(b *Batch, live Bits) (*Vec, error) {
	v, err := n.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	return not(v), nil
}

// nullNode computes x IS NULL.
type nullNode struct{ x Node }

func (n *nullNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (n *nullNode) pred() *index.Pred {
	if col, ok := n.x.(*ColNode); ok {
		return col.leaf(index.IsNull)
	}
	return unknown
}

func (n *nullNode) Eval(b *Batch, live Bits) (*Vec, error) {
	v, err := n.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	return boolVec(b.N, nullRows(v), nil), nil
}
