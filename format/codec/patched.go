package codec

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
)

// Patched: frame of reference with exceptions, so that a few large values do
// not make a whole vector wide. Like in Packed, each vector has a base and a
// width. A few differences may need more bits, or be negative: their low bits
// are packed, and a patch has the rest, signed.
//
// Six buffers: widths (u8 for each vector), bases (a word for each vector),
// patches (u16 for each vector: their number, plus 4096 times the extra bytes
// of each), packed vectors, the patches (u16 each: the position in the vector,
// plus 1024 times the low six bits of the rest), and extra bytes (the other
// bits of the rests, little-endian).

const (
	// patchOne allows at most one patch per this many values. With more patches, a scan loses the time that the
	// narrower width saves.
	patchOne = 24
	// patchBits is the cost of a patch in the choice of a width: 16 bits, and a
	// penalty for the slower decoding.
	patchBits = 16 + 6
	// patchedBuffers is the overhead of the additional buffers in bytes.
	patchedBuffers = 32
)

// widthHistogram counts a vector's values by the bit width of their difference from the frame-of-reference base.
type widthHistogram [65]uint16

// histogramOf counts in four histograms, because an increment has to wait for the previous increment of the same
// counter.
func histogramOf[T kern.Uint](vec []T, base T) (h widthHistogram) {
	var b, c, d widthHistogram
	for ; len(vec) >= 4; vec = vec[4:] {
		h[bits.Len64(uint64(vec[0]-base))]++
		b[bits.Len64(uint64(vec[1]-base))]++
		c[bits.Len64(uint64(vec[2]-base))]++
		d[bits.Len64(uint64(vec[3]-base))]++
	}
	for _, x := range vec {
		h[bits.Len64(uint64(x-base))]++
	}
	for width := range h {
		h[width] += b[width] + c[width] + d[width]
	}
	return h
}

// extraBytes returns the bytes that a bit-packing exception (patch) needs beyond its 16 bits, if its high part has n
// bits including the sign.
func extraBytes(n int) int { return max(0, n-6+7) / 8 }

// best returns the bit width that minimizes a bit-packed vector's size, including patches for values that do not fit.
// The largest of its n differences has full bits. below is the number of negative differences, which need a patch of
// belowBits at any width.
func (h *widthHistogram) best(full, n, below, belowBits int) (p patchLayout) {
	p.width = full
	p.bits = math.MaxInt
	above := below
	for w := full; w >= 0; w-- {
		if w < full {
			above += int(h[w+1])
		}
		if above > n/patchOne {
			break
		}
		extra := 0
		if above > 0 {
			extra = extraBytes(max(full, belowBits) + 1 - w)
		}
		if bits := w*kern.Vector + above*(patchBits+8*extra); bits < p.bits {
			p = patchLayout{width: w, patches: above, extra: extra, bits: bits}
		}
	}

	return p
}

// patchLayout is a bit-packed vector's layout: bit width, number of exceptions (patches), extra bytes per exception,
// and total size.
type patchLayout struct {
	width, patches, extra int
	bits                  int // total size
}

// patchedVector is a vector's layout in patched frame-of-reference (PFOR) encoding: its base, bit width and exceptions.
type patchedVector[T kern.Uint] struct {
	base T
	patchLayout
}

// planPatchedVector finds the base and bit width that minimize a vector's size in patched frame-of-reference encoding.
// It tries the smallest value as the base and, if a few low values are far from the others, a value above them.
func planPatchedVector[T kern.Uint](vec []T, lo, hi T) patchedVector[T] {
	full := bits.Len64(uint64(hi - lo))
	p := patchedVector[T]{lo, patchLayout{width: full, bits: full * kern.Vector}}
	if full < 2 {
		return p
	}

	// The histogram is not worth computing if saving a single bit already needs too many patches.
	if len(vec) < kern.Vector || countPatches((*[kern.Vector]T)(vec), lo, full-1) <= kern.Vector/patchOne {
		h := histogramOf(vec, lo)
		p.patchLayout = h.best(full, len(vec), 0, 0)
	}
	if base, ok := trimmedBase(vec, lo, p.width); ok {
		if q := planAbove(vec, base, lo, hi); q.bits < p.bits {
			return q
		}
	}
	return p
}

// trimmedBase returns a frame-of-reference base above the lowest outliers, if most of vec then needs less than width
// bits.
func trimmedBase[T kern.Uint](vec []T, lo T, width int) (T, bool) {
	const looks = 64
	if len(vec) < 2*looks || width < 3 {
		return 0, false
	}

	// low and high are the second lowest and the second highest value of the sample.
	var high, highest T
	low := ^T(0)
	lowest := low
	for i := range looks {
		x := vec[i*len(vec)/looks] - lo
		low = min(low, max(lowest, x))
		lowest = min(lowest, x)
		high = max(high, min(highest, x))
		highest = max(highest, x)
	}
	return lo + low, low > 0 && bits.Len64(uint64(high-low)) < width
}

// planAbove returns a vector's best patched frame-of-reference layout for a base above its minimum; smaller values
// become exceptions.
func planAbove[T kern.Uint](vec []T, base, lo, hi T) patchedVector[T] {
	var h widthHistogram
	below := 0
	for _, x := range vec {
		if x-lo < base-lo {
			below++
		} else {
			h[bits.Len64(uint64(x-base))]++
		}
	}

	aboveBits := bits.Len64(uint64(hi - base))
	belowBits := bits.Len64(uint64(base - lo))
	return patchedVector[T]{base, h.best(aboveBits, len(vec), below, belowBits)}
}

