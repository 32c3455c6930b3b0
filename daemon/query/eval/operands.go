package eval

import (
	"fmt"
	"slices"
)

// Operands returns the direct operands of a node.
func Operands(n Node) []Node {
	switch n := n.(type) {
	case *ColNode, *ConstNode:
		return nil
	case *ArithNode:
		return []Node{n.X, n.Y}
	case *CmpNode:
		return []Node{n.X, n.Y}
	case *coalesceNode:
		return []Node{n.x, n.y}
	case *ifNode:
		return []Node{n.cond, n.x, n.y}
	case *AllNode:
		return n.Args
	case *anyNode:
		return n.args
	case *negNode:
		return []Node{n.x}
	case *funcNode:
		return []Node{n.x}
	case *callNode:
		return n.args
	case *postgresNode:
		return n.args
	case *CastNode:
		return []Node{n.X}
	case *FetchNode:
		return n.Args
	case *outOfRangeNode:
		return []Node{n.x}
	case *inNode:
		return []Node{n.x}
	case *multiCompareNode:
		return append([]Node{n.x}, n.others...)
	case *AmongNode:
		return []Node{n.X}
	case *LookupNode:
		return n.Keys
	case *matchNode:
		return n.keys
	case *LikeNode:
		return []Node{n.X}
	case *tokenNode:
		return []Node{n.x}
	case *notNode:
		return []Node{n.x}
	case *nullNode:
		return []Node{n.x}
	}

	panic(fmt.Sprintf("BUG: Operands does not know %T", n))
}

// MayFail reports whether evaluating an expression can raise an error. The node may be nil.
func MayFail(n Node) bool {
	switch n := n.(type) {
	case nil:
		return false
	case *ArithNode, *postgresNode, *negNode, *FetchNode:
		return true
	case *funcNode:
		return n.mayFail || MayFail(n.x)
	case *CastNode:
		return n.mayFail() || MayFail(n.X)
	}
	return slices.ContainsFunc(Operands(n), MayFail)
}

// SlotsOf returns the columns that an expression reads, as distinct indexes into Batch.Cols.
func SlotsOf(n Node) []int {
	var slots []int
	seen := map[int]bool{}
	var visit func(Node)
	visit = func(n Node) {
		if col, ok := n.(*ColNode); ok && !seen[col.Slot] {
			seen[col.Slot] = true
			slots = append(slots, col.Slot)
		}
		for _, o := range Operands(n) {
			visit(o)
		}
	}
	visit(n)
	return slots
}
