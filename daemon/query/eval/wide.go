package eval

import (
	"encoding/binary"
	"math"
	"math/big"
	mathbits "math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// Wide is an exact sum of integers or unscaled decimals: 192 bits in two's complement. 2^63
// values of 38 digits do not overflow it.
type Wide struct {
	Lo, Mid uint64
	Hi      int64
}

// WideOfInt converts v to a 192-bit integer.
func WideOfInt(v int64) Wide { return Wide{uint64(v), uint64(v >> 63), v >> 63} }

// WideOfDec converts an unscaled decimal to a 192-bit integer.
func WideOfDec(v decimal128.Num) Wide {
	return Wide{v.LowBits(), uint64(v.HighBits()), v.HighBits() >> 63}
}

// Plus returns w + v.
func (w Wide) Plus(v Wide) Wide {
	lo, c := mathbits.Add64(w.Lo, v.Lo, 0)
	mid, c := mathbits.Add64(w.Mid, v.Mid, c)
	return Wide{lo, mid, w.Hi + v.Hi + int64(c)}
}

// Text encodes w as 24 little-endian bytes, for transfer between nodes.
func (w Wide) Text() string {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 24), w.Lo)
	b = binary.LittleEndian.AppendUint64(b, w.Mid)
	return ViewString(binary.LittleEndian.AppendUint64(b, uint64(w.Hi)))
}

// WideOfText decodes a 192-bit integer from the 24 bytes that Wide.Text returns.
func WideOfText(s string) Wide {
	b := []byte(s)
	return Wide{
		binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), int64(binary.LittleEndian.Uint64(b[16:])),
	}
}

func (w Wide) big() *big.Int {
	b := big.NewInt(w.Hi)
	b.Lsh(b, 64).Or(b, new(big.Int).SetUint64(w.Mid))
	return b.Lsh(b, 64).Or(b, new(big.Int).SetUint64(w.Lo))
}

// Int returns w as an int64, and whether it fits.
func (w Wide) Int() (int64, bool) {
	v := int64(w.Lo)
	return v, w == WideOfInt(v)
}

// Decimal returns w as an unscaled value, and whether t, a decimal type or Hugeint, holds it.
func (w Wide) Decimal(t arrow.DataType) (decimal128.Num, bool) {
	v := decimal128.New(int64(w.Mid), w.Lo)
	return v, w == WideOfDec(v) && fitsType(v, t)
}

// Mean returns the average of count decimals with the given scale whose unscaled sum is w, rounded only once.
func (w Wide) Mean(scale int32, count int64) float64 {
	const exact = 1 << 53
	v, small := w.Int()
	if small && -exact < v && v < exact && scale >= 0 && scale <= 15 && count < exact {
		if d := float64(count) * float64(Pow10[scale].LowBits()); d < exact {
			return float64(v) / d
		}
	}
	den := new(big.Int).Mul(
		big.NewInt(count), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(scale, -scale))), nil),
	)
	num := w.big()
	if scale < 0 {
		num.Mul(num, den.Quo(den, big.NewInt(count)))
		den = big.NewInt(count)
	}
	f, _ := new(big.Rat).SetFrac(num, den).Float64()
	return f
}

// SumOfInts returns the exact sum of at most 2^31 values, which is what an array holds. It
// adds the high and the low halves of the values separately, so that neither sum can overflow.
func SumOfInts(values []int64) Wide {
	var high, low int64
	for _, v := range values {
		high += v >> 32
		low += v & math.MaxUint32
	}
	h := WideOfInt(high)
	shifted := Wide{Lo: h.Lo << 32, Mid: h.Mid<<32 | h.Lo>>32, Hi: h.Hi<<32 | int64(h.Mid>>32)}
	return shifted.Plus(WideOfInt(low))
}
