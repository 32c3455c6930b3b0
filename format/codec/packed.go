package codec

import (
	"fmt"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
)

// Packed: frame of reference. Each vector of 1,024 values has a base, which is its smallest value, and a width. The
// differences to the base are bit-packed in the layout of package kern. For example, the values 1000 to 1015 have the
// base 1000 and take 4 bits each. The last vector is padded with its base.
//
// Three buffers: widths (u8 for each vector), bases (a word for each vector), and the packed vectors, one after the
// other. So base and base+2^width-1 are bounds of a vector before it is unpacked, and the sum of the widths before a
// vector gives its position.

func vectors(n int) int { return (n + kern.Vector - 1) / kern.Vector }

// packedVector returns the total size of a bit-packed vector with the given bit width, in bytes.
func packedVector[T kern.Uint](width int) int {
	return width*kern.VectorBytes + 1 + wordBytes[T]()
}

func putPacked[T kern.Uint](e *Encoder, v []T, flip T) {
	widths := make([]uint8, vectors(len(v)))
	bases := make([]T, vectors(len(v)))
	size := 0
	for k := range widths {
		vec := v[k*kern.Vector : min((k+1)*kern.Vector, len(v))]
		lo, hi := kern.MinMax(vec, flip)
		widths[k] = uint8(bits.Len64(uint64(hi - lo)))
		bases[k] = lo
		size += int(widths[k]) * kern.VectorBytes
	}

	e.node(Packed, shapeOf[T](), len(v), 0)
	e.buffer(widths)
	e.buffer(bytesOf(bases))
	packed := wordsOf[T](e.grow(size))
	for k, w := range widths {
		n := kern.Words[T](int(w))
		kern.Pack(packed[:n], wholeVector(v[k*kern.Vector:], bases[k]), bases[k], int(w))
		packed = packed[n:]
	}
}

// wholeVector returns the first 1,024 values of v, padded with base if v is shorter.
func wholeVector[T kern.Uint](v []T, base T) *[kern.Vector]T {
	if len(v) >= kern.Vector {
		return (*[kern.Vector]T)(v)
	}
	var whole [kern.Vector]T
	kern.Fill(whole[copy(whole[:], v):], base)
	return &whole
}

func getPacked[T kern.Uint](d *Decoder, n pageNode, dst []T) error {
	widths, bases, packed, err := getFrames[T](d, n)
	if err != nil {
		return err
	}
	unpack(dst, widths, bases, packed)
	return nil
}

// getFrames reads a frame-of-reference (Packed) node: each vector's bit width and base, and the bit-packed data.
func getFrames[T kern.Uint](d *Decoder, n pageNode) (widths []uint8, bases, packed []T, err error) {
	if err := n.checkNoParam(); err != nil {
		return nil, nil, nil, err
	}
	widths, bases, err = getWidthsAndBases[T](d, n.count)
	if err != nil {
		return nil, nil, nil, err
	}
	packed, err = packedVectors[T](d, widths)
	return widths, bases, packed, err
}

// getWidthsAndBases reads each vector's bit width and base for n frame-of-reference encoded values.
func getWidthsAndBases[T kern.Uint](d *Decoder, n int) (widths []uint8, bases []T, err error) {
	widths, err = d.buffer(vectors(n))
	if err != nil {
		return nil, nil, err
	}
	for _, w := range widths {
		if int(w) > kern.Bits[T]() {
			return nil, nil, fmt.Errorf("packed width %d is more than %d bits", w, kern.Bits[T]())
		}
	}
	bases, err = words[T](d, len(widths))
	return widths, bases, err
}

// packedVectors reads the bit-packed data of vectors with the given bit widths.
func packedVectors[T kern.Uint](d *Decoder, widths []uint8) ([]T, error) {
	total := 0
	for _, w := range widths {
		total += kern.Words[T](int(w))
	}
	return words[T](d, total)
}

func unpack[T kern.Uint](dst []T, widths []uint8, bases, packed []T) {
	var last [kern.Vector]T
	for k, w := range widths {
		kern.Unpack(vectorAt(dst, k, &last), packed, bases[k], int(w))
		packed = packed[kern.Words[T](int(w)):]
	}
	copy(tail(dst), last[:])
}

// vectorAt returns vector k of v. For the incomplete vector at the end it
// returns last, which the caller copies to v afterwards.
func vectorAt[T kern.Uint](v []T, k int, last *[kern.Vector]T) *[kern.Vector]T {
	v = v[k*kern.Vector:]
	if len(v) >= kern.Vector {
		return (*[kern.Vector]T)(v)
	}
	copy(last[:], v)
	return last
}

// tail returns the values after the last full 1,024-value vector of v.
func tail[T kern.Uint](v []T) []T { return v[len(v)/kern.Vector*kern.Vector:] }
