package kern

import "math"

// The ranks (order-preserving integers, see Rank) of the float infinities. Every integer between them is a rank, except
// -1, which would belong to -0. The only rank outside this range is math.MaxInt64, for NaN.
const (
	TopRank    = int64(0x7ff0_0000_0000_0000)
	BottomRank = -TopRank - 1
)

// Rank maps a float to an integer with the same order. All NaNs have the same
// rank, above all other values, and -0 equals 0.
func Rank(f float64) int64 {
	switch {
	case f != f:
		return math.MaxInt64
	case f == 0:
		return 0
	}
	b := int64(math.Float64bits(f))
	return b ^ int64(uint64(b>>63)>>1)
}

// Unrank converts an order-preserving integer from Rank back to its float.
func Unrank(r int64) float64 {
	if r == math.MaxInt64 {
		return math.NaN()
	}
	return math.Float64frombits(uint64(r ^ int64(uint64(r>>63)>>1)))
}

// WithinRanks clears the bits of m whose floats are outside [lo, hi]. The bounds are order-preserving integers (see
// Rank).
func WithinRanks(m *Mask, v *[Vector]float64, lo, hi int64) {
	var other Mask
	switch {
	case lo > TopRank: // only NaN
		CompareTo(&other, Le, v, math.Inf(1))
		m.AndNot(&other)
	case lo > BottomRank:
		CompareTo(&other, Lt, v, Unrank(lo))
		m.AndNot(&other) // NaN never compares as less
	}
	if hi < math.MaxInt64 {
		CompareTo(&other, Le, v, Unrank(hi))
		m.And(&other) // NaN never compares as less or equal
	}
}
