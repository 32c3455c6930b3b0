package kern

import "unsafe"

// Symbols is an FSST symbol table of up to 255 strings of one to eight bytes, indexed by code. It has the bytes of each
// string, the first in the lowest bits and followed by zeros, and its length, which is 0 for an unused code. Code 255
// is always unused, because it marks a literal byte.
type Symbols struct {
	Bytes [256]uint64
	Lens  [256]uint8
}

// Escape is the FSST code that precedes a literal byte.
const Escape = 255

// MaxSymbol is the maximum FSST symbol length in bytes.
const MaxSymbol = 8

// Size returns the total symbol length for a sequence of FSST codes, in bytes.
func (t *Symbols) Size(codes []byte) int {
	size, done := sizeFast(codes, &t.Lens)
	for _, c := range codes[done:] {
		size += int(t.Lens[c])
	}
	return size
}

const (
	octet     = 8                 // codes decoded at once
	octetRoom = octet * MaxSymbol // bytes that they can write
	lowBits   = 0x0101010101010101
	highBits  = 0x8080808080808080
)

// Expand decompresses FSST codes into dst from offset out, and writes each symbol's end offset to ends, which is as
// long as codes. It stops up to seven codes before an escape, and when fewer than eight codes or less than 64 bytes of
// dst are left. It returns the number of decoded codes and the end of their text. Up to seven bytes of dst after the
// text may be overwritten.
func (t *Symbols) Expand(dst []byte, out int, codes []byte, ends []int32) (done, end int) {
	if len(ends) < len(codes) {
		panic("BUG: kern: the ends slice is shorter than codes")
	}

	from := unsafe.Pointer(unsafe.SliceData(codes))
	to := unsafe.Pointer(unsafe.SliceData(dst))
	last := unsafe.Pointer(unsafe.SliceData(ends))
	for done+octet <= len(codes) && out+octetRoom <= len(dst) {
		c := (*[octet]uint8)(unsafe.Add(from, done))
		e := (*[octet]int32)(unsafe.Add(last, done*4))
		if w := *(*uint64)(unsafe.Pointer(c)); (^w-lowBits)&w&highBits != 0 {
			break // one of the eight codes is Escape
		}
		out = t.put(to, out, c[0])
		e[0] = int32(out)
		out = t.put(to, out, c[1])
		e[1] = int32(out)
		out = t.put(to, out, c[2])
		e[2] = int32(out)
		out = t.put(to, out, c[3])
		e[3] = int32(out)
		out = t.put(to, out, c[4])
		e[4] = int32(out)
		out = t.put(to, out, c[5])
		e[5] = int32(out)
		out = t.put(to, out, c[6])
		e[6] = int32(out)
		out = t.put(to, out, c[7])
		e[7] = int32(out)
		done += octet
	}

	return done, out
}

// put stores an FSST code's symbol at offset out with one eight-byte write, and returns the symbol's end offset.
func (t *Symbols) put(dst unsafe.Pointer, out int, code uint8) int {
	*(*uint64)(unsafe.Add(dst, out)) = t.Bytes[code]
	return out + int(t.Lens[code])
}
