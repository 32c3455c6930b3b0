package assign

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// IsNumber reports whether t is an integer, decimal or float type.
func IsNumber(t arrow.DataType) bool { return isExact(t) || arrow.IsFloating(t.ID()) }

func isExact(t arrow.DataType) bool { return arrow.IsInteger(t.ID()) || t.ID() == arrow.DECIMAL128 }

func scaleOf(t arrow.DataType) int {
	if d, ok := t.(*arrow.Decimal128Type); ok {
		return int(d.Scale)
	}
	return 0
}

// numberConverter returns the converter to a number type, or nil. Digits are rounded as text, which is exact for all
// types.
func numberConverter(a arrow.Array, to arrow.DataType) converter {
	switch from := a.DataType(); {
	case from.ID() == arrow.STRING:
		return func(out *eval.Vec, i int) error { return putNumber(out, i, plainNumber(a.(*array.String).Value(i))) }
	case from.ID() == arrow.BOOL:
		digits := map[bool]string{false: "0", true: "1"}
		return func(out *eval.Vec, i int) error { return putNumber(out, i, digits[a.(*array.Boolean).Value(i)]) }
	case arrow.IsFloating(from.ID()):
		return floatConverter(eval.VecOf(a), to)
	case isExact(from) && isExact(to) && scaleOf(from) == scaleOf(to):
		x := eval.VecOf(a)
		return func(out *eval.Vec, i int) error { return putUnscaled(out, i, unscaled(x, i)) }
	case isExact(from) || from.ID() == arrow.DECIMAL256:
		text := schema.TextOf(a)
		return func(out *eval.Vec, i int) error { return putNumber(out, i, string(text(nil, i))) }
	}
	return nil
}

func floatConverter(x *eval.Vec, to arrow.DataType) converter {
	return func(out *eval.Vec, i int) error {
		switch f := x.Floats[i]; {
		case arrow.IsFloating(to.ID()):
			return putFloat(out, i, f)
		case math.IsNaN(f) || math.IsInf(f, 0):
			return errRange
		case arrow.IsInteger(to.ID()):
			return putNumber(out, i, strconv.FormatFloat(f, 'f', 0, 64)) // half to even
		default:
			return putNumber(out, i, decimalDigits(f, x.Typ, scaleOf(to)))
		}
	}
}

// decimalDigits returns the number that a float stands for in a decimal column. As in PostgreSQL, that is its 15
// reliable digits (6 of a REAL), so 1.005e0 rounds up although its binary value is smaller. A column that stores all
// these digits gets the remaining digits, too.
func decimalDigits(f float64, t arrow.DataType, scale int) string {
	bits := 32
	reliable := 6
	if t.ID() == arrow.FLOAT64 {
		bits = 64
		reliable = 15
	}
	if math.Abs(f) >= math.Pow10(reliable-1-scale) {
		return strconv.FormatFloat(f, 'e', -1, bits)
	}
	return strconv.FormatFloat(f, 'e', reliable-1, 64)
}

func unscaled(x *eval.Vec, i int) decimal128.Num {
	switch eval.PhysicalOf(x.Typ) {
	case eval.PhysicalInt:
		return decimal128.FromI64(x.Ints[i])
	case eval.PhysicalUint:
		return decimal128.FromU64(x.Uints[i])
	}
	return x.Decimals()[i]
}

