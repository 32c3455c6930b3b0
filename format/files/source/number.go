package source

import (
	"bytes"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// These parsers do not allocate, and are exact: a number that the type cannot hold is rejected, never
// rounded. For floats, float.go has the rule.

// numeralParts has the parts of a number in fixed notation.
type numeralParts struct {
	negative    bool
	whole, frac []byte // digits before and after the point
}

// splitNumeral parses [-]digits[.digits] with at least one digit. It rejects a plus sign or leading zeros, as in +49
// and 01234.
func splitNumeral(b []byte) (n numeralParts, ok bool) {
	if isCode(b) {
		return n, false
	}
	if len(b) > 0 && b[0] == '-' {
		n.negative = true
		b = b[1:]
	}
	i := digits(b)
	n.whole = b[:i]
	if i < len(b) && b[i] == '.' {
		n.frac = b[i+1:]
		i += 1 + digits(n.frac)
	}
	return n, i == len(b) && len(n.whole)+len(n.frac) > 0
}

// maybeThousands reports whether a number such as 1.000 may mean a thousand, as in many European countries.
func (n numeralParts) maybeThousands() bool { return len(n.frac) == 3 && len(n.whole) <= 3 }

// integerSpelling records whether a file spells an integer in a non-canonical form, such as 17850.0 or -0. A nil
// pointer records nothing.
type integerSpelling struct {
	column       string
	noncanonical bool
}

// noting wraps an integer column's parser, to record whether the file spells any value in a non-canonical form, such as
// 17850.0 or -0.
func (s *integerSpelling) noting(add cellAppender) cellAppender {
	if s == nil {
		return add
	}
	return func(text []byte) error {
		if err := add(text); err != nil {
			return err
		}
		if bytes.IndexByte(text, '.') >= 0 || string(text) == "-0" {
			s.noncanonical = true
		}
		return nil
	}
}

// isCode reports whether digits follow a plus sign or an unnecessary zero, as in +49 and 01234. Such a text
// is a code, and would lose these characters as a number.
func isCode(b []byte) bool {
	if len(b) > 0 && b[0] == '-' {
		b = b[1:]
	}
	if len(b) < 2 {
		return false
	}
	return (b[0] == '0' && isDigit(b[1])) || (b[0] == '+' && (isDigit(b[1]) || b[1] == '.'))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// digits counts the digits at the beginning of b.
func digits(b []byte) int {
	for i, c := range b {
		if c < '0' || c > '9' {
			return i
		}
	}
	return len(b)
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != '0' {
			return false
		}
	}
	return true
}

// parseUint parses decimal digits as a uint64. It fails on overflow.
func parseUint(b []byte) (v uint64, ok bool) {
	for _, c := range b {
		d := uint64(c - '0')
		hi, lo := bits.Mul64(v, 10)
		sum, carry := bits.Add64(lo, d, 0)
		if d > 9 || hi != 0 || carry != 0 {
			return 0, false
		}
		v = sum
	}
	return v, len(b) > 0
}

// parseInt64 parses a whole number. It accepts a fraction of zeros, such as 17850.0, because some programs
// store whole numbers as floats.
func parseInt64(b []byte) (int64, bool) {
	n, ok := splitNumeral(b)
	if !ok || !allZero(n.frac) || n.maybeThousands() {
		return 0, false
	}
	v, ok := parseUint(n.whole)
	switch {
	case !ok:
		return 0, false
	case n.negative && v <= 1<<63:
		return -int64(v), true
	}
	return int64(v), v <= math.MaxInt64 && !n.negative
}

func parseUint64(b []byte) (uint64, bool) {
	n, ok := splitNumeral(b)
	if !ok || !allZero(n.frac) || n.maybeThousands() {
		return 0, false
	}
	v, ok := parseUint(n.whole)
	return v, ok && (!n.negative || v == 0)
}

// parseDecimal parses a decimal(precision, scale). Digits that do not fit must be zeros.
func parseDecimal(b []byte, precision, scale int32) (decimal128.Num, bool) {
	n, ok := splitNumeral(b)
	if !ok {
		return decimal128.Num{}, false
	}
	whole := n.whole
	frac := n.frac
	pad := 0
	switch {
	case scale < 0: // digits left of the point go too
		cut := max(0, len(whole)+int(scale))
		if !allZero(whole[cut:]) || !allZero(frac) {
			return decimal128.Num{}, false
		}
		whole = whole[:cut]
		frac = nil
	case len(frac) > int(scale):
		if !allZero(frac[scale:]) {
			return decimal128.Num{}, false
		}
		frac = frac[:scale]
	default:
		pad = int(scale) - len(frac)
	}
	return unscaled(n.negative, whole, frac, pad, precision)
}

// unscaled returns a decimal's unscaled integer: its digits followed by pad zeros.
func unscaled(negative bool, whole, frac []byte, pad int, precision int32) (decimal128.Num, bool) {
	for len(whole) > 0 && whole[0] == '0' {
		whole = whole[1:]
	}
	if len(whole)+len(frac)+pad > 38 {
		return decimal128.Num{}, false
	}
	var hi, lo uint64
	push := func(d uint64) {
		carry, low := bits.Mul64(lo, 10)
		hi = hi*10 + carry
		lo, carry = bits.Add64(low, d, 0)
		hi += carry
	}
	for _, c := range whole {
		push(uint64(c - '0'))
	}
	for _, c := range frac {
		push(uint64(c - '0'))
	}
	for range pad {
		push(0)
	}
	v := decimal128.New(int64(hi), lo)
	if negative {
		v = v.Negate()
	}
	return v, v.FitsInPrecision(precision)
}
