package kern

import (
	"math"
	"math/bits"
	"unsafe"
)

// MinMaxOf returns the minimum and maximum of the values that m selects in v; ok is false if there are none. It ignores
// NaNs, and -0 is less than 0.
func MinMaxOf[T Number](v *[Vector]T, m *Mask) (lo, hi T, ok bool) {
	k := kindOf[T]()
	some := *m
	if k&^3 == floating {
		var nan Mask
		Compare(&nan, Ne, v, v)
		some.AndNot(&nan)
	}
	if !some.Any() {
		return lo, hi, false
	}
	a, b := minMaxKeys(unsafe.Pointer(v), &some, k)
	return *(*T)(unsafe.Pointer(&a)), *(*T)(unsafe.Pointer(&b)), true
}

// minMaxKeys returns the bit patterns of the minimum and maximum value that m selects in vector v, whose element type
// is k.
func minMaxKeys(v unsafe.Pointer, m *Mask, k kind) (lo, hi int64) {
	var ok bool
	lo, hi, ok = minMaxFast(v, m, k)
	if ok {
		return lo, hi
	}

	switch k {
	case unsigned:
		return minMaxScalar((*[Vector]uint8)(v), m, 0)
	case unsigned | 1:
		return minMaxScalar((*[Vector]uint16)(v), m, 0)
	case unsigned | 2:
		return minMaxScalar((*[Vector]uint32)(v), m, 0)
	case unsigned | 3:
		return minMaxScalar((*[Vector]uint64)(v), m, 0)
	case signed:
		return minMaxScalar((*[Vector]int8)(v), m, 0)
	case signed | 1:
		return minMaxScalar((*[Vector]int16)(v), m, 0)
	case signed | 2:
		return minMaxScalar((*[Vector]int32)(v), m, 0)
	case signed | 3:
		return minMaxScalar((*[Vector]int64)(v), m, 0)
	case floating | 2:
		return minMaxScalar((*[Vector]int32)(v), m, math.MaxInt32)
	}

	return minMaxScalar((*[Vector]int64)(v), m, math.MaxInt64)
}

// minMaxScalar is the scalar min/max kernel. It XORs negative values with fold, so that float bits compare as integers,
// and undoes that in the results.
func minMaxScalar[T Integer](v *[Vector]T, m *Mask, fold T) (int64, int64) {
	var lo, hi T
	first := true
	for k, w := range m {
		for at := v[k*64:][:64]; w != 0; w &= w - 1 {
			x := folded(at[bits.TrailingZeros64(w)&63], fold)
			if first {
				lo = x
				hi = x
				first = false
			}
			lo = min(lo, x)
			hi = max(hi, x)
		}
	}
	return int64(folded(lo, fold)), int64(folded(hi, fold))
}

func folded[T Integer](x, fold T) T {
	if x < 0 {
		return x ^ fold
	}
	return x
}
