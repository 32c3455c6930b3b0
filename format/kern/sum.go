package kern

import (
	"math/bits"
	"unsafe"
)

// Integer is the set of integer types.
type Integer interface {
	Uint | int8 | int16 | int32 | int64
}

// Total is a sum of integers: Hi*2^64 + Lo. With 128 bits, sums of 64-bit
// values cannot overflow.
type Total struct {
	Hi int64
	Lo uint64
}

// Add adds o to t.
func (t *Total) Add(o Total) {
	var carry uint64
	t.Lo, carry = bits.Add64(t.Lo, o.Lo, 0)
	t.Hi += o.Hi + int64(carry)
}

// Int64 returns the 128-bit sum as an int64, and whether it fits.
func (t Total) Int64() (int64, bool) { return int64(t.Lo), t.Hi == int64(t.Lo)>>63 }

// Uint64 returns the 128-bit sum as a uint64, and whether it fits.
func (t Total) Uint64() (uint64, bool) { return t.Lo, t.Hi == 0 }

// totalOf returns low + high*2^32 as a 128-bit sum.
func totalOf(low uint64, high int64) Total {
	lo, carry := bits.Add64(low, uint64(high)<<32, 0)
	return Total{high>>32 + int64(carry), lo}
}

// Sum returns the sum of the values of v whose bits are set in m.
func Sum[T Integer](v *[Vector]T, m *Mask) Total {
	if t, ok := sumFast(unsafe.Pointer(v), m, kindOf[T]()); ok {
		return t
	}
	return sumScalar(v, m)
}

// sumScalar is Sum without SIMD. It adds the high and low 32 bits of the selected values separately, to avoid overflow.
func sumScalar[T Integer](v *[Vector]T, m *Mask) Total {
	var low uint64
	var high int64
	for k, w := range m {
		for at := v[k*64:][:64]; w != 0; w &= w - 1 {
			x := at[bits.TrailingZeros64(w)&63]
			low += uint64(x) & (1<<32 - 1)
			high += int64(x)>>32 + int64(bit(x > 0 && int64(x) < 0))<<32 // as if uint64 had a sign above
		}
	}
	return totalOf(low, high)
}

// SumNarrow returns the sum of the values of v whose bits are set in m, at
// twice the speed of Sum. The caller must know from the bounds of v that all
// values are from -2^53 to 2^53, so that the sum of a vector cannot overflow.
func SumNarrow(v *[Vector]int64, m *Mask) int64 {
	if sum, ok := sumNarrowFast(v, m); ok {
		return sum
	}
	sum := int64(0)
	for k, w := range m {
		for at := v[k*64:][:64]; w != 0; w &= w - 1 {
			sum += at[bits.TrailingZeros64(w)&63]
		}
	}
	return sum
}

// SumSmall returns the sum of all values of v. The caller must know that they are
// less than 2^22, so that the sum fits in 32 bits.
func SumSmall(v *[Vector]uint32) uint32 {
	if sum, ok := sumSmallFast(v); ok {
		return sum
	}
	sum := uint32(0)
	for _, x := range v {
		sum += x
	}
	return sum
}
