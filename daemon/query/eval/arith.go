package eval

import (
	"cmp"
	"math"
	"math/big"
	mathbits "math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// Integers are computed in the common type of the operands, and decimals in at most 38 digits. A result that does not
// fit its type is an error, as is a remainder or an integer division by zero. Floats follow IEEE 754: a division by
// zero returns infinity or NaN.

// ArithNode computes X Op Y, with a result of type T. The operands have that type too, except for decimals and dates.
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

	out, n := result(a.T, x, y)
	if a.mayDivideByZero(y) {
		for i := range n {
			if isZero(y, i&y.Step()) && isLive(out, i, live) {
				return nil, divisionByZero(a.e)
			}
		}
	}

	switch PhysicalOf(a.T) {
	case PhysicalInt:
		out.Ints = make([]int64, n)
		if !a.evalUnchecked(x, y, out.Ints) {
			err = run(a, out, live, x.Ints, y.Ints, out.Ints, x.Step(), y.Step(), a.intOp())
		}
	case PhysicalUint:
		out.Uints = make([]uint64, n)
		err = run(a, out, live, x.Uints, y.Uints, out.Uints, x.Step(), y.Step(), uintOps[a.Op])
	case PhysicalDec:
		err = a.evalDecimal(x, y, out, n, live)
	case PhysicalFloat:
		out.Floats = make([]float64, n)
		evalFloats(a.Op, x, y, out.Floats)
		roundTo(a.T, out.Floats)
		if a.e.Op == expr.Call { // see postgresFunction
			err = a.checkFloats(x, y, out, live)
		}
	}
	return out, err
}

func (a *ArithNode) divides() bool { return a.Op == expr.Mod || a.Op == expr.IntDiv }

// mayDivideByZero reports whether the rows of the right operand must be checked for zeros.
func (a *ArithNode) mayDivideByZero(y *Vec) bool {
	if !a.divides() || PhysicalOf(a.T) == PhysicalFloat {
		return false
	}
	return !y.One || isZero(y, 0)
}

// run applies the arithmetic operator f to x and y, row by row. An overflow is an error, except in null rows and rows
// outside live.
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

// intOp returns the operator for integers and dates, which checks the range of the result type.
func (a *ArithNode) intOp() func(x, y int64) (int64, bool) {
	f := intOps[a.Op]
	lo, hi := Limits(a.T)
	switch {
	case a.T.ID() == arrow.DATE32:
		return movesDate(f, a.X.Typ().ID() == arrow.DATE32)
	case a.Op == expr.Mod:
		return func(x, y int64) (int64, bool) { return x % cmp.Or(y, 1), x != lo || y != -1 }
	case a.Op == expr.IntDiv:
		return func(x, y int64) (int64, bool) { return x / cmp.Or(y, 1), x != lo || y != -1 }
	case a.T.ID() == arrow.INT64:
		return f
	}

	return func(x, y int64) (int64, bool) {
		r, ok := f(x, y)
		return r, ok && lo <= r && r <= hi
	}
}

// movesDate wraps the addition or subtraction f for a date and a number of days. Infinity stays infinite.
func movesDate(f func(x, y int64) (int64, bool), dateFirst bool) func(x, y int64) (int64, bool) {
	return func(x, y int64) (int64, bool) {
		day := y
		if dateFirst {
			day = x
		}
		if isInfinite(date, day) {
			return day, true
		}

		r, _ := f(x, y)
		return r, r == int64(int32(r)) && !isInfinite(date, r)
	}
}

// Overflow returns the error for an expression, given as text, whose result does not fit type t.
func Overflow(text string, t arrow.DataType) error {
	return fault.Errorf(fault.InvalidArgument, "%s overflows %s", text, TypeText(t)).WithState(fault.OutOfRange).
		WithHint("cast an operand to a wider type, such as BIGINT, DECIMAL(38,2) or DOUBLE")
}

func divisionByZero(e *expr.Expr) error {
	return fault.Errorf(fault.InvalidArgument, "%s: division by zero", e).WithState(fault.DivisionByZero).
		WithHint("test the divisor with CASE WHEN")
}

var intOps = map[expr.Op]func(x, y int64) (int64, bool){
	expr.Add: AddInt,
	expr.Sub: func(x, y int64) (int64, bool) { s := x - y; return s, (x^y)&(x^s) >= 0 },
	expr.Mul: MulInt,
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
	return p, x == 0 || (p/x == y && !(x == -1 && y == math.MinInt64))
}

var uintOps = map[expr.Op]func(x, y uint64) (uint64, bool){
	expr.Add: func(x, y uint64) (uint64, bool) { s, c := mathbits.Add64(x, y, 0); return s, c == 0 },
	expr.Sub: func(x, y uint64) (uint64, bool) { s, c := mathbits.Sub64(x, y, 0); return s, c == 0 },
	expr.Mul: func(x, y uint64) (uint64, bool) { hi, lo := mathbits.Mul64(x, y); return lo, hi == 0 },
	expr.Mod: func(x, y uint64) (uint64, bool) { return x % cmp.Or(y, 1), true },

	expr.IntDiv: func(x, y uint64) (uint64, bool) { return x / cmp.Or(y, 1), true },
}

func evalFloats(op expr.Op, x, y *Vec, out []float64) {
	xs := x.Step()
	ys := y.Step()
	switch op {
	case expr.Div:
		for i := range out {
			out[i] = x.Floats[i&xs] / y.Floats[i&ys]
		}
	case expr.Mod:
		for i := range out {
			out[i] = fmod(x.Floats[i&xs], y.Floats[i&ys])
		}
	default:
		combine(op, x.Floats, y.Floats, out, xs, ys)
	}
}

