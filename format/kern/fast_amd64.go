//go:build goexperiment.simd && amd64 && !go1.27

package kern

import (
	"unsafe"

	"github.com/tarnlake/tarn/format/kern/packed"
)

// The fast paths of the SIMD build. Each calls the kernel for the active instruction set, or returns false if there is
// none. The calls are static instead of through function tables, so that escape analysis can see that no argument is
// retained, and buffers of callers stay on the stack.
//
// The name of a generated kernel ends in z for AVX-512 (ZMM registers), and in y for AVX2 (YMM registers).

func unpackFast[T Uint](dst *[Vector]T, src []T, base T, width int) bool {
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(unsafe.SliceData(src))
	switch activeTier {
	case avx512:
		switch unsafe.Sizeof(base) {
		case 1:
			packed.Unpack8AVX512(d, s, uint8(base), width)
		case 2:
			packed.Unpack16AVX512(d, s, uint16(base), width)
		case 4:
			packed.Unpack32AVX512(d, s, uint32(base), width)
		case 8:
			packed.Unpack64AVX512(d, s, uint64(base), width)
		}
	case avx2:
		switch unsafe.Sizeof(base) {
		case 1:
			packed.Unpack8AVX2(d, s, uint8(base), width)
		case 2:
			packed.Unpack16AVX2(d, s, uint16(base), width)
		case 4:
			packed.Unpack32AVX2(d, s, uint32(base), width)
		case 8:
			packed.Unpack64AVX2(d, s, uint64(base), width)
		}
	default:
		return false
	}

	return true
}

// withinFast is the SIMD path of Within, the range filter on bit-packed values. It expects lo and span as clip returns
// them, and shifts them to the top bits, where the kernels compare.
func withinFast[T Uint](m *Mask, src []T, width int, lo, span T) bool {
	d := unsafe.Pointer(m)
	s := unsafe.Pointer(unsafe.SliceData(src))
	up := Bits[T]() - width
	lo <<= up
	span = span<<up | (1<<up - 1)
	switch activeTier {
	case avx512:
		switch unsafe.Sizeof(lo) {
		case 1:
			packed.Within8AVX512(d, s, uint8(lo), uint8(span), width)
		case 2:
			packed.Within16AVX512(d, s, uint16(lo), uint16(span), width)
		case 4:
			packed.Within32AVX512(d, s, uint32(lo), uint32(span), width)
		case 8:
			packed.Within64AVX512(d, s, uint64(lo), uint64(span), width)
		}
	case avx2:
		switch unsafe.Sizeof(lo) {
		case 1:
			packed.Within8AVX2(d, s, uint8(lo), uint8(span), width)
		case 2:
			packed.Within16AVX2(d, s, uint16(lo), uint16(span), width)
		case 4:
			packed.Within32AVX2(d, s, uint32(lo), uint32(span), width)
		case 8:
			packed.Within64AVX2(d, s, uint64(lo), uint64(span), width)
		}
	default:
		return false
	}

	return true
}

func orFast(m, o []Mask) bool {
	if len(m) == 0 {
		return true
	}
	d := unsafe.Pointer(&m[0])
	s := unsafe.Pointer(&o[0])
	switch activeTier {
	case avx512:
		orz(d, s, len(m))
	case avx2:
		ory(d, s, len(m))
	default:
		return false
	}
	return true
}

func countFast(m []Mask) (int, bool) {
	if activeTier != avx512 || len(m) == 0 {
		return 0, false
	}
	return countz(unsafe.Pointer(&m[0]), len(m)), true
}

func rowsFast[R uint16 | uint32 | int32](dst *[Vector]R, m *Mask, first R) (int, bool) {
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(m)
	small := unsafe.Sizeof(first) == 2
	switch {
	case activeTier == avx512 && small:
		return rows16z(d, s, uint16(first)), true
	case activeTier == avx512:
		return rows32z(d, s, uint32(first)), true
	case activeTier == avx2 && small:
		return rows16y(d, s, uint16(first)), true
	case activeTier == avx2:
		return rows32y(d, s, uint32(first)), true
	}
	return 0, false
}

