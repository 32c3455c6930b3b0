package index

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

var le = binary.LittleEndian

// packedUints is an array of numbers of width bits each, lowest bits first.
type packedUints struct {
	b     []byte
	width uint
}

// maxWidth is the largest bit width for which a bit-packed integer can be read with one 64-bit load at any bit offset.
const maxWidth = 56

func widthOf(most uint64) uint { return uint(bits.Len64(most)) }

func packedBytes(n int, width uint) int { return (n*int(width) + 7) / 8 }

// packedSpare is the free capacity in bytes that appendPacked needs after its
// output.
const packedSpare = 8

func appendPacked(b []byte, values []uint64, width uint) []byte {
	b = slices.Grow(b, packedBytes(len(values), width)+packedSpare)
	var word uint64
	var have uint
	for _, v := range values {
		if have+width > 64 {
			b = le.AppendUint64(b, word)[:len(b)+int(have/8)]
			word >>= have &^ 7
			have &= 7
		}
		word |= v << have
		have += width
	}
	return le.AppendUint64(b, word)[:len(b)+int(have+7)/8]
}

// at returns the i-th bit-packed integer, which must exist.
func (p packedUints) at(i int) uint64 {
	bit := i * int(p.width)
	from := p.b[bit>>3:]
	var word uint64
	if len(from) >= 8 {
		word = le.Uint64(from)
	} else {
		var end [8]byte
		copy(end[:], from)
		word = le.Uint64(end[:])
	}
	return word >> (bit & 7) & (1<<p.width - 1)
}
