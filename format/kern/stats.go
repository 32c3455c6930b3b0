package kern

import "unsafe"

// MinMax returns the smallest and the largest element of v. Values are compared with the bits of flip inverted: flip is
// 0 for unsigned values, and the sign bit for signed values. v must not be empty.
func MinMax[T Uint](v []T, flip T) (lo, hi T) {
	if len(v) == Vector {
		k := kindOf[T]()
		if flip != 0 {
			k = signed | k&3
		}
		var all Mask
		all.Fill(true)
		if lo, hi, ok := minMaxFast(unsafe.Pointer(&v[0]), &all, k); ok {
			return T(lo), T(hi)
		}
	}

	lo = v[0] ^ flip
	hi = v[0] ^ flip
	for _, x := range v {
		x ^= flip
		lo = min(lo, x)
		hi = max(hi, x)
	}
	return lo ^ flip, hi ^ flip
}

// Runs returns the number of runs of equal values in v.
func Runs[T Uint](v []T) int {
	if len(v) == 0 {
		return 0
	}
	n := 1
	for ; activeTier != scalar && len(v) > Vector; v = v[Vector:] {
		var same Mask
		Compare(&same, Eq, (*[Vector]T)(v), (*[Vector]T)(v[1:]))
		n += Vector - same.Count()
	}

	prev := v[0]
	for _, x := range v {
		if x != prev {
			n++
		}
		prev = x
	}
	return n
}

// Max returns the largest element of v, or 0 if v is empty.
func Max[T Uint](v []T) T {
	var m T
	for _, x := range v {
		m = max(m, x)
	}
	return m
}
