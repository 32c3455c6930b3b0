package kern

import "math/bits"

// Code is the type constraint for the group numbers of a GROUP BY aggregation.
type Code interface{ uint8 | uint16 }

// GroupCount adds to counts[c], for every group c, the number of its rows whose
// bits are set in m. Every code must be less than len(counts).
func GroupCount[C Code](counts []int64, codes *[Vector]C, m *Mask) {
	if groupCountFast(counts, codes, m) {
		return
	}

	for k, w := range m {
		at := codes[k*64:][:64]
		if w == ^uint64(0) {
			for _, c := range at {
				counts[c]++
			}
			continue
		}
		if bits.OnesCount64(w) > denseBits {
			for _, c := range at {
				counts[c] += int64(w & 1)
				w >>= 1
			}
			continue
		}
		for ; w != 0; w &= w - 1 {
			counts[at[bits.TrailingZeros64(w)&63]]++
		}
	}
}

// CountBits is the number of low bits that hold the row count in GroupCountSum's combined count-and-sum accumulator:
// enough for the rows of 15 blocks.
const CountBits = 20

// GroupCountSum counts and sums at the cost of one addition. For each row of
// group c whose bit is set in m, it adds 1 and 2^CountBits times the value to
// both[c]. CountOf and SumOf return the parts. The caller must ensure that
// neither exceeds its bits, and that every code is less than len(both).
func GroupCountSum[C Code](both []int64, codes *[Vector]C, v *[Vector]int64, m *Mask) {
	for k, w := range m {
		at := codes[k*64:][:64]
		x := v[k*64:][:64]
		if w == ^uint64(0) {
			for i, c := range at {
				both[c] += x[i]<<CountBits + 1
			}
			continue
		}
		if bits.OnesCount64(w) > denseBits {
			for i, c := range at {
				both[c] += (x[i]<<CountBits + 1) & -int64(w&1)
				w >>= 1
			}
			continue
		}
		for ; w != 0; w &= w - 1 {
			i := bits.TrailingZeros64(w) & 63
			both[at[i]] += x[i]<<CountBits + 1
		}
	}
}

// CountOf extracts the row count from a combined GroupCountSum accumulator.
func CountOf(both int64) int64 { return both & (1<<CountBits - 1) }

// SumOf extracts the sum from a combined GroupCountSum accumulator.
func SumOf(both int64) int64 { return both >> CountBits }

// denseBits is the number of set bits per mask word above which all 64 rows of a grouped aggregate are added without
// branches, using zero for unselected rows.
const denseBits = 40

// GroupSumNarrow adds to sums[c], for every group c, the values of its rows whose bits are set in m. Every code
// must be less than len(sums), and the caller must know from the bounds of v that no sum can overflow.
func GroupSumNarrow[C Code](sums []int64, codes *[Vector]C, v *[Vector]int64, m *Mask) {
	for k, w := range m {
		at := codes[k*64:][:64]
		x := v[k*64:][:64]
		if w == ^uint64(0) {
			for i, c := range at {
				sums[c] += x[i]
			}
			continue
		}
		if bits.OnesCount64(w) > denseBits {
			for i, c := range at {
				sums[c] += x[i] & -int64(w&1)
				w >>= 1
			}
			continue
		}
		for ; w != 0; w &= w - 1 {
			i := bits.TrailingZeros64(w) & 63
			sums[at[i]] += x[i]
		}
	}
}

// GroupMinMax updates the minimum least[c] and the maximum most[c] of every
// group c with the values of its rows whose bits are set in m. Every code must
// be less than the lengths of both slices.
func GroupMinMax[C Code](least, most []int64, codes *[Vector]C, v *[Vector]int64, m *Mask) {
	for k, w := range m {
		for at, x := codes[k*64:][:64], v[k*64:][:64]; w != 0; w &= w - 1 {
			i := bits.TrailingZeros64(w) & 63
			c := at[i]
			least[c], most[c] = min(least[c], x[i]), max(most[c], x[i])
		}
	}
}
