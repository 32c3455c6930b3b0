package value

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// digits accumulates the decimal digits that numerics need.
type digits struct {
	whole, scale int
	needed       int  // scale without trailing zeros
	special      bool // NaN or an infinity
}

// maxExponent limits the length of a numeric in plain notation.
const maxExponent = 1000

// maxDigits rejects numerics that no column can hold before they are kept: 1e999 has five bytes, but a thousand digits.
const maxDigits = 100

// plain returns a numeric without an exponent, 0.015 for 1.5e-2, and counts its digits.
func (d *digits) plain(text string) (string, error) {
	sign := ""
	if strings.HasPrefix(text, "-") {
		sign = "-"
	}
	text = strings.ToLower(strings.TrimPrefix(text, cmp.Or(sign, "+")))
	if text == "nan" || text == "inf" || text == "infinity" {
		d.special = true
		return sign + text, nil
	}

	mantissa, power, scientific := strings.Cut(text, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	all := whole + fraction
	exponent, err := strconv.Atoi(power)
	switch {
	case all == "" || strings.Trim(all, "0123456789") != "" || (scientific && err != nil):
		return "", errSyntax
	case exponent > maxExponent || exponent < -maxExponent:
		return "", strconv.ErrRange
	}

	point := len(whole) + exponent
	all = strings.Repeat("0", max(0, -point)) + all + strings.Repeat("0", max(0, point-len(all)))
	whole = strings.TrimLeft(all[:max(0, point)], "0")
	fraction = all[max(0, point):]
	d.whole = max(d.whole, len(whole))
	d.scale = max(d.scale, len(fraction))

	fraction = strings.TrimRight(fraction, "0")
	d.needed = max(d.needed, len(fraction))
	if len(whole)+len(fraction) > maxDigits {
		return "", strconv.ErrRange
	}
	return strings.TrimSuffix(sign+cmp.Or(whole, "0")+"."+fraction, "."), nil
}

// fittingType returns the narrowest type that holds all counted numerics.
func (d *digits) fittingType() (arrow.DataType, error) {
	const most = 38
	switch {
	case d.special:
		return arrow.PrimitiveTypes.Float64, nil
	case d.whole+d.needed > most:
		return nil, fault.Errorf(fault.BadInput, "a numeric has %d digits; the limit is %d", d.whole+d.needed, most).
			WithState(fault.OutOfRange).WithHint("round it, or send a float")
	}
	scale := min(d.scale, most-d.whole)
	return &arrow.Decimal128Type{Precision: int32(max(1, d.whole+scale)), Scale: int32(scale)}, nil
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

	scale := min(int(order.Uint16(v[6:])), maxExponent)
	exponent := 4 * (int(int16(order.Uint16(v[2:]))) + 1 - int(order.Uint16(v)))
	for ; exponent < -scale && len(text) > 2 && text[len(text)-1] == '0'; exponent++ {
		text = text[:len(text)-1]
	}
	for ; exponent > -scale && exponent <= maxExponent; exponent-- {
		text = append(text, '0')
	}
	return string(text) + "e" + strconv.Itoa(exponent)
}

// numericBinary returns the encoder for PostgreSQL's binary numeric format, which has base-10,000 digits: 12345.67 is
// 1, 2345, 6700 with weight 1.
func numericBinary(a arrow.Array) schema.AppendText {
	text := schema.TextOf(a)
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
