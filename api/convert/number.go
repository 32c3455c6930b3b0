package convert

import (
	"math"
	"math/bits"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	maxDigits   = 38 // the largest precision of a decimal
	int64Digits = 18 // the largest precision that fits 64 bits
)

// Hugeint is DuckDB's 128-bit integer. Arrow represents it as DECIMAL(38,0), and only the identity of this pointer
// distinguishes the two.
var Hugeint arrow.DataType = &arrow.Decimal128Type{Precision: maxDigits}

// exactType describes an integer or decimal type.
type exactType struct {
	id               arrow.Type
	isInteger        bool
	isPlainNumeric   bool
	precision, scale int32
	least, most      decimal128.Num // unscaled
}

func exactTypeOf(of arrow.DataType) *exactType {
	t := &exactType{id: of.ID(), isInteger: isInteger(of), isPlainNumeric: schema.IsPlainNumeric(of)}
	unusedBits := 64 - of.(arrow.FixedWidthDataType).BitWidth()
	switch d, isDecimal := of.(*arrow.Decimal128Type); {
	case of == Hugeint:
		t.least = decimal128.New(math.MinInt64, 0)
		t.most = decimal128.New(math.MaxInt64, math.MaxUint64)
	case isDecimal:
		t.precision = d.Precision
		t.scale = d.Scale
		t.most = tenTo(d.Precision).Sub(decimal128.FromU64(1))
		t.least = t.most.Negate()
	case arrow.IsUnsignedInteger(t.id):
		t.most = decimal128.FromU64(math.MaxUint64 >> unusedBits)
	default:
		t.least = decimal128.FromI64(math.MinInt64 >> unusedBits)
		t.most = decimal128.FromI64(math.MaxInt64 >> unusedBits)
	}
	return t
}

func (t *exactType) holds(v decimal128.Num) bool { return !v.Less(t.least) && !t.most.Less(v) }

// roundsTo reports whether the rules round a number that has more fractional digits than a type.
func (r Rules) roundsTo(t *exactType) bool {
	return r.Mode == Cast || (r.Mode == Assign && !t.isPlainNumeric)
}

func tenTo(digits int32) decimal128.Num { return decimal128.GetScaleMultiplier(int(digits)) }

// numberFunc returns the conversion between two number types, or nil.
func (r Rules) numberFunc(from, to arrow.DataType) Func {
	switch {
	case isFloat(from) && isFloat(to):
		t := floatTypes[to.ID()]
		return func(v Value) (Value, error) { return r.fitFloat(v.Float(), t) }
	case isFloat(from):
		return r.floatToExact(floatTypes[from.ID()], exactTypeOf(to))
	case isFloat(to):
		return r.exactToFloat(exactTypeOf(from), to)
	}

	scale := exactTypeOf(from).scale
	t := exactTypeOf(to)
	return func(v Value) (Value, error) {
		moved, isExact, fits := rescale(v.Decimal(), t.scale-scale)
		if !isExact && !r.roundsTo(t) {
			return Value{}, ErrInexact
		}
		return Decimal(moved), unless(fits && t.holds(moved), ErrRange)
	}
}

// Rescale converts an unscaled decimal from one scale to another, rounded half away from zero. It reports whether the
// result fits 128 bits.
func Rescale(n decimal128.Num, from, to int32) (decimal128.Num, bool) {
	moved, _, fits := rescale(n, to-from)
	return moved, fits
}

// rescale returns n times 10^by.
func rescale(n decimal128.Num, by int32) (_ decimal128.Num, isExact, fits bool) {
	v := Decimal(n)
	isSmall := v.isInt64() && -int64Digits <= by && by <= int64Digits
	switch {
	case by == 0:
		return n, true, true
	case isSmall && by > 0:
		return n.Mul(tenTo(by)), true, true
	case isSmall:
		unit := int64(tenTo(-by).LowBits())
		rest := v.Int() % unit
		return decimal128.FromI64(v.Int()/unit + rest/(unit/2)), rest == 0, true
	case 0 < by && by < maxDigits && n.Less(tenTo(maxDigits-by)) && n.Greater(tenTo(maxDigits-by).Negate()):
		return n.Mul(tenTo(by)), true, true
	case -int64Digits <= by && by < 0:
		quotient, isExact := divideRounded(n, tenTo(-by).LowBits())
		return quotient, isExact, true
	}
	digits, _ := ScanNumeral(n.BigInt().String())
	moved, fits := digits.unscaled(int(by))
	return moved, !digits.exceedsScale(int(by)), fits
}

// divideRounded divides by an even number, and rounds half away from zero.
func divideRounded(n decimal128.Num, unit uint64) (_ decimal128.Num, isExact bool) {
	magnitude := n.Abs()
	high, rest := bits.Div64(0, uint64(magnitude.HighBits()), unit)
	low, rest := bits.Div64(rest, magnitude.LowBits(), unit)
	quotient := decimal128.New(int64(high), low).Add(decimal128.FromU64(rest / (unit / 2)))
	if n.Sign() < 0 {
		quotient = quotient.Negate()
	}
	return quotient, rest == 0
}

// fitFloat rounds f to a float type.
func (r Rules) fitFloat(f float64, t *floatType) (Value, error) {
	rounded := t.nearest(f)
	switch {
	case rounded == f || math.IsNaN(f):
	case math.IsInf(rounded, 0), rounded == 0 && r.Mode != Cast:
		return Value{}, ErrRange
	case r.Mode == Exact:
		return Value{}, ErrInexact
	}
	return Float(rounded), nil
}

