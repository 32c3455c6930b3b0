package eval

import (
	"math"
	mathbits "math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Arithmetic on integers uses 64 bits, and on decimals 38 digits. A result that does not
// fit is an error, never a wrapped or rounded value. Floats follow IEEE 754: a division by zero
// returns infinity or NaN. The remainder of integers and decimals by zero is null.

// ArithNode computes X Op Y, with a result of type T.
type ArithNode struct {
	Op   expr.Op
	X, Y Node
	T    arrow.DataType
	e    *expr.Expr // for errors
}

// Typ implements Node.
func (a *ArithNode) Typ() arrow.DataType { return a.T }

// Eval implements Node.
func (a *ArithNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, y, err := evalPair(a.X, a.Y, b, live)
	if err != nil {
		return nil, err
	}

	if a.Op == expr.Mod && PhysicalOf(a.T) != PhysicalFloat {
		y = zeroAsNull(y)
	}

	out, n := result(a.T, x, y)
	switch PhysicalOf(a.T) {
	case PhysicalInt:
		out.Ints = make([]int64, n)
		f := intOps[a.Op]
		if a.T.ID() == arrow.DATE32 {
			f = inDays(f)
		}
		err = run(a, out, live, x.Ints, y.Ints, out.Ints, x.Step(), y.Step(), f)
	case PhysicalUint:
		out.Uints = make([]uint64, n)
		err = run(a, out, live, x.Uints, y.Uints, out.Uints, x.Step(), y.Step(), uintOps[a.Op])
	case PhysicalDec:
		err = a.evalDecimal(x, y, out, n, live)
	case PhysicalFloat:
		out.Floats = make([]float64, n)
		floatOps[a.Op](floatsAs(a.T, x), floatsAs(a.T, y), out.Floats, x.Step(), y.Step())
		roundTo(a.T, out.Floats)
	}

	return out, err
}

// run applies the arithmetic operator f to x and y, row by row. An overflow is an error, except in null rows and rows outside
// live.
func run[T any](a *ArithNode, v *Vec, live Bits, x, y, out []T, xs, ys int, f func(x, y T) (T, bool)) error {
	for i := range out {
		r, ok := f(x[i&xs], y[i&ys])
		if !ok && isLive(v, i, live) {
			return Overflow(a.e.String(), a.T)
		}
		out[i] = r
	}
	return nil
}

// inDays wraps f to report an overflow if a result does not fit a 32-bit date.
func inDays(f func(x, y int64) (int64, bool)) func(x, y int64) (int64, bool) {
	return func(x, y int64) (int64, bool) {
		r, ok := f(x, y)
		return r, ok && r == int64(int32(r))
	}
}

// Overflow returns the error for an expression, given as text, whose result does not fit type
// t.
func Overflow(text string, t arrow.DataType) error {
	err := fault.Errorf(fault.InvalidArgument, "%s overflows %s", text, schema.TypeText(t))
	if PhysicalOf(t) == PhysicalDec {
		return err.WithHint("cast an operand to fewer digits, as in CAST(x AS DECIMAL(18,2)), or to DOUBLE")
	}
	return err.WithHint("cast an operand to DECIMAL(38,0) or DOUBLE")
}

var intOps = map[expr.Op]func(x, y int64) (int64, bool){
	expr.Add: AddInt,
	expr.Sub: func(x, y int64) (int64, bool) { s := x - y; return s, (x^y)&(x^s) >= 0 },
	expr.Mul: MulInt,
	expr.Mod: func(x, y int64) (int64, bool) {
		if y == 0 || y == -1 {
			return 0, true
		}
		return x % y, true
	},
}

// AddInt returns x + y, and whether the sum fits.
func AddInt(x, y int64) (int64, bool) {
	s := x + y
	return s, (x^s)&(y^s) >= 0
}

// MulInt returns x * y, and whether the product fits.
func MulInt(x, y int64) (int64, bool) {
	if int64(int32(x)) == x && int64(int32(y)) == y {
		return x * y, true
	}
	p := x * y
	return p, x == 0 || p/x == y && !(x == -1 && y == math.MinInt64)
}

var uintOps = map[expr.Op]func(x, y uint64) (uint64, bool){
	expr.Add: func(x, y uint64) (uint64, bool) { s, c := mathbits.Add64(x, y, 0); return s, c == 0 },
	expr.Sub: func(x, y uint64) (uint64, bool) { s, c := mathbits.Sub64(x, y, 0); return s, c == 0 },
	expr.Mul: func(x, y uint64) (uint64, bool) { hi, lo := mathbits.Mul64(x, y); return lo, hi == 0 },
	expr.Mod: func(x, y uint64) (uint64, bool) {
		if y == 0 {
			return 0, true
		}
		return x % y, true
	},
}

var floatOps = map[expr.Op]func(x, y, out []float64, xs, ys int){
	expr.Add: func(x, y, out []float64, xs, ys int) {
		for i := range out {
			out[i] = x[i&xs] + y[i&ys]
		}
	},
	expr.Sub: func(x, y, out []float64, xs, ys int) {
		for i := range out {
			out[i] = x[i&xs] - y[i&ys]
		}
	},
	expr.Mul: func(x, y, out []float64, xs, ys int) {
		for i := range out {
			out[i] = x[i&xs] * y[i&ys]
		}
	},
	expr.Div: func(x, y, out []float64, xs, ys int) {
		for i := range out {
			out[i] = x[i&xs] / y[i&ys]
		}
	},
	expr.Mod: func(x, y, out []float64, xs, ys int) {
		for i := range out {
			out[i] = math.Mod(x[i&xs], y[i&ys])
		}
	},
}

// floatsAs converts numbers to floats of type t, which is at least as wide as their type. An operation on a float32 and an
// integer is computed in float32.
func floatsAs(t arrow.DataType, v *Vec) []float64 {
	values := floats(v)
	if PhysicalOf(v.Typ) != PhysicalFloat {
		roundTo(t, values)
	}
	return values
}

// roundTo rounds values to the width of the float type t. For a single operation on float32
// values, the result is the same as that of float32 arithmetic.
func roundTo(t arrow.DataType, values []float64) {
	switch t.ID() {
	case arrow.FLOAT16:
		for i, f := range values {
			half, _ := schema.ToHalf(f)
			values[i] = schema.HalfFloat(half)
		}
	case arrow.FLOAT32:
		for i, f := range values {
			values[i] = float64(float32(f))
		}
	}
}

func (a *ArithNode) evalDecimal(x, y, out *Vec, n int, live Bits) error {
	scale := a.T.(*arrow.Decimal128Type).Scale
	out.Small = a.evalNarrow(x, y, n, scale)
	if out.Small != nil {
		return nil
	}
	xd, xscale := decimals(x)
	yd, yscale := decimals(y)
	out.Decs = make([]decimal128.Num, n)
	f := mulDec
	if a.Op != expr.Mul {
		f = aligned(decimalOps[a.Op], xscale, yscale, scale)
	}
	return run(a, out, live, xd, yd, out.Decs, x.Step(), y.Step(), f)
}

// evalNarrow is the 64-bit fast path for decimal arithmetic. It returns nil if the operands' ranges allow an overflow.
func (a *ArithNode) evalNarrow(x, y *Vec, n int, scale int32) []int64 {
	xd, xscale := narrowDecimals(x)
	yd, yscale := narrowDecimals(y)
	if xd == nil || yd == nil || a.Op == expr.Mod {
		return nil
	}

	xs := x.Step()
	ys := y.Step()
	out := make([]int64, n)
	if a.Op == expr.Mul {
		if hi, lo := mathbits.Mul64(MagnitudeOf(xd), MagnitudeOf(yd)); hi != 0 || lo > math.MaxInt64 {
			return nil
		}
		for i := range out {
			out[i] = xd[i&xs] * yd[i&ys]
		}
		return out
	}

	fx, okX := factor(xd, scale-xscale)
	fy, okY := factor(yd, scale-yscale)
	if !okX || !okY {
		return nil
	}

	if a.Op == expr.Sub {
		fy = -fy
	}

	for i := range out {
		out[i] = xd[i&xs]*fx + yd[i&ys]*fy
	}

	return out
}

// narrowDecimals returns integers and decimals as unscaled 64-bit values with their scale, or
// nil if they do not fit.
func narrowDecimals(v *Vec) ([]int64, int32) {
	if t, ok := v.Typ.(*arrow.Decimal128Type); ok {
		return v.Narrow(), t.Scale
	}
	if PhysicalOf(v.Typ) == PhysicalInt && Family(v.Typ) == "number" {
		return v.Ints, 0
	}
	return nil, 0
}

// factor returns 10^digits, and whether all values times that factor stay below 2^62, so that
// two such products can be added.
func factor(values []int64, digits int32) (int64, bool) {
	if digits < 0 || digits > 18 {
		return 0, false
	}
	f := int64(Pow10[digits].LowBits())
	hi, lo := mathbits.Mul64(MagnitudeOf(values), uint64(f))
	return f, hi == 0 && lo < 1<<62
}

type decimalOp func(x, y decimal128.Num) (decimal128.Num, bool)

var decimalOps = map[expr.Op]decimalOp{
	expr.Add: addDec,
	expr.Sub: func(x, y decimal128.Num) (decimal128.Num, bool) { return addDec(x, y.Negate()) },
	expr.Mod: func(x, y decimal128.Num) (decimal128.Num, bool) {
		if y.Sign() == 0 {
			return y, true
		}
		_, rem := x.Div(y)
		return rem, true
	},
}

// aligned wraps a decimal operator so that it first converts both operands to the result's scale.
func aligned(op decimalOp, xscale, yscale, scale int32) decimalOp {
	if xscale == scale && yscale == scale {
		return op
	}
	return func(x, y decimal128.Num) (decimal128.Num, bool) {
		x, okX := rescale(x, xscale, scale)
		y, okY := rescale(y, yscale, scale)
		r, ok := op(x, y)
		return r, ok && okX && okY
	}
}

// zeroAsNull returns v with nulls in place of zeros.
func zeroAsNull(v *Vec) *Vec {
	c := *v
	n := v.N
	if v.One {
		n = 1
	}
	zeros := Fill(n, func(i int) bool { return isZero(v, i) })
	if zeros.none() {
		return v
	}
	c.Valid = minus(v.Valid, zeros, n)
	return &c
}

func isZero(v *Vec, i int) bool {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return v.Ints[i] == 0
	case PhysicalUint:
		return v.Uints[i] == 0
	case PhysicalFloat:
		return v.Floats[i] == 0
	}
	return v.Decimals()[i].Sign() == 0
}

