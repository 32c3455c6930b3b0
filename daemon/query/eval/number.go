package eval

import (
	"math/big"
	"strconv"
	"strings"
)

// Number is the exact value of a number literal: Digits × 10^Exp.
type Number struct {
	Digits *big.Int
	Exp    int
	plain  bool // written without an exponent
}

// Size limits for number literals, which bound parsing time and memory.
const (
	maxNumberText = 1000
	maxExponent   = 10_000
)

// ParseNumber parses a number such as -1.50 or 2e10. It reports whether text is a number.
func ParseNumber(text string) (Number, bool) {
	n := Number{Digits: new(big.Int), plain: true}
	if len(text) > maxNumberText {
		return n, false
	}

	mantissa := text
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		exp, err := strconv.Atoi(text[i+1:])
		if err != nil || exp > maxExponent || exp < -maxExponent {
			return n, false
		}
		mantissa = text[:i]
		n.Exp = exp
		n.plain = false
	}

	whole, fraction, _ := strings.Cut(mantissa, ".")
	n.Exp -= len(fraction)
	body := strings.TrimLeft(whole, "+-")
	if len(whole)-len(body) > 1 || strings.Trim(body+fraction, "0123456789") != "" {
		return n, false
	}

	_, ok := n.Digits.SetString(whole+fraction, 10)
	return n, ok
}

// floor returns the largest integer q with q × 10^-scale ≤ n, and whether the two are equal.
func (n Number) floor(scale int32) (q *big.Int, exact bool) {
	by := n.Exp + int(scale)
	ten := big.NewInt(10)
	if by >= 0 {
		return new(big.Int).Mul(n.Digits, ten.Exp(ten, big.NewInt(int64(by)), nil)), true
	}
	unit := ten.Exp(ten, big.NewInt(int64(-by)), nil)
	q, rem := new(big.Int).DivMod(n.Digits, unit, new(big.Int)) // Euclidean: rounds down, as unit > 0
	return q, rem.Sign() == 0
}

// shape returns the precision and scale of the smallest decimal type that holds n as it was
// written.
func (n Number) shape() (precision, scale int32) {
	digits := int32(len(new(big.Int).Abs(n.Digits).String()))
	if n.Exp >= 0 {
		return digits + int32(n.Exp), 0
	}
	return max(digits, int32(-n.Exp)), int32(-n.Exp)
}
