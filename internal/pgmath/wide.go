package pgmath

import (
	"math/big"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
)

// Intermediate results have more than 128 bits. They are arrays of 64-bit words, least significant first, or big.Int
// in the rare cases.

func tenTo(digits int32) decimal128.Num { return decimal128.GetScaleMultiplier(int(digits)) }

func isInt64(n decimal128.Num) bool { return n.HighBits() == int64(n.LowBits())>>63 }

// checked returns an unscaled value, or ErrOverflow if it has more than 38 digits.
func checked(n decimal128.Num) (convert.Value, error) {
	if magnitude := n.Abs(); magnitude.HighBits() < 0 || !magnitude.Less(tenTo(maxDigits)) {
		return convert.Value{}, ErrOverflow
	}
	return convert.Decimal(n), nil
}

// absoluteProduct returns |x × y|.
func absoluteProduct(x, y decimal128.Num) (product [4]uint64) {
	x = x.Abs()
	y = y.Abs()
	product[1], product[0] = bits.Mul64(x.LowBits(), y.LowBits())
	if x.HighBits() == 0 && y.HighBits() == 0 {
		return product
	}

	product[3], product[2] = bits.Mul64(uint64(x.HighBits()), uint64(y.HighBits()))
	high, low := bits.Mul64(x.LowBits(), uint64(y.HighBits()))
	addWords(product[1:], []uint64{low, high, 0})
	high, low = bits.Mul64(uint64(x.HighBits()), y.LowBits())
	addWords(product[1:], []uint64{low, high, 0})
	return product
}

// addWords adds as many words to sum as x has, and returns the carry.
func addWords(sum, x []uint64) (carry uint64) {
	for i, word := range x {
		sum[i], carry = bits.Add64(sum[i], word, carry)
	}
	return carry
}

// multiplyDivide returns x × y / z, rounded. z is not zero.
func multiplyDivide(x, y, z decimal128.Num) (convert.Value, error) {
	if z.Abs().HighBits() != 0 {
		return roundedQuotient(new(big.Int).Mul(x.BigInt(), y.BigInt()), z.BigInt())
	}

	divisor := z.Abs().LowBits()
	product := absoluteProduct(x, y)
	if product[3] != 0 || product[2] >= divisor {
		return convert.Value{}, ErrOverflow
	}
	high, remainder := bits.Div64(product[2], product[1], divisor)
	low, remainder := bits.Div64(remainder, product[0], divisor)
	if int64(high) < 0 {
		return convert.Value{}, ErrOverflow
	}

	quotient := decimal128.New(int64(high), low)
	if remainder >= divisor-remainder {
		quotient = quotient.Add(decimal128.FromU64(1))
	}
	if x.HighBits()^y.HighBits()^z.HighBits() < 0 {
		quotient = quotient.Negate()
	}
	return checked(quotient)
}

// roundedQuotient returns x / y, rounded. y is not zero.
func roundedQuotient(x, y *big.Int) (convert.Value, error) {
	quotient, remainder := new(big.Int).QuoRem(x, y, new(big.Int))
	if remainder.Lsh(remainder, 1).CmpAbs(y) >= 0 {
		quotient.Add(quotient, big.NewInt(int64(x.Sign()*y.Sign())))
	}
	return fromBig(quotient)
}

// shifted multiplies n by 10^digits in place, and returns it.
func shifted(n *big.Int, digits int32) *big.Int {
	for ; digits > 0; digits -= maxDigits {
		n.Mul(n, tenTo(min(digits, maxDigits)).BigInt())
	}
	return n
}

func fromBig(n *big.Int) (convert.Value, error) {
	if n.BitLen() > 127 {
		return convert.Value{}, ErrOverflow
	}
	return checked(decimal128.FromBigInt(n))
}

// fromWords converts a number in two's complement.
func fromWords(words []uint64) *big.Int {
	n := big.NewInt(int64(words[len(words)-1]))
	for i := len(words) - 2; i >= 0; i-- {
		n.Lsh(n, 64)
		n.Add(n, new(big.Int).SetUint64(words[i]))
	}
	return n
}
