package kern

import "math"

// MaxExponent64 and MaxExponent32 are the largest exponents of ALP.
const (
	MaxExponent64 = 18
	MaxExponent32 = 10
)

// Powers of ten are exact up to 10^22, and for float32 up to 10^10; the
// negative ones are the nearest floats.
var (
	power64 = [...]float64{
		1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9,
		1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18,
	}
	inverse64 = [...]float64{
		1e-0, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9,
		1e-10, 1e-11, 1e-12, 1e-13, 1e-14, 1e-15, 1e-16, 1e-17, 1e-18,
	}
	power32   = [...]float32{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10}
	inverse32 = [...]float32{1e-0, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9, 1e-10}
)

// DecodeALP decodes a vector of ALP floats: it unpacks the bit-packed integers in src (see Unpack) and scales them (see
// ScaleALP).
func DecodeALP[T uint32 | uint64](dst *[Vector]T, src []T, base T, width, exponent, factor int) {
	if width == 0 || !alpFast(dst, src[:Words[T](width)], base, width, exponent, factor) {
		Unpack(dst, src, base, width)
		ScaleALP(dst, exponent, factor)
	}
}

// ScaleALP replaces each signed integer by the bits of value * 10^factor * 10^-exponent, a float of the same width. It
// uses two multiplications in this order, like ALP in Parquet, so that every SIMD tier gives the same bits.
// It requires 0 <= factor <= exponent <= MaxExponent64 (or MaxExponent32).
func ScaleALP[T uint32 | uint64](v *[Vector]T, exponent, factor int) {
	if scaleFast(v, exponent, factor) {
		return
	}
	if Bits[T]() == 64 {
		up := power64[factor]
		down := inverse64[exponent]
		for i, x := range v {
			y := float64(int64(x)) * up
			v[i] = T(math.Float64bits(y * down))
		}
		return
	}

	up := power32[factor]
	down := inverse32[exponent]
	for i, x := range v {
		y := float32(int32(x)) * up
		v[i] = T(math.Float32bits(y * down))
	}
}
