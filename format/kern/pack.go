package kern

import "unsafe"

// Pack bit-packs a vector: it writes the low width bits of src[i]-base, for every i, to dst in the interleaved layout.
// dst must have Words[T](width) words; 0 <= width <= Bits[T](). The caller must ensure that no difference needs more
// bits.
func Pack[T Uint](dst []T, src *[Vector]T, base T, width int) {
	bits := int(unsafe.Sizeof(base)) * 8
	lanes := Vector / bits
	switch width {
	case 0:
		return
	case bits:
		for i := range dst[:Vector] {
			dst[i] = src[i] - base
		}
		return
	}

	for row := range bits {
		word := row * width / bits
		shift := uint(row*width) % uint(bits)
		in := src[row*lanes:][:lanes]
		lo := dst[word*lanes:][:lanes]
		switch {
		case shift == 0:
			for l := range lo {
				lo[l] = in[l] - base
			}
		case int(shift)+width <= bits:
			for l := range lo {
				lo[l] |= (in[l] - base) << shift
			}
		default:
			hi := dst[(word+1)*lanes:][:lanes]
			back := -shift % uint(bits) // bits-shift, as shift is not 0
			for l := range lo {
				v := in[l] - base
				lo[l] |= v << shift
				hi[l] = v >> back
			}
		}
	}
}

// Unpack decodes a bit-packed vector: it sets dst[i] to base plus the i-th packed value, with wrapping addition. src
// must have at least Words[T](width) words; 0 <= width <= Bits[T]().
func Unpack[T Uint](dst *[Vector]T, src []T, base T, width int) {
	if width == 0 {
		Fill(dst[:], base)
		return
	}
	src = src[:Words[T](width)]
	if !unpackFast(dst, src, base, width) {
		unpackScalar(dst, src, base, width)
	}
}

// unpackScalar is the scalar reference implementation of Unpack, which decodes a bit-packed vector.
func unpackScalar[T Uint](dst *[Vector]T, src []T, base T, width int) {
	bits := int(unsafe.Sizeof(base)) * 8
	lanes := Vector / bits
	switch width {
	case 0:
		Fill(dst[:], base)
		return
	case bits:
		for i, v := range src[:Vector] {
			dst[i] = v + base
		}
		return
	}

	mask := T(1)<<width - 1
	for row := range bits {
		word := row * width / bits
		shift := uint(row*width) % uint(bits)
		lo := src[word*lanes:][:lanes]
		out := dst[row*lanes:][:lanes]
		if int(shift)+width <= bits {
			for l := range out {
				out[l] = lo[l]>>shift&mask + base
			}
			continue
		}
		hi := src[(word+1)*lanes:][:lanes]
		back := -shift % uint(bits) // bits-shift, as shift is not 0
		for l := range out {
			out[l] = (lo[l]>>shift|hi[l]<<back)&mask + base
		}
	}
}

// Fill sets every element of dst to v.
func Fill[T Uint](dst []T, v T) {
	if len(dst) == 0 {
		return
	}
	dst[0] = v
	for n := 1; n < len(dst); n *= 2 { // copy is the fastest way to store
		copy(dst[n:], dst[:n])
	}
}
