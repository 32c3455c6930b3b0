package eval

import (
	"math"
	"math/big"
	mathbits "math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// Decimals are exact: a result that does not fit is an error. They are never computed as floats.

const (
	MaxDigits    = 38 // the largest precision of a decimal
	narrowDigits = 18 // the largest precision that fits 64 bits
)

// fitsType reports whether a decimal type or Hugeint holds the unscaled value n.
func fitsType(n decimal128.Num, t arrow.DataType) bool {
	limit := Pow10[t.(*arrow.Decimal128Type).Precision]
	return t == Hugeint || (n.Less(limit) && n.Greater(limit.Negate()))
}

// fitsInt64 reports whether n fits 64 bits.
func fitsInt64(n decimal128.Num) bool { return n.HighBits() == int64(n.LowBits())>>63 }

// addDec returns a + b, and whether the sum fits 128 bits.
func addDec(a, b decimal128.Num) (decimal128.Num, bool) {
	sum := a.Add(b)
	return sum, (a.HighBits()^sum.HighBits())&(b.HighBits()^sum.HighBits()) >= 0
}

// subDec returns a - b, and whether the difference fits 128 bits.
func subDec(a, b decimal128.Num) (decimal128.Num, bool) {
	difference := a.Sub(b)
	return difference, (a.HighBits()^b.HighBits())&(a.HighBits()^difference.HighBits()) >= 0
}

// mulDec returns a × b, and whether the product fits 128 bits.
func mulDec(a, b decimal128.Num) (decimal128.Num, bool) {
	if fitsInt64(a) && fitsInt64(b) {
		hi, lo := mathbits.Mul64(magnitude(a), magnitude(b))
		p := decimal128.New(int64(hi), lo)
		if a.Sign()*b.Sign() < 0 {
			p = p.Negate()
		}
		return p, true
	}
	return fromBig(new(big.Int).Mul(a.BigInt(), b.BigInt()))
}

// magnitude returns |n| of a number that fits 64 bits.
func magnitude(n decimal128.Num) uint64 {
	if n.HighBits() < 0 {
		return -n.LowBits()
	}
	return n.LowBits()
}

// fromBig converts b, and reports whether it fits 128 bits.
func fromBig(b *big.Int) (decimal128.Num, bool) {
	if b.BitLen() > 127 {
		smallest := decimal128.New(math.MinInt64, 0)
		return smallest, b.Cmp(smallest.BigInt()) == 0
	}
	return decimal128.FromBigInt(b), true
}

// Pow10 holds 10^0 … 10^38.
var Pow10 = func() (p [MaxDigits + 1]decimal128.Num) {
	p[0] = decimal128.FromI64(1)
	for i := 1; i < len(p); i++ {
		p[i] = p[i-1].Mul(decimal128.FromI64(10))
	}
	return p
}()

// TenTo returns 10^digits, and whether that is an integer of 64 bits.
func TenTo(digits int32) (int64, bool) {
	if digits < 0 || digits > narrowDigits {
		return 1, false
	}
	return int64(Pow10[digits].LowBits()), true
}

// DecimalType returns a decimal type, with the precision clamped to [1, MaxDigits].
func DecimalType(precision, scale int32) *arrow.Decimal128Type {
	return &arrow.Decimal128Type{Precision: max(1, min(precision, MaxDigits)), Scale: scale}
}

// digitsOf returns the precision of a decimal type, or the number of digits that an integer type needs.
func digitsOf(t arrow.DataType) int32 {
	switch t.ID() {
	case arrow.INT8, arrow.UINT8:
		return 3
	case arrow.INT16, arrow.UINT16:
		return 5
	case arrow.INT32, arrow.UINT32:
		return 10
	case arrow.UINT64:
		return 20
	case arrow.DECIMAL128:
		return t.(*arrow.Decimal128Type).Precision
	}
	return 19
}

// decimals returns an integer or decimal vector as unscaled decimals, with their scale.
func decimals(v *Vec) (values []decimal128.Num, scale int32) {
	switch PhysicalOf(v.Typ) {
	case PhysicalDec:
		return v.Decimals(), ScaleOf(v.Typ)
	case PhysicalUint:
		return Convert(v.Uints, decimal128.FromU64), 0
	}
	return Convert(v.Ints, decimal128.FromI64), 0
}
