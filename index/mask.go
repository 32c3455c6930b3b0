package index

import "math/bits"

// BlockRows is the row count of a block. It equals the capacity of a roaring bitmap container.
const BlockRows = 1 << 16

// Mask is a bitmap of the rows of one block, least significant bit first.
type Mask [BlockRows / 64]uint64

// Has reports whether row i is in the set.
func (m *Mask) Has(i int) bool { return m[i>>6]>>(i&63)&1 == 1 }

// Count returns the number of rows in the set.
func (m *Mask) Count() int {
	n := 0
	for _, w := range m {
		n += bits.OnesCount64(w)
	}
	return n
}

// Add adds row i to the set.
func (m *Mask) Add(i int) { m.set(i) }

func (m *Mask) set(i int) { m[i>>6] |= 1 << (i & 63) }

// setRange adds the rows [lo, hi) to the block's row bitmap.
func (m *Mask) setRange(lo, hi int) {
	if lo >= hi {
		return
	}

	first := lo >> 6
	last := (hi - 1) >> 6
	low := ^uint64(0) << (lo & 63)
	high := ^uint64(0) >> (63 - (hi-1)&63)
	if first == last {
		m[first] |= low & high
		return
	}

	m[first] |= low
	for i := first + 1; i < last; i++ {
		m[i] = ^uint64(0)
	}

	m[last] |= high
}

// invert complements the row bitmap within a block of the given row count.
func (m *Mask) invert(rows int) {
	for i := range m {
		m[i] = ^m[i]
	}
	m.trim(rows)
}

// trim clears all bits at or beyond the given row count.
func (m *Mask) trim(rows int) {
	if rows >= BlockRows {
		return
	}
	m[rows>>6] &= 1<<(rows&63) - 1
	clear(m[rows>>6+1:])
}

// Empty reports whether the set has no row.
func (m *Mask) Empty() bool {
	for _, w := range m {
		if w != 0 {
			return false
		}
	}
	return true
}
