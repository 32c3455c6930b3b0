package convert

import (
	"math"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// Most decimal numbers have no exact float: 0.1 becomes 0.1000000000000000055…. The mode Exact accepts a text if the
// float, printed with the same number of digits, gives the same number, or if the text is the shortest one for the
// float. So 0.1 is accepted, and so is every float that a program has printed with up to 17 digits. 9007199254740993 is
// refused, because the nearest float is 9007199254740992.

// floatType describes a float type.
type floatType struct {
	id           arrow.Type
	bitSize      int     // for package strconv
	mantissaBits int     // all integers up to 2^mantissaBits are exact
	sureDigits   int     // the number of decimal digits that always survive
	normal       float64 // smaller numbers have fewer digits
}

var floatTypes = map[arrow.Type]*floatType{
	arrow.FLOAT16: {arrow.FLOAT16, 32, 11, 3, 0x1p-14},
	arrow.FLOAT32: {arrow.FLOAT32, 32, 24, 6, 0x1p-126},
	arrow.FLOAT64: {arrow.FLOAT64, 64, 53, 15, 0x1p-1022},
}

// nearest returns the type's float that is nearest to f. It is infinite after an overflow.
func (t *floatType) nearest(f float64) float64 {
	switch t.id {
	case arrow.FLOAT32:
		return float64(float32(f))
	case arrow.FLOAT16:
		half, _ := schema.ToHalf(f)
		return schema.HalfFloat(half)
	}
	return f
}

// floatParser returns the parser of a float type. It reads fixed and scientific notation, inf and nan.
func (r Rules) floatParser(to arrow.DataType) Parser {
	t := floatTypes[to.ID()]
	return func(text string) (Value, error) {
		if short, scale, ok := scanShort(text); ok && t.id == arrow.FLOAT64 {
			return Float(float64(short) / math.Pow10(int(scale))), nil // both are exact, so it is rounded once
		}

		if r.Dialect != File {
			text = r.Dialect.plainFloat(text)
		}
		digits, isDecimal := countDigits(text)
		if !isDecimal || (r.Dialect == File && IsCode(text)) {
			return Value{}, ErrSyntax
		}

		f, err := strconv.ParseFloat(text, t.bitSize)
		if err != nil {
			return r.specialFloat(text, f)
		}
		if t.id == arrow.FLOAT16 {
			f = t.nearest(f)
		}
		switch magnitude := math.Abs(f); {
		case digits == 0: // zero, inf or nan
		case magnitude > math.MaxFloat64, f == 0 && r.Mode != Cast:
			return Value{}, ErrRange
		case r.Mode == Exact && (digits > t.sureDigits || magnitude < t.normal) && !roundTrips(f, text, t.bitSize):
			return Value{}, ErrInexact
		}
		return Float(f), nil
	}
}

// plainFloat is like plainNumber for a float.
func (d Dialect) plainFloat(text string) string {
	text = withoutSeparators(trimSpaces(text))
	if d == DuckDB && strings.HasPrefix(text, "+-") {
		return text[1:]
	}
	return text
}

// specialFloat handles a text for which strconv.ParseFloat has returned f and an error.
func (r Rules) specialFloat(text string, f float64) (Value, error) {
	switch {
	case math.IsInf(f, 0):
		return Float(f), unless(r.Mode == Cast, ErrRange)
	case isWord(text, "+nan"):
		return Float(math.NaN()), nil
	case isWord(text, "-nan"):
		return Float(math.Copysign(math.NaN(), -1)), nil
	}
	return Value{}, ErrSyntax
}

// countDigits counts the digits before the exponent, from the first that is not zero. isDecimal is false for the
// notations 0x1p-2 and 1_000, which package strconv would accept.
func countDigits(text string) (n int, isDecimal bool) {
	for i := range len(text) {
		switch c := text[i]; {
		case ('1' <= c && c <= '9') || (c == '0' && n > 0):
			n++
		case c == 'e' || c == 'E':
			return n, strings.IndexByte(text[i:], '_') < 0
		case c == '_' || c == 'x' || c == 'X':
			return 0, false
		}
	}
	return n, true
}

// maxFloatDigits is the most significant digits that a float64's exact decimal expansion can have.
const maxFloatDigits = 767

// roundTrips reports whether a non-zero number equals f, printed with as many digits or in its shortest form.
func roundTrips(f float64, text string, bitSize int) bool {
	want, _ := ScanNumeral(text)
	whole, scale := want.Digits()
	if whole+scale > maxFloatDigits {
		return false
	}

	var room [48]byte
	for _, precision := range [...]int{whole + scale - 1, -1} {
		got, _ := ScanNumeral(stringView(strconv.AppendFloat(room[:0], f, 'e', precision, bitSize)))
		if sameMagnitude(&got, &want) {
			return true
		}
	}
	return false
}

func sameMagnitude(a, b *Numeral) bool {
	first, end := a.significant()
	otherFirst, otherEnd := b.significant()
	if end-first != otherEnd-otherFirst || len(a.Whole)+a.Exponent-first != len(b.Whole)+b.Exponent-otherFirst {
		return false
	}
	for i := range end - first {
		if a.digit(first+i) != b.digit(otherFirst+i) {
			return false
		}
	}
	return true
}