// sparse is the number of selected rows, per byte of value width, below which Compress is faster value by value than
// with SIMD.
const sparse = 16

func compressFast[T Uint](dst, src *[Vector]T, m *Mask) (int, bool) {
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(src)
	at := unsafe.Pointer(m)
	size := unsafe.Sizeof(dst[0])
	if size >= 4 && m.Count() < sparse*int(size) {
		return 0, false
	}

	switch {
	case activeTier == avx512 && size == 1:
		return compress8z(d, s, at), true
	case activeTier == avx512 && size == 2:
		return compress16z(d, s, at), true
	case activeTier == avx512 && size == 4:
		return compress32z(d, s, at), true
	case activeTier == avx512:
		return compress64z(d, s, at), true
	case activeTier == avx2 && size == 2:
		return compress16y(d, s, at), true
	case activeTier == avx2 && size == 4:
		return compress32y(d, s, at), true
	}

	return 0, false
}

// expandFast is the SIMD path of Expand, which scatters values to a mask's set bits. It reads whole registers, so src
// needs padding after the values that are consumed.
func expandFast[T Uint](dst *[Vector]T, src []T, m *Mask, other T, taken int) bool {
	size := int(unsafe.Sizeof(other))
	if activeTier != avx512 || len(src) < taken+64/size {
		return false
	}

	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(unsafe.SliceData(src))
	at := unsafe.Pointer(m)
	switch size {
	case 1:
		expand8z(d, s, at, uint8(other))
	case 2:
		expand16z(d, s, at, uint16(other))
	case 4:
		expand32z(d, s, at, uint32(other))
	default:
		expand64z(d, s, at, uint64(other))
	}

	return true
}

// inFast is the SIMD path of In, the set membership test, for sets that fit in registers.
func inFast[T Uint](m *Mask, v *[Vector]T, set []uint64) bool {
	var x T
	size := unsafe.Sizeof(x)
	switch {
	case activeTier == scalar:
		return false
	case len(set) <= 4 && (size == 1 || activeTier == avx512):
		inBytes(m, unsafe.Pointer(v), size, set)
	case len(set) <= 16 && size == 2 && activeTier == avx512:
		var words [16]uint64
		copy(words[:], set)
		in16z(unsafe.Pointer(m), unsafe.Pointer(v), (*[64]uint16)(unsafe.Pointer(&words)))
	default:
		return false
	}
	return true
}

func inBytes(m *Mask, v unsafe.Pointer, size uintptr, set []uint64) {
	var words [4]uint64
	copy(words[:], set)
	bytes := (*[32]uint8)(unsafe.Pointer(&words))
	if activeTier == avx2 {
		in8y(unsafe.Pointer(m), v, bytes)
		return
	}

	var low [Vector]uint8
	switch at := unsafe.Pointer(&low); size {
	case 2:
		narrow16z(at, v)
		v = at
	case 4:
		narrow32z(at, v)
		v = at
	case 8:
		narrow64z(at, v)
		v = at
	}

	in8z(unsafe.Pointer(m), v, bytes)
}

func prefixFast[T uint32 | uint64](dst, src *[Vector]T, start T) bool {
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(src)
	narrow := unsafe.Sizeof(start) == 4
	switch {
	case activeTier == avx512 && narrow:
		prefix32z(d, s, uint32(start))
	case activeTier == avx512:
		prefix64z(d, s, uint64(start))
	case activeTier == avx2 && narrow:
		prefix32y(d, s, uint32(start))
	default:
		return false
	}
	return true
}

