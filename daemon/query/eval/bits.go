package eval

import mathbits "math/bits"

// Bits is a set of row numbers with one bit for each row. Bits after the last row are zero.
type Bits []uint64

// Words returns the number of 64-bit words in a bitmap for n rows.
func Words(n int) int { return (n + 63) / 64 }

// NewBits returns an empty set for n rows.
func NewBits(n int) Bits { return make(Bits, Words(n)) }

// allBits returns the set of the rows 0…n-1.
func allBits(n int) Bits {
	b := NewBits(n)
	for i := range b {
		b[i] = ^uint64(0)
	}
	b.trim(n)
	return b
}

// trim clears the unused bits at the end of a bitmap for n rows.
func (b Bits) trim(n int) {
	if n%64 != 0 {
		b[len(b)-1] &= 1<<(n%64) - 1
	}
}

// Has reports whether row i is in the set.
func (b Bits) Has(i int) bool { return b[i>>6]>>(i&63)&1 == 1 }

// Set adds row i to the set.
func (b Bits) Set(i int) { b[i>>6] |= 1 << (i & 63) }

// Count returns the number of rows in the set.
func (b Bits) Count() int {
	n := 0
	for _, w := range b {
		n += mathbits.OnesCount64(w)
	}
	return n
}

func (b Bits) none() bool {
	for _, w := range b {
		if w != 0 {
			return false
		}
	}
	return true
}

// Rows returns the rows of the set in ascending order, at most limit of them.
func (b Bits) Rows(limit int) []int32 {
	out := make([]int32, 0, min(limit, b.Count()))
	for wi, w := range b {
		for ; w != 0; w &= w - 1 {
			if len(out) == limit {
				return out
			}
			out = append(out, int32(wi<<6+mathbits.TrailingZeros64(w)))
		}
	}
	return out
}

// Intersect returns a ∩ b. A nil set means all rows. The result may share memory with a or b.
func Intersect(a, b Bits) Bits {
	if a == nil {
		return b
	}
	if b == nil {
		return a
	}
	out := make(Bits, len(a))
	for i := range out {
		out[i] = a[i] & b[i]
	}
	return out
}

// minus returns a ∖ b over n rows. A nil a means all rows.
func minus(a, b Bits, n int) Bits {
	if a == nil {
		a = allBits(n)
	}
	out := make(Bits, len(a))
	for i := range out {
		out[i] = a[i] &^ b[i]
	}
	return out
}

// Fill returns a bitmap of n rows in which bit i is f(i).
func Fill(n int, f func(i int) bool) Bits {
	out := NewBits(n)
	for w := range out {
		var word uint64
		for j := range min(64, n-w<<6) {
			word |= Bit(f(w<<6+j)) << j
		}
		out[w] = word
	}
	return out
}

// All yields the rows of the set in ascending order.
func (b Bits) All(yield func(row int) bool) {
	for w, word := range b {
		for ; word != 0; word &= word - 1 {
			if !yield(w<<6 + mathbits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// chooseBits returns the bits of x for the n rows in first, and the bits of y for the other rows. A nil x or y means
// all rows.
func chooseBits(first, x, y Bits, n int) Bits {
	out := minus(y, first, n)
	for w, word := range Intersect(first, x) {
		out[w] |= word
	}
	return out
}
