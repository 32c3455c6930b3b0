package codec

import (
	"encoding/binary"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// Encoder encodes columns into pages, one page at a time. Put the values of a column in order (Bits, Ints, Wide,
// Strings), then call Page. The output is deterministic: it depends only on the values. An Encoder is not safe for
// concurrent use.
type Encoder struct {
	profile Profile
	nodes   []byte
	bufs    []arenaSpan
	arena   []byte
	used    Set
	words   wordTable
	strings stringTable
	trainer *fsstTrainer // created on first use
	scratch []uint64     // see temporary; the length is the part in use

	memory        *Memory        // the column's earlier choices, or nil
	puts          int            // number of puts into this page
	shared        *SharedBuilder // shared dictionary for the next strings, or nil
	hasMoreBlocks bool           // more blocks follow
	texts         Distinct       // dictionary of the strings put last
}

// Distinct describes the size of a dictionary.
type Distinct struct {
	Values int
	Bytes  int // total size of the values
}

// Distinct returns the dictionary size of the last PutStrings call, counting only values that occur in a row. It is
// zero if no dictionary was used.
func (e *Encoder) Distinct() Distinct { return e.texts }

// Codes returns a dictionary code for each row of the last PutStrings call, or nil if no dictionary was used. Rows with
// the same code have the same value, unless they are null. The result is valid until the next call of PutStrings.
func (e *Encoder) Codes() []uint32 {
	if e.texts.Values == 0 {
		return nil
	}
	return e.strings.codes
}

// arenaSpan locates a page buffer in the encoder's arena.
type arenaSpan struct{ off, n int }

// NewEncoder returns an encoder that chooses encodings according to profile.
func NewEncoder(profile Profile) *Encoder { return &Encoder{profile: profile} }

// Page finishes the page with all values encoded since the last call, appends it to dst, and returns it with the set of
// encodings used. In its file the page must start at a multiple of 64.
func (e *Encoder) Page(dst []byte) ([]byte, Set) {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.nodes)/nodeSize))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.bufs)))
	dst = binary.LittleEndian.AppendUint64(dst, 0)
	dst = append(dst, e.nodes...)
	for _, b := range e.bufs {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(b.n))
	}

	for _, b := range e.bufs {
		if b.n == 0 {
			continue
		}
		at := len(dst) - start
		dst = append(dst, zeros[:alignUp(at, b.n)-at]...)
		dst = append(dst, e.arena[b.off:b.off+b.n]...)
	}

	used := e.used
	e.nodes = e.nodes[:0]
	e.bufs = e.bufs[:0]
	e.arena = e.arena[:0]
	e.scratch = e.scratch[:0]
	e.used = 0
	e.memory = nil
	e.shared = nil
	return dst, used
}

var zeros [64]byte

func (e *Encoder) node(enc Encoding, shape Shape, count int, param uint64) {
	e.used |= 1 << enc
	e.nodes = append(e.nodes, byte(enc), byte(shape), 0, 0)
	e.nodes = binary.LittleEndian.AppendUint32(e.nodes, uint32(count))
	e.nodes = binary.LittleEndian.AppendUint64(e.nodes, param)
}

// buffer adds a copy of b to the current page as a data buffer.
func (e *Encoder) buffer(b []byte) { copy(e.reserve(len(b)), b) }

// maxSpare limits the spare capacity added when the encoder's buffer arena grows, in bytes, because most pages have
// only a few large buffers.
const maxSpare = 1 << 20

// grow adds a zeroed data buffer of n bytes to the current page and returns it. It is valid until the next buffer is
// added.
func (e *Encoder) grow(n int) []byte {
	b := e.reserve(n)
	clear(b)
	return b
}

// reserve is like grow, but does not zero the buffer.
func (e *Encoder) reserve(n int) []byte {
	off := (len(e.arena) + 7) &^ 7
	if need := off + n; need > cap(e.arena) {
		arena := make([]byte, len(e.arena), max(need, min(2*cap(e.arena), cap(e.arena)+maxSpare), 1<<12))
		copy(arena, e.arena)
		e.arena = arena
	}
	e.arena = e.arena[:off+n]
	e.bufs = append(e.bufs, arenaSpan{off, n})
	return e.arena[off:]
}

// maxTemporary limits the memory that an Encoder retains for intermediate values, in words of 8 bytes.
const maxTemporary = 2 << 20 / 8

// temporary returns n integers with arbitrary values, which are valid until the page is finished. Reused memory need
// not be cleared, and is probably in the processor's cache.
func temporary[T kern.Uint](e *Encoder, n int) []T {
	from := len(e.scratch)
	to := from + (n*wordBytes[T]()+7)/8
	switch {
	case to > maxTemporary:
		return make([]T, n)
	case to > cap(e.scratch):
		e.scratch = make([]uint64, to, min(2*to, maxTemporary))
	}
	e.scratch = e.scratch[:to]
	return wordsOf[T](bytesOf(e.scratch[from:]))[:n]
}

// bytesOf reinterprets v as bytes.
func bytesOf[T kern.Uint](v []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), len(v)*kern.Bits[T]()/8)
}

// wordsOf reinterprets b as integers of type T, dropping incomplete trailing bytes. Integers need no alignment on the
// supported processors.
func wordsOf[T kern.Uint](b []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b))), len(b)*8/kern.Bits[T]())
}

func shapeOf[T kern.Uint]() Shape {
	switch kern.Bits[T]() {
	case 8:
		return Word8
	case 16:
		return Word16
	case 32:
		return Word32
	}
	return Word64
}

func wordBytes[T kern.Uint]() int { return kern.Bits[T]() / 8 }

// bytesOfOffsets reinterprets v as bytes.
func bytesOfOffsets(v []int32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), len(v)*4)
}