// alpFast is the SIMD path of DecodeALP: it unpacks integers and scales them to floats in one pass. The integers must
// fit in the mantissa.
func alpFast[T uint32 | uint64](dst *[Vector]T, src []T, base T, width, exponent, factor int) bool {
	less := 1<<52 - int64(base)
	if activeTier != avx512 || Bits[T]() != 64 || width > 51 || less < 1<<51 || less > 3<<51 {
		return false
	}
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(unsafe.SliceData(src))
	packed.UnpackALPAVX512(d, s, float64(less), power64[factor], inverse64[exponent], width)
	return true
}

func scaleFast[T uint32 | uint64](v *[Vector]T, exponent, factor int) bool {
	at := unsafe.Pointer(v)
	wide := Bits[T]() == 64
	switch {
	case activeTier == avx512 && wide:
		alp64z(at, power64[factor], inverse64[exponent])
	case activeTier == avx512:
		alp32z(at, power32[factor], inverse32[exponent])
	case activeTier == avx2 && wide:
		alp64y(at, power64[factor], inverse64[exponent])
	case activeTier == avx2:
		alp32y(at, power32[factor], inverse32[exponent])
	default:
		return false
	}
	return true
}

func decimalFast(v *[Vector]uint64, places *[Vector]uint8) bool {
	if activeTier != avx512 {
		return false
	}
	decimal64z(unsafe.Pointer(v), unsafe.Pointer(places))
	return true
}

// lookupFast is the SIMD path of dictionary decoding. It supports only dictionaries that fit in registers, because
// archsimd has no gather instruction.
func lookupFast[C uint8 | uint16 | uint32, T uint32 | uint64](dst *[Vector]T, codes *[Vector]C, dict []T) bool {
	size := unsafe.Sizeof(dst[0])
	if activeTier != avx512 || unsafe.Sizeof(codes[0]) != 1 || len(dict) > 128/int(size) {
		return false
	}
	var all [16]uint64
	copy(unsafe.Slice((*T)(unsafe.Pointer(&all)), 128/size), dict)
	if size == 4 {
		lookup32z(unsafe.Pointer(dst), unsafe.Pointer(codes), (*[32]uint32)(unsafe.Pointer(&all)))
	} else {
		lookup64z(unsafe.Pointer(dst), unsafe.Pointer(codes), &all)
	}
	return true
}

func compareFast(m *Mask, op Op, a, b operand, k kind) bool {
	switch activeTier {
	case avx512:
		compareFastz(unsafe.Pointer(m), op, a, b, k)
	case avx2:
		compareFasty(unsafe.Pointer(m), op, a, b, k)
	default:
		return false
	}
	return true
}

// sumFast is the SIMD path of Sum. It adds signed values as unsigned ones with inverted sign bits, and corrects the sum
// afterwards.
func sumFast(v unsafe.Pointer, m *Mask, k kind) (Total, bool) {
	if activeTier == scalar {
		return Total{}, false
	}
	bits := 8 << (k & 3)
	var flip uint64
	if k&^3 == signed {
		flip = 1 << (bits - 1)
	}
	even, odd := sumHalves(v, unsafe.Pointer(m), bits, flip)
	if bits < 64 {
		sum := int64(even + odd - uint64(m.Count())*flip)
		return Total{sum >> 63, uint64(sum)}, true
	}
	return totalOf(even, int64(odd)-int64(m.Count())*int64(flip>>32)), true
}

func sumHalves(v, m unsafe.Pointer, bits int, flip uint64) (even, odd uint64) {
	z := activeTier == avx512
	switch {
	case bits == 8 && z:
		return sum8z(v, m, uint8(flip))
	case bits == 8:
		return sum8y(v, m, uint8(flip))
	case bits == 16 && z:
		return sum16z(v, m, uint16(flip))
	case bits == 16:
		return sum16y(v, m, uint16(flip))
	case bits == 32 && z:
		return sum32z(v, m, uint32(flip))
	case bits == 32:
		return sum32y(v, m, uint32(flip))
	case z:
		return sum64z(v, m, flip)
	}

	return sum64y(v, m, flip)
}

