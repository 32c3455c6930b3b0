package generate

import "math/bits"

// random is SplitMix64 (Steele, Lea and Flood 2014). It is implemented here so that no Go release can change the
// generated rows.
type random uint64

// Kinds of entities with their own random streams. Golden tests depend on the values: never renumber.
const (
	kindProduct   = 1
	kindOrder     = 2
	kindBasket    = 3
	kindClick     = 4
	kindSession   = 5
	kindWholesale = 6
	kindTill      = 7
	kindGap       = 8
	kindPart      = 9
)

// randomOf returns the random stream of the i-th entity of a kind.
func randomOf(seed uint64, kind, i int64) random {
	r := random(seed)
	r = random(r.next() ^ uint64(kind))
	return random(r.next() ^ uint64(i))
}

func (r *random) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// below returns a number in [0, n), for n > 0.
func (r *random) below(n int64) int64 {
	hi, _ := bits.Mul64(r.next(), uint64(n))
	return int64(hi)
}

// chance returns true with a probability of n in 1,000.
func (r *random) chance(n int64) bool { return r.below(1000) < n }

// skewed draws a rank in [0, n) from an approximate Zipf distribution: rank k has a probability of about 1/(k +
// 2^flat), so a larger flat weakens the skew. It draws a power-of-two range and then a number in it. That avoids
// logarithms, whose last bit differs between processors.
func (r *random) skewed(n int64, flat uint) int64 {
	first := int64(1) << flat
	octaves := int64(bits.Len64(uint64(n+first-1))) - int64(flat)
	for {
		low := first << r.below(octaves)
		if rank := low + r.below(low) - first; rank < n {
			return rank
		}
	}
}

// scatter permutes the ranks in [0, n), so that popular items do not have the lowest ids.
func scatter(rank, n int64) int64 {
	const prime = 2_654_435_761
	_, place := mulDiv(rank, prime, n)
	return place
}

// pick returns a uniformly random element of values.
func pick[T any](r *random, values []T) T { return values[r.below(int64(len(values)))] }

// pickOften returns a random value, skewed towards the first values.
func pickOften[T any](r *random, values []T) T { return values[r.skewed(int64(len(values)), 1)] }

// mulDiv returns the quotient and remainder of a*b/n, without intermediate overflow. No argument may be negative, and a
// or b must be less than n.
func mulDiv(a, b, n int64) (quotient, remainder int64) {
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	q, r := bits.Div64(hi, lo, uint64(n))
	return int64(q), int64(r)
}
