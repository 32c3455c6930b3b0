package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// x BETWEEN a AND b is bound as x >= a AND x <= b, and IN likewise, because simple comparisons prune and run on encoded
// columns. That repeats x, so in
//
//	((x BETWEEN a AND b) BETWEEN false AND true) BETWEEN false AND true
//
// each level would double the work. A large x is therefore evaluated only once, by a multiCompareNode.

// maxRepeatedNodes is the size of the largest operand that the binder repeats.
const maxRepeatedNodes = 12

func isRepeatable(n Node) bool {
	nodes := []Node{n}
	for i := 0; i < len(nodes) && len(nodes) <= maxRepeatedNodes; i++ {
		nodes = append(nodes, Operands(nodes[i])...)
	}
	return len(nodes) <= maxRepeatedNodes
}

// multiCompareNode computes BETWEEN or IN. All operands have the same type.
type multiCompareNode struct {
	x      Node
	others []Node  // the bounds of BETWEEN, or the items of IN that are not in set
	set    *inNode // nil for BETWEEN
}

func newMultiCompareNode(op expr.Op, x Node, others []Node) *multiCompareNode {
	if op == expr.Between {
		return &multiCompareNode{x: x, others: others}
	}

	n := &multiCompareNode{x: x, set: newInNode(nil)}
	for _, item := range others {
		if c, ok := item.(*ConstNode); ok && !IsNull(c) {
			n.set.add(c.V)
		} else {
			n.others = append(n.others, item)
		}
	}
	return n
}

func (n *multiCompareNode) Typ() arrow.DataType { return boolean }

func (n *multiCompareNode) Eval(b *Batch, live Bits) (*Vec, error) {
	defer b.releaseTo(b.heldBytes)
	v, err := b.evalHeld(n.x, live)
	if err != nil {
		return nil, err
	}

	x := evaluatedNode{v}
	if n.set == nil {
		return (&AllNode{[]Node{x.compare(expr.Ge, n.others[0]), x.compare(expr.Le, n.others[1])}}).Eval(b, live)
	}
	set := *n.set
	set.x = x
	tests := []Node{&set}
	for _, item := range n.others {
		tests = append(tests, x.compare(expr.Eq, item))
	}
	return (&anyNode{tests}).Eval(b, live)
}

// evaluatedNode has the values of an operand for one batch. It is never part of a plan.
type evaluatedNode struct{ values *Vec }

func (n evaluatedNode) Typ() arrow.DataType { return n.values.Typ }

func (n evaluatedNode) Eval(*Batch, Bits) (*Vec, error) { return n.values, nil }

// compare returns the node for n op y. A CmpNode might evaluate n for another batch; see lookUp.
func (n evaluatedNode) compare(op expr.Op, y Node) Node {
	if IsNull(y) {
		return nullOf(boolean)
	}
	apply := func(args []*Vec) *Vec { return compare(op, n.values, args[0]) }
	return &callNode{args: []Node{y}, t: boolean, apply: apply}
}