// minMaxFast is the SIMD path of MinMaxOf. Its kernels compare signed integers, so it inverts the sign bits of unsigned
// values, and all other bits of negative floats.
func minMaxFast(v unsafe.Pointer, m *Mask, k kind) (lo, hi int64, ok bool) {
	if activeTier == scalar {
		return 0, 0, false
	}

	at := unsafe.Pointer(m)
	z := activeTier == avx512
	bits := 8 << (k & 3)
	var flip, fold uint64
	switch k &^ 3 {
	case unsigned:
		flip = 1 << (bits - 1)
	case floating:
		fold = 1<<(bits-1) - 1
	}

	switch {
	case bits == 8 && z:
		lo, hi = widen(minMax8z(v, at, int8(flip)))
	case bits == 8:
		lo, hi = widen(minMax8y(v, at, int8(flip)))
	case bits == 16 && z:
		lo, hi = widen(minMax16z(v, at, int16(flip)))
	case bits == 16:
		lo, hi = widen(minMax16y(v, at, int16(flip)))
	case bits == 32 && z:
		lo, hi = widen(minMax32z(v, at, int32(flip), int32(fold)))
	case bits == 32:
		lo, hi = widen(minMax32y(v, at, int32(flip), int32(fold)))
	case z:
		lo, hi = minMax64z(v, at, int64(flip), int64(fold))
	default:
		lo, hi = minMax64y(v, at, int64(flip), int64(fold))
	}

	unfold := int64(fold)
	if lo < 0 {
		lo ^= unfold
	}
	if hi < 0 {
		hi ^= unfold
	}

	return lo, hi, true
}

func widen[T Integer](lo, hi T) (int64, int64) { return int64(lo), int64(hi) }

func sumNarrowFast(v *[Vector]int64, m *Mask) (int64, bool) {
	switch activeTier {
	case avx512:
		return sumNarrowz(unsafe.Pointer(v), unsafe.Pointer(m)), true
	case avx2:
		return sumNarrowy(unsafe.Pointer(v), unsafe.Pointer(m)), true
	}
	return 0, false
}

func sumSmallFast(v *[Vector]uint32) (uint32, bool) {
	switch activeTier {
	case avx512:
		return sumSmallz(unsafe.Pointer(v)), true
	case avx2:
		return sumSmally(unsafe.Pointer(v)), true
	}
	return 0, false
}

// countPasses is the largest group count for which GroupCount with one SIMD pass per group is faster than with one
// addition per row.
const countPasses = 24

func groupCountFast[C Code](counts []int64, codes *[Vector]C, m *Mask) bool {
	if activeTier != avx512 || unsafe.Sizeof(codes[0]) != 1 || len(counts) > countPasses {
		return false
	}
	for c := range counts {
		counts[c] += int64(countCodes8z(unsafe.Pointer(codes), m, uint8(c)))
	}
	return true
}

// lengthsFast filters the first 64*words strings by length, with SIMD.
func lengthsFast(m *Mask, offsets []int32, words int, low, high int32) bool {
	if activeTier == scalar || words == 0 {
		return false
	}
	d := unsafe.Pointer(m)
	s := unsafe.Pointer(unsafe.SliceData(offsets))
	if activeTier == avx512 {
		lengthsz(d, s, words, low, high)
	} else {
		lengthsy(d, s, words, low, high)
	}
	return true
}

// pairFast finds candidates for a substring search with SIMD: it sets bit b of hits[k] if p[64*k+b] == x and q[64*k+b]
// == y.
func pairFast(hits *[pairChunks]uint64, p, q unsafe.Pointer, chunks int, x, y byte) {
	if activeTier == avx512 {
		pairz(unsafe.Pointer(hits), p, q, chunks, x, y)
	} else {
		pairy(unsafe.Pointer(hits), p, q, chunks, x, y)
	}
}

