package eval

import (
	"math"
	mathbits "math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// evalUnchecked computes integers without a check for each row, and reports whether the ranges of the operands have
// allowed that. If not, out has arbitrary values.
func (a *ArithNode) evalUnchecked(x, y *Vec, out []int64) bool {
	if !arrow.IsInteger(a.T.ID()) {
		return false
	}
	if a.divides() {
		isPositiveConstant := y.One && y.Ints[0] > 0
		if isPositiveConstant {
			divide(a.Op, x.Ints[:len(out)], y.Ints[0], out)
		}
		return isPositiveConstant
	}

	mostX := MagnitudeOf(x.Ints)
	mostY := MagnitudeOf(y.Ints)
	most, carry := mathbits.Add64(mostX, mostY, 0)
	if a.Op == expr.Mul {
		carry, most = mathbits.Mul64(mostX, mostY)
	}
	if carry != 0 || most > math.MaxInt64 {
		return false
	}
	combine(a.Op, x.Ints, y.Ints, out, x.Step(), y.Step())
	lo, hi := Limits(a.T)
	return within(out, lo, hi)
}

// combine adds, subtracts or multiplies. xs and ys are results of Vec.Step.
func combine[T int64 | float64](op expr.Op, x, y, out []T, xs, ys int) {
	switch op {
	case expr.Add:
		for i := range out {
			out[i] = x[i&xs] + y[i&ys]
		}
	case expr.Sub:
		for i := range out {
			out[i] = x[i&xs] - y[i&ys]
		}
	case expr.Mul:
		for i := range out {
			out[i] = x[i&xs] * y[i&ys]
		}
	}
}

// divide computes the quotients or the remainders of a division by a positive constant. For operands of 32 bits, it
// multiplies by the inverse. Source: Lemire, Kaser and Kurz, "Faster Remainder by Direct Computation".
func divide(op expr.Op, dividends []int64, divisor int64, out []int64) {
	out = out[:len(dividends)]
	isSmall := 1 < divisor && divisor <= math.MaxUint32 && within(dividends, 0, math.MaxUint32)
	inverse := math.MaxUint64/uint64(divisor) + 1
	switch {
	case isSmall && op == expr.Mod:
		for i, x := range dividends {
			remainder, _ := mathbits.Mul64(inverse*uint64(x), uint64(divisor))
			out[i] = int64(remainder)
		}
	case isSmall:
		for i, x := range dividends {
			quotient, _ := mathbits.Mul64(inverse, uint64(x))
			out[i] = int64(quotient)
		}
	case op == expr.Mod:
		for i, x := range dividends {
			out[i] = x % divisor
		}
	default:
		for i, x := range dividends {
			out[i] = x / divisor
		}
	}
}