// plainNumber removes the spaces and digit separators from a number's text, and makes 0x1F and 0b101 decimal.
func plainNumber(text string) string {
	text = strings.TrimSpace(text)
	if strings.ContainsAny(text, "xXbB") {
		if n, err := strconv.ParseUint(text, 0, 64); err == nil {
			return strconv.FormatUint(n, 10)
		}
		return ""
	}
	for i := 1; i < len(text)-1; i++ {
		if text[i] == '_' && !isDigits(text[i-1:i]+text[i+1:i+2]) {
			return ""
		}
	}
	if strings.Trim(text, "_") != text {
		return ""
	}
	return strings.ReplaceAll(text, "_", "")
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// putNumber stores a number such as -1.5e3, rounded to the type of out.
func putNumber(out *eval.Vec, i int, text string) error {
	if isExact(out.Typ) {
		v, err := roundDecimal(text, scaleOf(out.Typ))
		if err != nil {
			return err
		}
		return putUnscaled(out, i, v)
	}

	bits := 64
	if out.Typ.ID() == arrow.FLOAT32 {
		bits = 32
	}
	f, err := strconv.ParseFloat(text, bits)
	mantissa, _ := cutExponent(text)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return errSyntax
	case err != nil || (f == 0 && strings.ContainsAny(mantissa, "123456789")):
		return errRange
	}
	return putFloat(out, i, f)
}

func cutExponent(number string) (mantissa, exponent string) {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		return number[:i], number[i+1:]
	}
	return number, "0"
}

// maxDigits is the precision of the widest decimal.
const maxDigits = 38

// roundDecimal parses a number and returns it times 10^scale, rounded half away from zero.
func roundDecimal(text string, scale int) (v decimal128.Num, err error) {
	mantissa, exponent := cutExponent(text)
	mantissa, negative := strings.CutPrefix(mantissa, "-")
	if !negative {
		mantissa = strings.TrimPrefix(mantissa, "+")
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	power, err := strconv.ParseInt(exponent, 10, 32)
	if err != nil || !isDigits(whole+fraction) {
		return v, errSyntax
	}

	digits := strings.TrimLeft(whole+fraction, "0")
	kept := len(digits) - len(fraction) + int(power) + scale
	if digits == "" || kept < 0 {
		return v, nil
	}
	if kept > maxDigits {
		return v, errRange
	}

	digits += strings.Repeat("0", max(0, kept+1-len(digits)))
	for _, digit := range digits[:kept] {
		v = v.Mul(decimal128.FromU64(10)).Add(decimal128.FromU64(uint64(digit - '0')))
	}
	if digits[kept] >= '5' {
		v = v.Add(decimal128.FromU64(1))
	}
	if negative {
		v = v.Negate()
	}
	return v, nil
}

// putUnscaled stores an integer, or a decimal with the scale of out.
func putUnscaled(out *eval.Vec, i int, v decimal128.Num) error {
	switch t := out.Typ.(type) {
	case *arrow.Decimal128Type:
		out.Decs[i] = v
		return inRange(schema.FitsPrecision(v, t.Precision))
	case *arrow.Uint64Type:
		out.Uints[i] = v.LowBits()
		return inRange(v.HighBits() == 0)
	}

	n := int64(v.LowBits())
	out.Ints[i] = n
	bits := out.Typ.(arrow.FixedWidthDataType).BitWidth()
	if arrow.IsUnsignedInteger(out.Typ.ID()) {
		return inRange(v.HighBits() == 0 && n>>bits == 0)
	}
	return inRange(v.HighBits() == n>>(bits-1) && v.HighBits() == n>>63)
}

// putFloat stores the nearest float of out's type. Overflow and underflow are errors.
func putFloat(out *eval.Vec, i int, f float64) error {
	rounded := f
	switch out.Typ.ID() {
	case arrow.FLOAT32:
		rounded = float64(float32(f))
	case arrow.FLOAT16:
		half, fits := schema.ToHalf(f)
		if !fits {
			return errRange
		}
		rounded = schema.HalfFloat(half)
	}
	out.Floats[i] = rounded
	return inRange(math.IsInf(rounded, 0) == math.IsInf(f, 0) && (rounded == 0) == (f == 0))
}

// boolConverter returns the converter from numbers to BOOLEAN. All numbers but zero are true.
func boolConverter(x *eval.Vec) converter {
	isFloat := arrow.IsFloating(x.Typ.ID())
	return func(out *eval.Vec, i int) error {
		if (isFloat && x.Floats[i] != 0) || (!isFloat && unscaled(x, i).Sign() != 0) {
			out.Bools.Set(i)
		}
		return nil
	}
}