func affineFast(dst, a *[Vector]int64, by, plus int64) bool {
	switch {
	case activeTier == avx512:
		affinez(unsafe.Pointer(dst), unsafe.Pointer(a), by, plus)
	case activeTier == avx2 && by == 1: // AVX2 cannot multiply 64 bits
		shifty(unsafe.Pointer(dst), unsafe.Pointer(a), plus)
	default:
		return false
	}
	return true
}

func addFast(dst, a, b *[Vector]int64) bool {
	switch activeTier {
	case avx512:
		addz(unsafe.Pointer(dst), unsafe.Pointer(a), unsafe.Pointer(b))
	case avx2:
		addy(unsafe.Pointer(dst), unsafe.Pointer(a), unsafe.Pointer(b))
	}
	return activeTier != scalar
}

func mulFast(dst, a, b *[Vector]int64) bool {
	if activeTier == avx512 {
		mulz(unsafe.Pointer(dst), unsafe.Pointer(a), unsafe.Pointer(b))
	}
	return activeTier == avx512
}

// widenFast is the SIMD path of Widen, which converts integers of up to 32 bits to int64.
func widenFast[T Uint](dst *[Vector]int64, src *[Vector]T, isSigned bool) bool {
	if activeTier == scalar {
		return false
	}

	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(src)
	size := unsafe.Sizeof(src[0])
	if activeTier == avx2 {
		widenAVX2(d, s, size, isSigned)
		return true
	}

	switch {
	case size == 1 && isSigned:
		widenInt8z(d, s)
	case size == 1:
		widenUint8z(d, s)
	case size == 2 && isSigned:
		widenInt16z(d, s)
	case size == 2:
		widenUint16z(d, s)
	case size == 4 && isSigned:
		widenInt32z(d, s)
	case size == 4:
		widenUint32z(d, s)
	}

	return true
}

func widenAVX2(dst, src unsafe.Pointer, size uintptr, isSigned bool) {
	switch {
	case size == 1 && isSigned:
		widenInt8y(dst, src)
	case size == 1:
		widenUint8y(dst, src)
	case size == 2 && isSigned:
		widenInt16y(dst, src)
	case size == 2:
		widenUint16y(dst, src)
	case size == 4 && isSigned:
		widenInt32y(dst, src)
	case size == 4:
		widenUint32y(dst, src)
	}
}

func codesFast[T Uint](dst *[Vector]uint16, src *[Vector]T, base T) bool {
	d := unsafe.Pointer(dst)
	s := unsafe.Pointer(src)
	switch size := unsafe.Sizeof(base); {
	case activeTier == avx2 && size == 1:
		codes8y(d, s, uint8(base))
	case activeTier == avx2 && size == 2:
		codes16y(d, s, uint16(base))
	case activeTier != avx512:
		return false
	case size == 1:
		codes8z(d, s, uint8(base))
	case size == 2:
		codes16z(d, s, uint16(base))
	case size == 4:
		codes32z(d, s, uint16(base))
	default:
		codes64z(d, s, uint16(base))
	}
	return true
}

func combineCodesFast(codes, more *[Vector]uint16, by uint16) bool {
	switch activeTier {
	case avx512:
		combineCodesz(unsafe.Pointer(codes), unsafe.Pointer(more), by)
	case avx2:
		combineCodesy(unsafe.Pointer(codes), unsafe.Pointer(more), by)
	}
	return activeTier != scalar
}

// sizeFast adds up FSST symbol lengths with SIMD, in chunks of 64 codes. It also returns the number of codes processed.
func sizeFast(codes []byte, lens *[256]uint8) (size, done int) {
	if activeTier != avx512 || len(codes) < 64 {
		return 0, 0
	}
	chunks := len(codes) / 64
	return sizez(unsafe.Pointer(unsafe.SliceData(codes)), chunks, lens), chunks * 64
}