// floatToExact returns the conversion from a float to an integer or a decimal. The mode Exact has none to a decimal,
// because the exact value of a float is rarely its printed value.
func (r Rules) floatToExact(from *floatType, to *exactType) Func {
	switch {
	case to.isInteger:
		return func(v Value) (Value, error) {
			whole := math.RoundToEven(v.Float())
			if r.Mode == Exact && whole != v.Float() {
				return Value{}, ErrInexact
			}
			return to.fromWhole(whole)
		}
	case r.Mode == Assign && to.isPlainNumeric:
		return func(v Value) (Value, error) {
			text := strconv.FormatFloat(v.Float(), 'e', from.sureDigits-1, 64) // as in PostgreSQL
			if n, _ := ScanNumeral(text); n.exceedsScale(int(to.scale)) {
				return Value{}, ErrInexact
			}
			return to.fromDigits(text, to.scale)
		}
	case r.Mode == Assign:
		return func(v Value) (Value, error) { return to.fromDigits(from.decimalDigits(v.Float(), to.scale), to.scale) }
	case r.Mode == Exact:
		return nil
	}

	factor := floatTenTo(to.scale) // DuckDB scales in floating point
	limit := floatTenTo(to.precision)
	return func(v Value) (Value, error) {
		whole := math.Round(v.Float() * factor)
		if math.Abs(whole) >= limit {
			return Value{}, ErrRange
		}
		return to.fromWhole(whole)
	}
}

// floatTenTo returns the float nearest to a power of ten, which math.Pow10 misses for some exponents.
func floatTenTo(exponent int32) float64 { return DecimalFloat(decimal128.FromU64(1), -exponent) }

// fromWhole returns a whole number as an unscaled value of the type.
func (t *exactType) fromWhole(f float64) (Value, error) {
	switch magnitude := math.Abs(f); {
	case magnitude < 1<<63:
		v := Int(int64(f))
		return v, unless(t.holds(v.Decimal()), ErrRange)
	case magnitude < 1<<127:
		return t.fromDigits(strconv.FormatFloat(f, 'f', 0, 64), 0)
	}
	return Value{}, ErrRange // also NaN
}

// fromDigits returns a printed float times 10^scale as an unscaled value of the type.
func (t *exactType) fromDigits(text string, scale int32) (Value, error) {
	n, isFinite := ScanNumeral(text)
	v, fits := n.unscaled(int(scale))
	return Decimal(v), unless(isFinite && fits && t.holds(v), ErrRange)
}

// decimalDigits returns the number that a float stands for in a decimal column. As in PostgreSQL, that is its 15
// reliable digits (6 of a REAL), so 1.005e0 rounds up although its binary value is smaller. A column that stores all
// these digits gets the remaining digits, too.
func (t *floatType) decimalDigits(f float64, scale int32) string {
	if t.id == arrow.FLOAT16 { // a REAL in SQL
		t = floatTypes[arrow.FLOAT32]
	}
	if math.Abs(f) >= math.Pow10(t.sureDigits-1-int(scale)) {
		return strconv.FormatFloat(f, 'e', -1, t.bitSize)
	}
	return strconv.FormatFloat(f, 'e', t.sureDigits-1, 64)
}

// exactToFloat returns the conversion from an integer or a decimal to a float.
func (r Rules) exactToFloat(from *exactType, to arrow.DataType) Func {
	t := floatTypes[to.ID()]
	switch {
	case r.isRounding:
		return func(v Value) (Value, error) { return Float(t.nearest(DecimalFloat(v.Decimal(), from.scale))), nil }
	case r.Mode != Cast:
	case t.id == arrow.FLOAT32 && from.id == arrow.UINT64: // rounds only once
		return func(v Value) (Value, error) { return Float(float64(float32(v.Uint()))), nil }
	case t.id == arrow.FLOAT32 && from.id != arrow.DECIMAL128:
		return func(v Value) (Value, error) { return Float(float64(float32(v.Int()))), nil }
	default:
		return func(v Value) (Value, error) { return r.fitFloat(DecimalFloat(v.Decimal(), from.scale), t) }
	}

	parse := r.floatParser(to)
	most := int64(1) << t.mantissaBits
	return func(v Value) (Value, error) {
		fitsMantissa := v.isInt64() && -most <= v.Int() && v.Int() <= most
		if from.scale == 0 && fitsMantissa {
			return Float(float64(v.Int())), nil
		}
		if r.isTypeChange && from.scale == 0 {
			return Value{}, ErrInexact
		}
		text := schema.DecimalText(v.Decimal(), from.scale)
		f, err := parse(text)
		if err != nil || r.Mode != Exact || !from.isInteger {
			return f, err
		}
		return f, unless(strconv.FormatFloat(f.Float(), 'f', 0, 64) == text, ErrInexact)
	}
}

// DecimalFloat returns the float64 nearest to a decimal. Like DuckDB, it converts the halves of a 128-bit integer
// separately.
func DecimalFloat(n decimal128.Num, scale int32) float64 {
	v := Decimal(n)
	isExactFloat := v.isInt64() && -1<<53 < v.Int() && v.Int() < 1<<53
	switch {
	case isExactFloat && 0 <= scale && scale <= 22:
		return float64(v.Int()) / math.Pow10(int(scale)) // both are exact, so the quotient is rounded once
	case scale == 0 && v.isInt64():
		return float64(v.Int())
	case scale == 0 && v.high == -1:
		return -float64(^v.low) - 1
	case scale == 0:
		return float64(v.low) + float64(v.high)*(1<<64)
	}
	f, _ := strconv.ParseFloat(n.BigInt().String()+"e"+strconv.Itoa(int(-scale)), 64)
	return f
}