// bytes returns the bit-packed vector's stored size, including its exceptions.
func (p patchedVector[T]) bytes() int {
	return p.width*kern.VectorBytes + p.patches*(2+p.extra) + 3 + wordBytes[T]()
}

func putPatched[T kern.Uint](e *Encoder, v []T, vecs []patchedVector[T]) {
	widths := make([]uint8, len(vecs))
	bases := make([]T, len(vecs))
	patches := make([]uint16, len(vecs))
	size := 0
	for k, p := range vecs {
		if p.patches > 0 {
			// There are fewer patches than planned if a negative difference wraps into the width.
			p.patches = countPatches(wholeVector(v[k*kern.Vector:], p.base), p.base, p.width)
		}
		widths[k] = uint8(p.width)
		bases[k] = p.base
		patches[k] = uint16(p.patches | p.extra<<12)
		size += p.width * kern.VectorBytes
	}

	e.node(Patched, shapeOf[T](), len(v), 0)
	e.buffer(widths)
	e.buffer(bytesOf(bases))
	e.buffer(bytesOf(patches))
	packed := wordsOf[T](e.grow(size))
	var places []uint16
	var extras []byte
	var low [kern.Vector]T
	for k, p := range vecs {
		vec := wholeVector(v[k*kern.Vector:], p.base)
		n := kern.Words[T](p.width)
		if p.patches > 0 {
			places, extras = splitPatches(&low, vec, p, places, extras)
			vec = &low
		}
		kern.Pack(packed[:n], vec, p.base, p.width)
		packed = packed[n:]
	}

	e.buffer(bytesOf(places))
	e.buffer(extras)
}

// findPatches marks the bit-packing exceptions (patches) of vec: the values whose difference from base needs more than
// width bits.
func findPatches[T kern.Uint](vec *[kern.Vector]T, base T, width int) (m kern.Mask) {
	kern.Within(&m, vec[:], kern.Bits[T](), base, T(1)<<width-1)
	m.Not()
	return m
}

func countPatches[T kern.Uint](vec *[kern.Vector]T, base T, width int) int {
	m := findPatches(vec, base, width)
	return m.Count()
}

// splitPatches sets low to the low bits of vec that fit in the bit width, and appends the remaining high bits as
// exceptions (patches).
func splitPatches[T kern.Uint](
	low, vec *[kern.Vector]T, p patchedVector[T], places []uint16, extras []byte,
) ([]uint16, []byte) {
	*low = *vec
	mask := T(1)<<p.width - 1
	for k, word := range findPatches(vec, p.base, p.width) {
		for ; word != 0; word &= word - 1 {
			i := 64*k + bits.TrailingZeros64(word)
			diff := vec[i] - p.base
			low[i] = p.base + diff&mask
			rest := int64Of(diff) >> p.width
			places = append(places, uint16(i)|uint16(rest&63)<<10)
			for at := range p.extra {
				extras = append(extras, byte(rest>>6>>(8*at)))
			}
		}
	}
	return places, extras
}

func getPatched[T kern.Uint](d *Decoder, n pageNode, dst []T) error {
	if err := n.checkNoParam(); err != nil {
		return err
	}

	widths, bases, err := getWidthsAndBases[T](d, len(dst))
	if err != nil {
		return err
	}

	patches, err := words[uint16](d, len(widths))
	if err != nil {
		return err
	}

	packed, err := packedVectors[T](d, widths)
	if err != nil {
		return err
	}

	places, extras, err := patchBuffers[T](d, patches)
	if err != nil {
		return err
	}

	unpack(dst, widths, bases, packed)
	for k, p := range patches {
		count := int(p & 0xfff)
		extra := int(p >> 12)
		vec := dst[k*kern.Vector : min(len(dst), (k+1)*kern.Vector)]
		if err := applyPatches(vec, uint(widths[k]), places[:count], extras[:count*extra], extra); err != nil {
			return err
		}
		places = places[count:]
		extras = extras[count*extra:]
	}

	return nil
}

// patchBuffers reads the positions and extra bytes of all bit-packing exceptions (patches).
func patchBuffers[T kern.Uint](d *Decoder, patches []uint16) (places []uint16, extras []byte, err error) {
	count := 0
	bytes := 0
	for _, p := range patches {
		n := int(p & 0xfff)
		extra := int(p >> 12)
		count += n
		bytes += n * extra
		if extra > wordBytes[T]() {
			return nil, nil, fmt.Errorf("a bit-packing exception has %d extra bytes, but its integer type has only %d",
				extra, wordBytes[T]())
		}
	}
	places, err = words[uint16](d, count)
	if err != nil {
		return nil, nil, err
	}
	extras, err = d.buffer(bytes)
	return places, extras, err
}

// applyPatches adds the high bits of the bit-packing exceptions to a vector that was unpacked with the given bit width.
func applyPatches[T kern.Uint](vec []T, width uint, places []uint16, extras []byte, extra int) error {
	var b [8]byte
	for i, place := range places {
		at := int(place & 1023)
		if at >= len(vec) {
			return fmt.Errorf("bit-packing exception at position %d is outside a vector of %d values", at, len(vec))
		}
		rest := uint64(place >> 10)
		if extra > 0 {
			copy(b[:extra], extras[i*extra:])
			rest |= binary.LittleEndian.Uint64(b[:]) << 6
		}
		if sign := 64 - 6 - 8*extra; sign > 0 {
			rest = uint64(int64(rest<<sign) >> sign)
		}
		vec[at] += T(rest) << width
	}

	return nil
}