// negNode computes -x, or abs(x) if onlyNegative is set.
type negNode struct {
	x            Node
	onlyNegative bool
	e            *expr.Expr // for errors
}

func (n *negNode) Typ() arrow.DataType { return n.x.Typ() }

func (n *negNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := n.x.Eval(b, live)
	if err != nil {
		return nil, err
	}

	out := &Vec{Typ: x.Typ, N: x.N, One: x.One, Valid: x.Valid}
	switch PhysicalOf(x.Typ) {
	case PhysicalFloat:
		out.Floats = Convert(x.Floats, func(f float64) float64 {
			if n.onlyNegative {
				return math.Abs(f)
			}
			return -f
		})
	case PhysicalDec:
		out.Decs = Convert(x.Decimals(), func(d decimal128.Num) decimal128.Num {
			if n.onlyNegative && d.Sign() >= 0 {
				return d
			}
			return d.Negate()
		})
	case PhysicalInt:
		out.Ints = make([]int64, len(x.Ints))
		for i, v := range x.Ints {
			if v == math.MinInt64 && isLive(out, i, live) {
				return nil, Overflow(n.e.String(), x.Typ)
			}
			if n.onlyNegative && v >= 0 {
				v = -v
			}
			out.Ints[i] = -v
		}
	case PhysicalUint: // reached only by abs
		out.Uints = x.Uints
	}

	return out, nil
}

