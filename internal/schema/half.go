package schema

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow/float16"
)

// smallestNormalHalf is the smallest normal float16. Arrow's conversions are wrong below it: Float32 returns numbers
// that are 2^112 times too small, and New returns 0. Above it, New truncates instead of rounding.
const smallestNormalHalf = 0x1p-14

// HalfFloat returns the value of a float16.
func HalfFloat(n float16.Num) float64 {
	bits := n.Uint16()
	if bits&0x7c00 != 0 { // the exponent of a normal number, of infinity or NaN
		return float64(n.Float32())
	}
	v := float64(bits&0x3ff) * 0x1p-24
	if bits&0x8000 != 0 {
		return -v
	}
	return v
}

// ToHalf returns the float16 nearest to v, and whether v is in range. If it is not, the result is infinite.
func ToHalf(v float64) (n float16.Num, fits bool) {
	bits := halfBits(math.Abs(v))
	if math.Signbit(v) {
		bits |= 0x8000
	}
	return float16.FromBits(bits), bits&0x7fff != 0x7c00 || math.IsInf(v, 0)
}

// halfBits returns the bits of the float16 nearest to a non-negative number.
func halfBits(v float64) uint16 {
	switch {
	case math.IsNaN(v):
		return 0x7e00
	case v < smallestNormalHalf:
		return uint16(math.RoundToEven(v * 0x1p24))
	case v >= 0x1p16:
		return 0x7c00
	}
	frac, exp := math.Frexp(v) // v = frac * 2^exp, frac from 0.5 to 1
	// a carry goes into the exponent, as it should
	return uint16(exp+14)<<10 + uint16(math.RoundToEven(frac*0x1p11)) - 1024
}
