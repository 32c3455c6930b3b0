package value

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxPadded limits the zeros that show a numeric's scale in its text: 1e999 has ten bytes, but a thousand digits.
const maxPadded = 50

// numericType returns the narrowest type that holds all numerics, with the scale in which they are written. Only a
// float holds NaN and infinity.
func numericType(texts *array.String) (arrow.DataType, error) {
	const most = 38
	var whole, needed, written int // needed is the scale without trailing zeros
	for i := range texts.Len() {
		if texts.IsNull(i) {
			continue
		}
		text := strings.TrimSpace(texts.Value(i))
		if slices.Contains([]string{"nan", "inf", "infinity"}, strings.ToLower(strings.TrimLeft(text, "+-"))) {
			return arrow.PrimitiveTypes.Float64, nil
		}
		n, _ := convert.ScanNumeral(strings.ReplaceAll(text, "_", "")) // the conversion reports invalid syntax
		before, after := n.Digits()
		whole = max(whole, before)
		needed = max(needed, after)
		written = max(written, len(n.Fraction)-n.Exponent)
	}
	if whole+needed > most {
		return nil, fault.Errorf(fault.BadInput, "a numeric has %d digits; the limit is %d", whole+needed, most).
			WithState(fault.OutOfRange).WithHint("round it, or send a float")
	}
	scale := min(written, most-whole)
	return &arrow.Decimal128Type{Precision: int32(max(1, whole+scale)), Scale: int32(scale)}, nil
}

// Signs of a binary numeric.
const (
	positive = 0
	negative = 0x4000
)

var specialNumerics = map[uint16]string{0xc000: "NaN", 0xd000: "Infinity", 0xf000: "-Infinity"}

// numericText converts a binary numeric to text. It returns "" if the value is malformed.
func numericText(v []byte) string {
	if len(v) < 8 || len(v) != 8+2*int(order.Uint16(v)) {
		return ""
	}
	text := []byte("0")
	switch sign := order.Uint16(v[4:]); sign {
	case positive:
	case negative:
		text = []byte("-0")
	default:
		return specialNumerics[sign]
	}

	for rest := v[8:]; len(rest) > 0; rest = rest[2:] {
		if order.Uint16(rest) > 9999 {
			return ""
		}
		text = fmt.Appendf(text, "%04d", order.Uint16(rest))
	}

	scale := int(order.Uint16(v[6:]))
	exponent := 4 * (int(int16(order.Uint16(v[2:]))) + 1 - int(order.Uint16(v)))
	for ; exponent < -scale && len(text) > 2 && text[len(text)-1] == '0'; exponent++ {
		text = text[:len(text)-1]
	}
	for ; exponent > -scale && len(text) < maxPadded; exponent-- {
		text = append(text, '0')
	}
	return string(text) + "e" + strconv.Itoa(exponent)
}

// numericBinary returns the encoder for PostgreSQL's binary numeric format, which has base-10,000 digits: 12345.67 is
// 1, 2345, 6700 with weight 1.
func numericBinary(a arrow.Array) schema.AppendText {
	text := exactText(a)
	var buf []byte
	return func(dst []byte, i int) []byte {
		buf = text(buf[:0], i)
		return appendNumeric(dst, buf)
	}
}

func appendNumeric(dst, text []byte) []byte {
	sign := uint16(positive)
	if text[0] == '-' {
		sign = negative
		text = text[1:]
	}

	whole, fraction, _ := bytes.Cut(text, []byte("."))
	digits := make([]byte, 0, len(text)+8)
	for range (4 - len(whole)%4) % 4 {
		digits = append(digits, '0')
	}
	digits = append(append(digits, whole...), fraction...)
	for len(digits)%4 != 0 {
		digits = append(digits, '0')
	}

	var groups []uint16
	for ; len(digits) > 0; digits = digits[4:] {
		groups = append(
			groups, uint16(digits[0]-'0')*1000+uint16(digits[1]-'0')*100+uint16(digits[2]-'0')*10+uint16(digits[3]-'0'),
		)
	}

	weight := (len(whole)+3)/4 - 1
	for len(groups) > 0 && groups[0] == 0 {
		groups = groups[1:]
		weight--
	}
	for len(groups) > 0 && groups[len(groups)-1] == 0 {
		groups = groups[:len(groups)-1]
	}
	if len(groups) == 0 {
		weight = 0
		sign = positive
	}

	dst = order.AppendUint16(dst, uint16(len(groups)))
	dst = order.AppendUint16(dst, uint16(int16(weight)))
	dst = order.AppendUint16(dst, sign)
	dst = order.AppendUint16(dst, uint16(len(fraction)))
	for _, g := range groups {
		dst = order.AppendUint16(dst, g)
	}
	return dst
}

// OmitsZeros reports whether a decimal type is that of numeric without a precision, or of its sums and products.
func OmitsZeros(precision, scale int) bool {
	return precision >= schema.PlainNumericPrecision && scale == schema.PlainNumericScale
}

// exactText returns the text encoder of exact numbers. A numeric without a precision has no trailing zeros, because
// the scale of each value is not stored.
func exactText(a arrow.Array) schema.AppendText {
	text := schema.TextOf(a)
	if t, ok := a.DataType().(*arrow.Decimal128Type); !ok || !OmitsZeros(int(t.Precision), int(t.Scale)) {
		return text
	}
	return func(dst []byte, i int) []byte {
		return bytes.TrimSuffix(bytes.TrimRight(text(dst, i), "0"), []byte("."))
	}
}