// arithType returns the type of x op y, or nil if the operation does not exist for these
// types.
func arithType(op expr.Op, x, y arrow.DataType) arrow.DataType {
	if x.ID() == arrow.DATE32 || y.ID() == arrow.DATE32 {
		return dateArithType(op, x, y)
	}

	if Family(x) != "number" || Family(y) != "number" {
		return nil
	}

	xl := PhysicalOf(x)
	yl := PhysicalOf(y)
	switch {
	case xl == PhysicalFloat || yl == PhysicalFloat:
		return widerFloat(x, y)
	case op == expr.Div:
		return arrow.PrimitiveTypes.Float64
	case xl == PhysicalInt && yl == PhysicalInt:
		return arrow.PrimitiveTypes.Int64
	case xl == PhysicalUint && yl == PhysicalUint:
		return arrow.PrimitiveTypes.Uint64
	}

	return decimalArithType(op, asDecimalType(x), asDecimalType(y))
}

// dateArithType returns the result type for date ± days and for date - date (days), or nil for other operations.
func dateArithType(op expr.Op, x, y arrow.DataType) arrow.DataType {
	xDate := x.ID() == arrow.DATE32
	yDate := y.ID() == arrow.DATE32
	xDays := PhysicalOf(x) == PhysicalInt && Family(x) == "number"
	yDays := PhysicalOf(y) == PhysicalInt && Family(y) == "number"
	switch {
	case op == expr.Sub && xDate && yDate:
		return arrow.PrimitiveTypes.Int64
	case (op == expr.Add || op == expr.Sub) && xDate && yDays, op == expr.Add && xDays && yDate:
		return arrow.FixedWidthTypes.Date32
	}
	return nil
}

func widerFloat(x, y arrow.DataType) arrow.DataType {
	if x.ID() == arrow.FLOAT64 || y.ID() == arrow.FLOAT64 {
		return arrow.PrimitiveTypes.Float64
	}
	return arrow.PrimitiveTypes.Float32
}

// decimalArithType returns the result type of decimal arithmetic, as in PostgreSQL and DuckDB. A sum has one digit more than
// the larger operand; a product adds up the operands' precisions and scales.
func decimalArithType(op expr.Op, x, y *arrow.Decimal128Type) arrow.DataType {
	if op == expr.Mul {
		if x.Scale+y.Scale > MaxDigits {
			return nil
		}
		return DecimalType(x.Precision+y.Precision, x.Scale+y.Scale)
	}
	scale := max(x.Scale, y.Scale)
	whole := max(x.Precision-x.Scale, y.Precision-y.Scale)
	return DecimalType(whole+scale+1, scale)
}
