package kern

import "math/bits"

// Rows writes the positions of the set bits of m, plus first, to the start of
// dst, in ascending order, and returns their number. Later elements of dst may
// be overwritten. The sum of first and Vector must not overflow R.
func Rows[R uint16 | uint32 | int32](dst *[Vector]R, m *Mask, first R) int {
	if n, ok := rowsFast(dst, m, first); ok {
		return n
	}
	return rowsScalar(dst, m, first)
}

func rowsScalar[R uint16 | uint32 | int32](dst *[Vector]R, m *Mask, first R) int {
	n := 0
	for k, w := range m {
		for at := first + R(k*64); w != 0; w &= w - 1 {
			dst[n] = at + R(bits.TrailingZeros64(w))
			n++
		}
	}
	return n
}

// Compress copies the values of src whose bits are set in m to the start of
// dst, in order, and returns their number. Later elements of dst may be
// overwritten. dst may be src. Signed and floating-point values are passed as
// unsigned values with the same bits.
func Compress[T Uint](dst, src *[Vector]T, m *Mask) int {
	if n, ok := compressFast(dst, src, m); ok {
		return n
	}
	return compressScalar(dst, src, m)
}

// Expand is the inverse of Compress: dst gets the next value of src at each set bit of m, and the value other at each
// clear bit. It returns the number of values consumed, which src must have. src may alias the end of dst, as long as no
// value lies before its destination.
func Expand[T Uint](dst *[Vector]T, src []T, m *Mask, other T) int {
	n := m.Count()
	_ = src[:n]
	if !expandFast(dst, src, m, other, n) {
		expandScalar(dst, src, m, other)
	}
	return n
}

func expandScalar[T Uint](dst *[Vector]T, src []T, m *Mask, other T) {
	n := 0
	for k, w := range m {
		at := dst[k*64:][:64]
		for i := range at {
			if w>>i&1 == 1 {
				at[i] = src[n]
				n++
			} else {
				at[i] = other
			}
		}
	}
}

func compressScalar[T Uint](dst, src *[Vector]T, m *Mask) int {
	n := 0
	for k, w := range m {
		for v := src[k*64:][:64]; w != 0; w &= w - 1 {
			dst[n] = v[bits.TrailingZeros64(w)&63]
			n++
		}
	}
	return n
}
