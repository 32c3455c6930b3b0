package codec

import (
	"encoding/binary"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
)

// headSize is the byte length of a string's order-preserving integer prefix (see Head).
const headSize = 8

// Head returns the first eight bytes of a string as an order-preserving integer: a smaller string never has a greater
// head. Strings with the same first bytes have equal heads, as do strings that differ only in trailing zero bytes.
func Head[T string | []byte](s T) int64 {
	var b [headSize]byte
	copy(b[:], s)
	return headOf(binary.LittleEndian.Uint64(b[:]))
}

// headOf converts a string's first eight bytes, packed little-endian, to an order-preserving integer (see Head).
func headOf(first uint64) int64 { return int64(bits.ReverseBytes64(first) ^ 1<<63) }

// Heads sets dst to each value's order-preserving prefix (see Head), decoding as little as possible. The values must
// have been verified, and must not be dictionary-encoded.
func (t *Text) Heads(dst []int64) {
	if t.plain == nil {
		panic("BUG: codec: Heads called on dictionary-encoded text")
	}
	t.plain.heads(dst[:t.n])
}

func (t plainText) heads(dst []int64) {
	scratch := takeScratch()
	defer scratch.release()
	for k := range vectors(t.rows.n) {
		offsets := t.rows.vector(&scratch.offsets, k)
		for i, from := range offsets[:len(offsets)-1] {
			dst[k*kern.Vector+i] = headOf(firstBytes(t.data[from:], int(offsets[i+1]-from)))
		}
	}
}

// firstBytes returns up to eight leading bytes of b, a text of length n, packed little-endian.
func firstBytes(b []byte, n int) uint64 {
	if len(b) < headSize {
		var padded [headSize]byte
		copy(padded[:], b[:min(n, len(b))])
		return binary.LittleEndian.Uint64(padded[:])
	}
	first := binary.LittleEndian.Uint64(b)
	if n < headSize {
		first &= 1<<(8*n) - 1
	}
	return first
}

func (t *symbolText) heads(dst []int64) {
	scratch := takeScratch()
	defer scratch.release()
	for k := range vectors(t.rows.n) {
		offsets := t.rows.vector(&scratch.offsets, k)
		for i, from := range offsets[:len(offsets)-1] {
			dst[k*kern.Vector+i] = headOf(t.firstBytes(t.codes[from:offsets[i+1]]))
		}
	}
}

// firstBytes decodes up to eight leading bytes from a row's FSST codes, packed little-endian.
func (t *symbolText) firstBytes(codes []byte) (first uint64) {
	for i, n := 0, 0; i < len(codes) && n < headSize; i++ {
		code := codes[i]
		if code == escape {
			i++
			first |= uint64(codes[i]) << (8 * n)
			n++
			continue
		}
		first |= t.symbols.Bytes[code] << (8 * n)
		n += int(t.symbols.Lens[code])
	}
	return first
}

// heads computes each value's order-preserving prefix, rendering only the pattern parts within the first eight bytes.
func (f *fieldsText) heads(dst []int64) {
	writers := f.writers()
	var first [kern.Vector]uint64
	var lengths [kern.Vector]uint8 // lengths so far, at least headSize if complete
	for from := 0; from < len(dst); from += kern.Vector {
		some := dst[from:min(from+kern.Vector, len(dst))]
		clear(first[:])
		clear(lengths[:])
		for k := range writers {
			writers[k].addFirst(first[:len(some)], lengths[:len(some)], from)
		}
		for i := range some {
			some[i] = headOf(first[i])
		}
	}
}

// addFirst appends this pattern part to the eight-byte prefixes of the rows starting at from.
func (w *partWriter) addFirst(first []uint64, lengths []uint8, from int) {
	if w.kind == partText {
		for i := range first {
			at := int(w.text.Offsets[from+i])
			n := int(w.text.Offsets[from+i+1]) - at
			appendToHead(&first[i], &lengths[i], firstBytes(w.text.Data[at:], n), n)
		}
		return
	}

	begin := uint64(0)
	last := ^w.numbers[from]
	for i, x := range w.numbers[from:][:len(first)] {
		if x != last { // adjacent values are often equal
			w.render(x)
			begin = firstBytes(w.rendered[:], w.length)
			last = x
		}
		appendToHead(&first[i], &lengths[i], begin, w.length)
	}
}

// appendToHead appends a pattern part of length n to a text's eight-byte prefix.
func appendToHead(first *uint64, length *uint8, part uint64, n int) {
	*first |= part << (8 * *length) // no effect past headSize
	*length = uint8(min(int(*length)+n, headSize))
}