// fmod is math.Mod with the NaN of C's fmod, whose sign shows in a cast to VARCHAR.
func fmod(x, y float64) float64 {
	if r := math.Mod(x, y); !math.IsNaN(r) {
		return r
	}
	product := x * y
	return product / product
}

// roundTo rounds values to the width of the float type t. For a single operation on FLOAT values, the result is the
// same as that of 32-bit arithmetic.
func roundTo(t arrow.DataType, values []float64) {
	if t.ID() == arrow.FLOAT32 {
		for i, f := range values {
			values[i] = float64(float32(f))
		}
	}
}

func (a *ArithNode) evalDecimal(x, y, out *Vec, n int, live Bits) error {
	lo, hi := Limits(a.T)
	if small := a.evalNarrow(x, y, n, ScaleOf(a.T)); small != nil && within(small, lo, hi) {
		out.Small = small
		return nil
	}

	xd, xscale := decimals(x)
	yd, yscale := decimals(y)
	f := mulDec
	if a.Op != expr.Mul {
		f = aligned(decimalOps[a.Op], xscale, yscale, a.T)
	}

	out.Decs = make([]decimal128.Num, n)
	return run(a, out, live, xd, yd, out.Decs, x.Step(), y.Step(), func(x, y decimal128.Num) (decimal128.Num, bool) {
		r, ok := f(x, y)
		return r, ok && fitsType(r, a.T)
	})
}

// evalNarrow is the 64-bit fast path for decimal arithmetic. It returns nil if the operands' ranges allow an overflow.
func (a *ArithNode) evalNarrow(x, y *Vec, n int, scale int32) []int64 {
	xd, xscale := narrowDecimals(x)
	yd, yscale := narrowDecimals(y)
	if xd == nil || yd == nil || a.divides() {
		return nil
	}

	xs := x.Step()
	ys := y.Step()
	out := make([]int64, n)
	if a.Op == expr.Mul {
		if hi, lo := mathbits.Mul64(MagnitudeOf(xd), MagnitudeOf(yd)); hi != 0 || lo > math.MaxInt64 {
			return nil
		}
		combine(expr.Mul, xd, yd, out, xs, ys)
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
	if PhysicalOf(v.Typ) == PhysicalInt && IsInteger(v.Typ) {
		return v.Ints, 0
	}
	return nil, 0
}

// factor returns 10^digits, and whether all values times that factor stay below 2^62, so that
// two such products can be added.
func factor(values []int64, digits int32) (int64, bool) {
	f, ok := TenTo(digits)
	hi, lo := mathbits.Mul64(MagnitudeOf(values), uint64(f))
	return f, ok && hi == 0 && lo < 1<<62
}

type decimalOp func(x, y decimal128.Num) (decimal128.Num, bool)

var decimalOps = map[expr.Op]decimalOp{
	expr.Add: addDec,
	expr.Sub: subDec,
	expr.Mod: dividing((*big.Int).Rem),

	expr.IntDiv: dividing((*big.Int).Quo),
}

func dividing(op func(result, x, y *big.Int) *big.Int) decimalOp {
	return func(x, y decimal128.Num) (decimal128.Num, bool) {
		if y.Sign() == 0 {
			return y, true
		}
		return fromBig(op(new(big.Int), x.BigInt(), y.BigInt()))
	}
}

// aligned wraps a decimal operator so that it first converts both operands to the result type t, which holds them.
func aligned(op decimalOp, xscale, yscale int32, t arrow.DataType) decimalOp {
	scale := ScaleOf(t)
	return func(x, y decimal128.Num) (decimal128.Num, bool) {
		x, _ = convert.Rescale(x, xscale, scale)
		y, _ = convert.Rescale(y, yscale, scale)
		return op(x, y)
	}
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

	out := &Vec{Typ: n.Typ(), N: x.N, One: x.One, Valid: x.Valid}
	fits := true
	switch PhysicalOf(x.Typ) {
	case PhysicalFloat:
		out.Floats, _ = negate(n, x, live, x.Floats, math.Signbit, func(f float64) (float64, bool) { return -f, true })
	case PhysicalDec:
		out.Decs, fits = negate(n, x, live, x.Decimals(), func(d decimal128.Num) bool { return d.Sign() < 0 },
			func(d decimal128.Num) (decimal128.Num, bool) { return subDec(decimal128.Num{}, d) })
	case PhysicalInt:
		lo, hi := Limits(x.Typ)
		out.Ints, fits = negate(n, x, live, x.Ints, func(v int64) bool { return v < 0 }, func(v int64) (int64, bool) {
			return -v, -hi <= v && lo <= -v
		})
	case PhysicalUint:
		out.Uints, fits = negate(
			n, x, live, x.Uints, func(uint64) bool { return false }, func(v uint64) (uint64, bool) { return 0, v == 0 },
		)
	}

	if !fits {
		return nil, Overflow(n.e.String(), out.Typ)
	}
	return out, nil
}

// negate applies minus to the values of x that n negates, and reports whether the results of all live rows fit.
func negate[T any](
	n *negNode, x *Vec, live Bits, values []T, isNegative func(T) bool, minus func(T) (T, bool),
) ([]T, bool) {
	out := slices.Clone(values)
	for i, v := range values {
		if n.onlyNegative && !isNegative(v) {
			continue
		}
		negated, fits := minus(v)
		if !fits && isLive(x, i, live) {
			return nil, false
		}
		out[i] = negated
	}
	return out, true
}
