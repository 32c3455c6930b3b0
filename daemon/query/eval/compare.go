package eval

import (
	"cmp"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// CmpNode compares the expressions X and Y, whose types must be comparable (see Family).
type CmpNode struct {
	Op   expr.Op
	X, Y Node
}

// Typ implements Node.
func (c *CmpNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

// Eval implements Node.
func (c *CmpNode) Eval(b *Batch, live Bits) (*Vec, error) {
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
	switch {
	case !ok || !isConst:
		return unknown
	case k.V.Null(0):
		return &index.Pred{Op: index.NullRow}
	case !arrow.TypeEqual(col.T, k.V.Typ):
		return unknown
	}
	return col.leaf(zoneOps[c.Op], keyOf(k.V, 0))
}

// compares reports whether values of the two types can be compared.
func compares(x, y arrow.DataType) bool { return Family(x) == Family(y) && Family(x) != "" }

// Family returns the name of a group of types whose values can be compared with each other,
// such as "number". It is empty for lists, structs and maps, which cannot be compared.
func Family(t arrow.DataType) string {
	switch t.ID() {
	case arrow.DATE32, arrow.TIMESTAMP:
		return "date or timestamp"
	case arrow.TIME32, arrow.TIME64:
		return "time"
	case arrow.DURATION:
		return "duration"
	case arrow.EXTENSION:
		return "UUID"
	}

	switch PhysicalOf(t) {
	case PhysicalStr:
		return "string"
	case PhysicalBool:
		return "bool"
	case PhysicalNested:
		return ""
	}

	return "number"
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
	xl := PhysicalOf(x.Typ)
	yl := PhysicalOf(y.Typ)
	xs := x.Step()
	ys := y.Step()
	switch {
	case xl == PhysicalFloat && yl == PhysicalFloat && x.One != y.One && !isNaN(x) && !isNaN(y):
		out.Bools = compareWithFloat(op, x, y)
	case xl == PhysicalFloat || yl == PhysicalFloat:
		out.Bools = comparePhysical(op, Ranks(floats(x)), Ranks(floats(y)), xs, ys, n)
	case xl == PhysicalStr:
		out.Bools = comparePhysical(op, x.Strs, y.Strs, xs, ys, n)
	case xl == PhysicalBool:
		out.Bools = comparePhysical(op, BytesOf(x), BytesOf(y), xs, ys, n)
	case xl == PhysicalUint && yl == PhysicalUint:
		out.Bools = comparePhysical(op, x.Uints, y.Uints, xs, ys, n)
	case xl == PhysicalInt && yl == PhysicalInt && SameUnit(x.Typ, y.Typ):
		out.Bools = comparePhysical(op, x.Ints, y.Ints, xs, ys, n)
	default:
		out.Bools = compareDecimals(op, x, y, n)
	}

	out.Bools = Intersect(out.Valid, out.Bools)
	return out
}

// SameUnit reports whether two types store integers in the same unit, for example both in milliseconds, or both without a unit.
func SameUnit(x, y arrow.DataType) bool {
	xf, xs := timeScale(x)
	yf, ys := timeScale(y)
	return xf == yf && xs == ys
}

// isNaN reports whether v is the constant NaN.
func isNaN(v *Vec) bool { return v.One && math.IsNaN(v.Floats[0]) }

// compareWithFloat compares floats with a constant, which is either x or y. NaN is greater than all other values, but every
// hardware comparison with NaN is false. So "greater than c" is computed as "not less than or equal to c".
func compareWithFloat(op expr.Op, x, y *Vec) Bits {
	if y.One {
		return compareTo(map[expr.Op]kern.Op{expr.Eq: kern.Eq, expr.Lt: kern.Lt, expr.Le: kern.Le}[op], x.Floats, y.Floats[0], false)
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

// comparePhysical compares n value pairs and returns the matching rows. xs and ys are index masks, 0 for a constant (see
// Vec.Step). The loops build one result word at a time and do not branch on values.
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
	if xn, xscale := narrowDecimals(x); xn != nil {
		if yn, yscale := narrowDecimals(y); yn != nil && xscale == yscale {
			return comparePhysical(op, xn, yn, x.Step(), y.Step(), n)
		}
	}

	xd, xscale := decimals(x)
	yd, yscale := decimals(y)
	holds := func(c int) bool { return c == 0 }
	switch op {
	case expr.Lt:
		holds = func(c int) bool { return c < 0 }
	case expr.Le:
		holds = func(c int) bool { return c <= 0 }
	}

	xs := x.Step()
	ys := y.Step()
	if xscale == yscale {
		return Fill(n, func(i int) bool { return holds(xd[i&xs].Cmp(yd[i&ys])) })
	}

	return Fill(n, func(i int) bool { return holds(cmpDec(xd[i&xs], xscale, yd[i&ys], yscale)) })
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
		return Convert(v.Decimals(), func(x decimal128.Num) float64 { return floatOf(x, scale) })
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

// outOfRangeNode compares an operand with a literal that its type cannot hold, such as an int8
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
