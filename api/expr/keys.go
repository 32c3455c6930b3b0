package expr

import "math/bits"

// Keys is a set of integers, stored as a bitmap: bit i%8 of Bits[i/8] represents the integer First+i. A join uses it to
// filter a table by the join keys of the other table.
type Keys struct {
	First int64  `json:"first"`
	Bits  []byte `json:"bits"`
}

// NewKeys returns an empty set for integers from first to last.
func NewKeys(first, last int64) *Keys {
	return &Keys{First: first, Bits: make([]byte, uint64(last-first)/8+1)}
}

// Add inserts v, which must be within the bounds given to NewKeys.
func (k *Keys) Add(v int64) {
	i := uint64(v - k.First)
	k.Bits[i/8] |= 1 << (i % 8)
}

// Has reports whether v is in the set.
func (k *Keys) Has(v int64) bool {
	i := uint64(v - k.First) // wraps around if v is below First
	return i/8 < uint64(len(k.Bits)) && k.Bits[i/8]>>(i%8)&1 != 0
}

// Count returns the size of the set.
func (k *Keys) Count() (n int) {
	for _, b := range k.Bits {
		n += bits.OnesCount8(b)
	}
	return n
}
