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

// rounded returns n as an unscaled decimal with the given scale, rounded half away from zero.
func (n Number) rounded(scale int32) *big.Int {
	by := int64(n.Exp) + int64(scale)
	unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(max(by, -by)), nil)
	if by >= 0 {
		return unit.Mul(unit, n.Digits)
	}

	half := new(big.Int).Rsh(unit, 1)
	if n.Digits.Sign() < 0 {
		half.Neg(half)
	}
	return half.Quo(half.Add(half, n.Digits), unit)
}
