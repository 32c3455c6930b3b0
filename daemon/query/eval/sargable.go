package eval

import (
	"bytes"
	"math/big"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// Zone maps, indexes and the filters on encoded data need a plain column on one side of a comparison. So casts and
// constant operands are moved to the other side, without changing the result:
//
//	CAST(qty AS DECIMAL(11,1)) < 2.5             qty < 3
//	CAST(tiny AS INTEGER) = 1000                 false, or null for a null
//	CAST(ts AS DATE) = DATE '2024-05-06'         ts >= '2024-05-06' AND ts < '2024-05-07'
//	qty + 1 > 5                                  qty > 4
//
// Rewritten arithmetic cannot overflow. That is DuckDB's behavior too, because its optimizer has the same rules. A cast
// that may overflow is not moved, and its rewritten comparison only prunes; see comparePred.

// compareConstant returns the node for x op k, where k is a non-null constant of the type of x.
func compareConstant(op expr.Op, x Node, k *Vec) Node {
	var moved Node
	switch x := x.(type) {
	case *CastNode:
		moved = moveCast(op, x, k)
	case *ArithNode:
		moved = moveOperand(op, x, k)
	case *funcNode:
		if x.isNanosecondCount {
			moved = compareCount(op, x.x, unscaledAt(k))
		}
	case *negNode:
		if !x.onlyNegative && arrow.IsSignedInteger(k.Typ.ID()) {
			moved = compareInRange(op.Mirrored(), x.x, new(big.Int).Neg(unscaledAt(k)))
		}
	}

	if moved != nil {
		return moved
	}
	return &CmpNode{op, x, constantAs(k, x.Typ())}
}

// constantAs relabels a constant. A float may have more digits than t.
func constantAs(k *Vec, t arrow.DataType) *ConstNode {
	c := *k
	c.Typ = t
	return &ConstNode{V: &c}
}

// moveOperand rewrites a comparison of integer arithmetic with a constant operand, or returns nil.
func moveOperand(op expr.Op, a *ArithNode, k *Vec) Node {
	x := a.X
	c, ok := a.Y.(*ConstNode)
	if !ok {
		x = a.Y
		c, ok = a.X.(*ConstNode)
	}
	if !ok || !IsInteger(a.T) || !IsInteger(x.Typ()) {
		return nil
	}

	bound := unscaledAt(k)
	operand := unscaledAt(c.V)
	switch {
	case a.Op == expr.Add:
		return compareInRange(op, x, bound.Sub(bound, operand))
	case a.Op == expr.Sub && x == a.X:
		return compareInRange(op, x, bound.Add(bound, operand))
	case a.Op == expr.Sub:
		return compareInRange(op.Mirrored(), x, bound.Sub(operand, bound))
	case a.Op != expr.Mul || operand.Sign() == 0:
		return nil
	}

	quotient, remainder := bound.QuoRem(bound, operand, new(big.Int))
	switch {
	case remainder.Sign() != 0 && (op == expr.Eq || op == expr.Ne):
		return &outOfRangeNode{x, op == expr.Ne}
	case remainder.Sign() != 0:
		return nil
	case operand.Sign() < 0:
		op = op.Mirrored()
	}
	return compareInRange(op, x, quotient)
}

// compareInRange returns x op bound. If the type of x cannot hold the bound, it returns nil, except for equality.
func compareInRange(op expr.Op, x Node, bound *big.Int) Node {
	switch {
	case inRange(bound, x.Typ()):
		return compareConstant(op, x, constantOf(bound, x.Typ()))
	case op == expr.Eq:
		return &outOfRangeNode{x, false}
	}
	return nil
}

// moveCast rewrites CAST(x) op k as comparisons of x, or returns nil.
func moveCast(op expr.Op, c *CastNode, k *Vec) Node {
	from := c.X.Typ()
	switch {
	case PhysicalOf(from) == PhysicalFloat && PhysicalOf(c.T) == PhysicalFloat && bitsOf(from) < bitsOf(c.T),
		FamilyOf(from) == Blobs && FamilyOf(c.T) == Blobs && fitsWidth(from, k.Strs[0]):
		return compareConstant(op, c.X, k) // both types have the same representation
	case !c.keepsOrder(k) || c.mayOverflow():
		return nil
	}
	return c.compareOperand(op, k)
}

// compareOperand returns the comparison of a monotonic cast's operand that equals CAST(x) op k, where the cast does not
// overflow.
func (c *CastNode) compareOperand(op expr.Op, k *Vec) Node {
	first := c.search(k, 0)
	end := c.search(k, 1)
	if new(big.Int).Sub(end, first).Cmp(one) == 0 {
		return compareConstant(op, c.X, constantOf(first, c.X.Typ()))
	}
	return compareRange(op, c.X, first, end)
}

// comparePred returns the index predicate of CAST(x) op k for a cast that may overflow. It is opaque for the values
// that overflow, so that the cast is evaluated for these rows and fails.
func (c *CastNode) comparePred(op expr.Op, k *Vec) *index.Pred {
	if pred := c.numbersPred(op, k); pred != nil {
		return pred
	}
	if k.Null(0) || !c.keepsOrder(k) || !c.mayOverflow() {
		return unknown
	}

	lo, hi := rangeOf(c.T)
	if isTemporal(c.T) { // the finite values
		lo.Add(lo, one)
		hi.Sub(hi, one)
	}
	fits := PredOf(compareRange(expr.Eq, c.X, c.search(constantOf(lo, c.T), 0), c.search(constantOf(hi, c.T), 1)))
	return choosePred(fits, PredOf(c.compareOperand(op, k)), unknown)
}

// mayOverflow reports whether a monotonic cast fails for large numbers, or for timestamps outside the years 1677 to
// 2262.
func (c *CastNode) mayOverflow() bool {
	from := c.X.Typ()
	return (isExact(c.T) && !holds(c.T, from)) || (FamilyOf(from) == Timestamps && isNanos(c.T) && !isNanos(from))
}

// compareRange returns the comparison of x with a constant that equals its values in [first, end).
func compareRange(op expr.Op, x Node, first, end *big.Int) Node {
	bounded := func(op expr.Op, bound *big.Int) Node {
		if !inRange(bound, x.Typ()) { // above all values
			return &outOfRangeNode{x, op == expr.Lt}
		}
		return compareConstant(op, x, constantOf(bound, x.Typ()))
	}

	switch {
	case op == expr.Lt || op == expr.Ge:
		return bounded(op, first)
	case op == expr.Le:
		return bounded(expr.Lt, end)
	case op == expr.Gt:
		return bounded(expr.Ge, end)
	case first.Cmp(end) == 0:
		return &outOfRangeNode{x, op == expr.Ne}
	case op == expr.Eq:
		return &AllNode{[]Node{bounded(expr.Ge, first), bounded(expr.Lt, end)}}
	}
	return &anyNode{[]Node{bounded(expr.Lt, first), bounded(expr.Ge, end)}}
}

// keepsOrder reports whether the cast is monotonic around k.
func (c *CastNode) keepsOrder(k *Vec) bool {
	from := c.X.Typ()
	switch {
	case isExact(from):
		return PhysicalOf(c.T) == PhysicalFloat || (isExact(c.T) && ScaleOf(c.T) >= ScaleOf(from))
	case FamilyOf(from) != FamilyOf(c.T) || !isTemporal(from):
		return false
	case schema.IsZoned(from) == schema.IsZoned(c.T) || c.zone == time.UTC:
		return true
	}

	const margin = 3 * secondsPerDay // exceeds a day plus any offset
	at := convert.InstantOf(c.T, k.Ints[0]).Seconds
	return tzdb.OffsetAt(at-margin, c.zone) == tzdb.OffsetAt(at+margin, c.zone)
}

// search returns the smallest value of the operand's type whose cast compares with k as least or higher (-1, 0 or 1).
// If there is none, it returns the largest value plus one.
func (c *CastNode) search(k *Vec, least int) *big.Int {
	lo, hi := rangeOf(c.X.Typ())
	hi.Add(hi, one)
	probe := func(v *big.Int) {
		switch {
		case v.Cmp(lo) < 0 || v.Cmp(hi) >= 0:
		case c.compareAt(v, k) >= least:
			hi.Set(v)
		default:
			lo.Add(v, one)
		}
	}

	if guess, err := castVec(k, c.X.Typ(), c.zone, nil); err == nil { // usually ends the search
		v := unscaledAt(guess)
		probe(v)
		probe(new(big.Int).Add(v, one))
		probe(v.Sub(v, one))
	}
	for middle := new(big.Int); lo.Cmp(hi) < 0; {
		probe(middle.Rsh(middle.Add(lo, hi), 1))
	}
	return lo
}

// compareAt compares the cast of the unscaled value v with k. If the cast overflows, v is beyond all finite values.
func (c *CastNode) compareAt(v *big.Int, k *Vec) int {
	cast, err := castVec(constantOf(v, c.X.Typ()), c.T, c.zone, nil)
	switch {
	case err != nil && isTemporal(c.T) && isInfinite(c.T, k.Ints[0]):
		return -unscaledAt(k).Sign()
	case err != nil:
		return v.Sign()
	}
	return bytes.Compare(keyOf(cast, 0), keyOf(k, 0))
}
