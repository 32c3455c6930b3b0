package eval

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// numberArgument binds the first argument of a call, which must be a number.
func (b *Binder) numberArgument(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case FamilyOf(x.Typ()) != Numbers:
		return nil, wrongArgument(e, x.Typ(), "a number", "DOUBLE")
	case IsNull(x) || arrow.IsUnsignedInteger(x.Typ().ID()):
		return nil, unsupported(e, "does not support a null constant or an unsigned integer here")
	}
	return x, nil
}

// round binds round(x) and round(x, digits). Halves are rounded away from zero, except that pg_round rounds floats to
// even.
func (b *Binder) round(e *expr.Expr) (Node, error) {
	const maxDigits = 22 // higher powers of ten are not exact as a DOUBLE
	x, err := b.numberArgument(e)
	digits := 0
	if err == nil && len(e.Args) == 2 {
		digits, err = b.intArgument(e, 1, integer, 0, maxDigits)
	}
	if err != nil {
		return nil, err
	}

	t := x.Typ()
	switch {
	case IsInteger(t):
		return b.Cast(x, t)
	case isDecimal(t):
		return b.Cast(x, DecimalType(digitsOf(t), min(int32(digits), ScaleOf(t))))
	case e.Name == "pg_round":
		return b.floatFunction(x, math.RoundToEven)
	}

	factor := math.Pow10(digits)
	return b.floatFunction(x, func(f float64) float64 {
		if rounded := math.Round(f*factor) / factor; !math.IsInf(rounded, 0) && !math.IsNaN(rounded) {
			return rounded
		}
		return f
	})
}

// floatFunction applies f to a FLOAT or DOUBLE. The result has the same type.
func (b *Binder) floatFunction(x Node, f func(float64) float64) (Node, error) {
	apply := f
	if x.Typ().ID() == arrow.FLOAT32 {
		apply = func(v float64) float64 { return float64(float32(f(v))) }
	}
	return b.infallible(x, x.Typ(), func(x, out *Vec) { out.Floats = Convert(x.Floats, apply) })
}

// floorOrCeil binds floor(x) and ceil(x). An integer becomes a DOUBLE.
func (b *Binder) floorOrCeil(e *expr.Expr) (Node, error) {
	x, err := b.numberArgument(e)
	if err != nil {
		return nil, err
	}

	t := x.Typ()
	switch {
	case IsInteger(t):
		return b.Cast(x, double)
	case !isDecimal(t) && e.Name == "floor":
		n, err := b.infallible(x, t, func(x, out *Vec) { out.Floats = floors(x.Floats, 1) })
		if f, ok := n.(*funcNode); ok {
			f.grain = epochGrain(x)
		}
		return n, err
	case !isDecimal(t):
		return b.infallible(x, t, func(x, out *Vec) { out.Floats = floors(x.Floats, -1) })
	}

	direction := map[string]int{"floor": -1, "ceil": 1}[e.Name]
	return b.infallible(x, DecimalType(digitsOf(t), 0), func(x, out *Vec) { roundDecimals(x, out, direction) })
}

// floors rounds down for the sign 1, and up for -1. A direct call of math.Floor is one instruction.
func floors(values []float64, sign float64) []float64 {
	rounded := make([]float64, len(values))
	for i, v := range values {
		rounded[i] = sign * math.Floor(sign*v)
	}
	return rounded
}

// roundDecimals rounds to whole numbers: down for the direction -1, and up for 1.
func roundDecimals(x, out *Vec, direction int) {
	unit := Pow10[ScaleOf(x.Typ)]
	if small := x.Narrow(); small != nil && fitsInt64(unit) {
		toward := int64(-direction)
		out.Small = Convert(small, func(v int64) int64 {
			whole := v / int64(unit.LowBits())
			if v%int64(unit.LowBits())*toward < 0 {
				whole -= toward
			}
			return whole
		})
		return
	}

	out.Decs = Convert(x.Decimals(), func(v decimal128.Num) decimal128.Num {
		whole, _ := convert.Rescale(v, ScaleOf(x.Typ), 0)
		if v.Sub(whole.Mul(unit)).Sign() == direction {
			return whole.Add(decimal128.FromI64(int64(direction)))
		}
		return whole
	})
	out.addNarrow()
}
