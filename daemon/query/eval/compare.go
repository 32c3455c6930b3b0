package eval

import (
	"cmp"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// CmpNode compares the expressions X and Y, which have the same type.
type CmpNode struct {
	Op   expr.Op
	X, Y Node
}

// Typ implements Node.
func (c *CmpNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

// Eval implements Node.
func (c *CmpNode) Eval(b *Batch, live Bits) (*Vec, error) {
	if PhysicalOf(c.X.Typ()) == PhysicalStr {
		if v := lookUp(c, b); v != nil {
			return v, nil
		}
	}

	x, y, err := evalPair(c.X, c.Y, b, live)
	if err != nil {
		return nil, err
	}
	return compare(c.Op, x, y), nil
}

var zoneOps = map[expr.Op]index.PredOp{
	expr.Eq: index.Eq, expr.Ne: index.Ne, expr.Lt: index.Lt, expr.Le: index.Le, expr.Gt: index.Gt, expr.Ge: index.Ge,
}

func (c *CmpNode) pred() *index.Pred {
	col, ok := c.X.(*ColNode)
	k, isConst := c.Y.(*ConstNode)
	computed, prunes := c.X.(interface {
		comparePred(op expr.Op, k *Vec) *index.Pred
	})
	switch {
	case prunes && isConst:
		return computed.comparePred(c.Op, k.V)
	case !ok || !isConst:
		return unknown
	case k.V.Null(0):
		return &index.Pred{Op: index.NullRow}
	case !arrow.TypeEqual(col.T, k.V.Typ):
		return unknown
	}
	return col.leaf(zoneOps[c.Op], keyOf(k.V, 0))
}

// compare returns x op y for each row.
func compare(op expr.Op, x, y *Vec) *Vec {
	switch op {
	case expr.Gt:
		return compare(expr.Lt, y, x)
	case expr.Ge:
		return compare(expr.Le, y, x)
	case expr.Ne:
		return not(compare(expr.Eq, x, y))
	}

	out, n := result(arrow.FixedWidthTypes.Boolean, x, y)
	xs := x.Step()
	ys := y.Step()
	switch physical := PhysicalOf(x.Typ); {
	case physical == PhysicalFloat && x.One != y.One && !isNaN(x) && !isNaN(y):
		out.Bools = compareWithFloat(op, x, y)
	case physical == PhysicalFloat:
		out.Bools = comparePhysical(op, Ranks(x.Floats), Ranks(y.Floats), xs, ys, n)
	case physical == PhysicalStr:
		out.Bools = comparePhysical(op, x.Strs, y.Strs, xs, ys, n)
	case physical == PhysicalBool:
		out.Bools = comparePhysical(op, BytesOf(x), BytesOf(y), xs, ys, n)
	case physical == PhysicalUint:
		out.Bools = comparePhysical(op, x.Uints, y.Uints, xs, ys, n)
	case physical == PhysicalInt:
		out.Bools = comparePhysical(op, x.Ints, y.Ints, xs, ys, n)
	default:
		out.Bools = compareDecimals(op, x, y, n)
	}

	out.Bools = Intersect(out.Valid, out.Bools)
	return out
}

// isNaN reports whether v is the constant NaN.
func isNaN(v *Vec) bool { return v.One && math.IsNaN(v.Floats[0]) }

// compareWithFloat compares floats with a constant, which is either x or y. NaN is greater than all other values, but
// every hardware comparison with NaN is false. So "greater than c" is computed as "not less than or equal to c".
func compareWithFloat(op expr.Op, x, y *Vec) Bits {
	if y.One {
		return compareTo(
			map[expr.Op]kern.Op{expr.Eq: kern.Eq, expr.Lt: kern.Lt, expr.Le: kern.Le}[op], x.Floats, y.Floats[0], false,
		)
	}
	by := kern.Eq
	above := op != expr.Eq
	if op == expr.Lt {
		by = kern.Le
	} else if above {
		by = kern.Lt
	}
	return compareTo(by, y.Floats, x.Floats[0], above)
}

// compareTo compares floats with the constant c. If negated is set, it inverts the result.
func compareTo(op kern.Op, x []float64, c float64, negated bool) Bits {
	out := NewBits(len(x))
	for at := 0; at < len(x); at += kern.Vector {
		var m kern.Mask
		if len(x)-at >= kern.Vector {
			kern.CompareTo(&m, op, (*[kern.Vector]float64)(x[at:]), c)
		} else {
			var last [kern.Vector]float64
			copy(last[:], x[at:])
			kern.CompareTo(&m, op, &last, c)
		}
		if negated {
			m.Not()
		}
		copy(out[at/64:], m[:])
	}

	out.trim(len(x))
	return out
}

// comparePhysical compares n value pairs and returns the matching rows. xs and ys are index masks, 0 for a constant
// (see Vec.Step). The loops build one result word at a time and do not branch on values.
func comparePhysical[T cmp.Ordered](op expr.Op, x, y []T, xs, ys, n int) Bits {
	out := NewBits(n)
	for w := range out {
		base := w << 6
		count := min(64, n-base)
		var word uint64
		switch op {
		case expr.Eq:
			for j := range count {
				word |= Bit(x[(base+j)&xs] == y[(base+j)&ys]) << j
			}
		case expr.Lt:
			for j := range count {
				word |= Bit(x[(base+j)&xs] < y[(base+j)&ys]) << j
			}
		case expr.Le:
			for j := range count {
				word |= Bit(x[(base+j)&xs] <= y[(base+j)&ys]) << j
			}
		}
		out[w] = word
	}

	return out
}

// Bit returns 1 for true and 0 for false.
func Bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func compareDecimals(op expr.Op, x, y *Vec, n int) Bits {
	xs := x.Step()
	ys := y.Step()
	if x.Narrow() != nil && y.Narrow() != nil {
		return comparePhysical(op, x.Narrow(), y.Narrow(), xs, ys, n)
	}

	xd := x.Decimals()
	yd := y.Decimals()
	signs := make([]int, n)
	for i := range signs {
		signs[i] = xd[i&xs].Cmp(yd[i&ys])
	}
	return comparePhysical(op, signs, []int{0}, -1, 0, n)
}

// floats returns the values of any number type as float64.
func floats(v *Vec) []float64 {
	switch PhysicalOf(v.Typ) {
	case PhysicalFloat:
		return v.Floats
	case PhysicalInt:
		return Convert(v.Ints, func(x int64) float64 { return float64(x) })
	case PhysicalUint:
		return Convert(v.Uints, func(x uint64) float64 { return float64(x) })
	case PhysicalDec:
		scale := v.Typ.(*arrow.Decimal128Type).Scale
		return Convert(v.Decimals(), func(x decimal128.Num) float64 { return convert.DecimalFloat(x, scale) })
	}
	panic("BUG: no float of type " + v.Typ.String())
}

// Convert applies f to each value.
func Convert[S, T any](in []S, f func(S) T) []T {
	out := make([]T, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}

// BytesOf returns booleans as one byte each, 0 or 1.
func BytesOf(v *Vec) []uint8 {
	n := v.N
	if v.One {
		n = 1
	}
	out := make([]uint8, n)
	for i := range out {
		out[i] = uint8(Bit(v.Bools.Has(i)))
	}
	return out
}

// outOfRangeNode compares an operand with a constant that its type cannot hold, such as a TINYINT
// with 1000. The answer is the same for all values, except that it is null for a null.
type outOfRangeNode struct {
	x     Node
	holds bool
}

func (d *outOfRangeNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (d *outOfRangeNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := d.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	truth := NewBits(x.N)
	if d.holds {
		truth = allBits(x.N)
	}
	return boolVec(x.N, truth, x.Validity()), nil
}

func (d *outOfRangeNode) pred() *index.Pred {
	col, ok := d.x.(*ColNode)
	if !ok {
		return unknown
	}
	null := col.leaf(index.IsNull)
	nullResult := &index.Pred{Op: index.NullRow}
	if d.holds { // true, but null for null
		return &index.Pred{Op: index.Or, Args: []*index.Pred{{Op: index.Not, Args: []*index.Pred{null}}, nullResult}}
	}
	return &index.Pred{Op: index.And, Args: []*index.Pred{null, nullResult}}
}
