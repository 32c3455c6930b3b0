package kern

import (
	"math/bits"
	"unsafe"
)

// MaskWords is the number of 64-bit words in a Mask.
const MaskWords = Vector / 64

// Mask has one bit for each value of a vector: bit i%64 of word i/64 is for
// value i. The concatenated masks of a block have the layout of a bitmap
// container of a roaring bitmap.
type Mask [MaskWords]uint64

// Fill sets all bits of the mask if ones is true, and otherwise clears them.
func (m *Mask) Fill(ones bool) {
	word := -bit(ones)
	for k := range m {
		m[k] = word
	}
}

// First sets the first n bits, 0 <= n <= Vector, and clears the rest.
func (m *Mask) First(n int) {
	if n >= Vector {
		m.Fill(true)
		return
	}
	for k := range m {
		m[k] = 1<<min(max(n-k*64, 0), 64) - 1
	}
}

// And clears the bits of m that are not in o.
func (m *Mask) And(o *Mask) {
	for k := range m {
		m[k] &= o[k]
	}
}

// Or sets the bits of m that are in o.
func (m *Mask) Or(o *Mask) {
	for k := range m {
		m[k] |= o[k]
	}
}

// AndNot clears the bits of m that are in o.
func (m *Mask) AndNot(o *Mask) {
	for k := range m {
		m[k] &^= o[k]
	}
}

// Not inverts all bits of m.
func (m *Mask) Not() {
	for k := range m {
		m[k] = ^m[k]
	}
}

// Any reports whether any bit of the mask is set.
func (m *Mask) Any() bool {
	if m[0] != 0 { // usual before the first condition of a filter
		return true
	}
	or := uint64(0)
	for _, w := range m {
		or |= w
	}
	return or != 0
}

// All reports whether all bits of the mask are set.
func (m *Mask) All() bool {
	and := ^uint64(0)
	for _, w := range m {
		and &= w
	}
	return and == ^uint64(0)
}

// Count returns the number of set bits in the mask.
func (m *Mask) Count() int {
	n := 0
	for _, w := range m {
		n += bits.OnesCount64(w)
	}
	return n
}

// MaskWordsOf reinterprets consecutive masks as one bitmap of uint64, without copying.
func MaskWordsOf(m []Mask) []uint64 {
	return unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(m))), len(m)*MaskWords)
}

// OrMasks sets m[i] to m[i] OR o[i] for each mask in m. o must be at least as long as m.
func OrMasks(m, o []Mask) {
	o = o[:len(m)]
	if !orFast(m, o) {
		for k := range m {
			m[k].Or(&o[k])
		}
	}
}

// CountMasks returns the number of bits set in all of m.
func CountMasks(m []Mask) int {
	if n, ok := countFast(m); ok {
		return n
	}
	n := 0
	for k := range m {
		n += m[k].Count()
	}
	return n
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
