package codec

import (
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
)

// ALP stores decimal floats as integers. For example, 1.25 is 125 * 10^-2. It
// is described in Afroozeh, Kuffó, Boncz: ALP: Adaptive Lossless floating-Point
// Compression, SIGMOD 2024. The parameters are those of Parquet's encoding.
//
// Each vector has an exponent e and a factor f. A value is its integer times
// 10^f times 10^-e, computed in that order in the type of the value. Two
// buffers: exponents and factors (u8 for each vector), then the exceptions; one
// node of the same shape, the integers (signed). The integer of an exception is
// that of the value before it.

// alpPower is the exponent and factor (both powers of ten) with which ALP converts a vector's floats to integers.
type alpPower struct{ e, f uint8 }

// alpColumn is a float column converted to ALP integers.
type alpColumn[T kern.Uint] struct {
	powers []alpPower // the powers of ten of each vector
	ints   []T
	floatExceptions[T]
}

// planFloats estimates a float column's size in the ALP and Decimal encodings from a sample. It encodes the column with
// the smaller encoding if that should be smaller than the best plan so far.
func planFloats[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, r planLimits) {
	switch wordBytes[T]() {
	case 8:
		planReals[float64](e, plan, v, r)
	case 4:
		planReals[float32](e, plan, v, r)
	}
}

func planReals[F floatType, T kern.Uint](e *Encoder, plan *intPlan[T], v []T, r planLimits) {
	// All sizes are in bits, for the sample. A candidate must save a sixteenth.
	s := sample(v)
	limit := plan.cost * 8 * len(s) / len(v) * 15 / 16
	thin := thinSample(s)
	combos, alp := searchPowers[F, T](thin)
	alp = alp * len(s) / len(thin)
	digits, dec := sampleDecimal[F, T](s)
	switch {
	case alp <= dec && alp < limit && r.has(ALP):
		planALP[F](e, plan, v, combos, r)
	case dec < limit && r.has(Decimal):
		planDecimal[F](e, plan, v, digits, r)
	}
}

// thinSample returns every fourth value of a sample, to shorten the ALP parameter search. Small samples are returned
// whole.
func thinSample[T kern.Uint](s []T) []T {
	if len(s) < 256 {
		return s
	}
	out := make([]T, 0, len(s)/4)
	for i := 0; i < len(s); i += 4 {
		out = append(out, s[i])
	}
	return out
}

func planALP[F floatType, T kern.Uint](e *Encoder, plan *intPlan[T], v []T, combos []alpPower, r planLimits) {
	c := alpOf[F](v, combos)
	child := planInts(e, c.ints, signed, r.below(Patched, Delta, Sparse))
	plan.offer(child.cost+2*len(c.powers)+c.bytes()+nodeSize, costALP, func() {
		e.node(ALP, shapeOf[T](), len(v), 0)
		exponents := make([]uint8, len(c.powers))
		factors := make([]uint8, len(c.powers))
		for k, p := range c.powers {
			exponents[k] = p.e
			factors[k] = p.f
		}
		e.buffer(exponents)
		e.buffer(factors)
		c.put(e)
		child.write()
	})
}

// toInteger returns the ALP integer for float v, and whether it converts back to exactly v.
func toInteger[F floatType](v F, p alpPower, powers, unders []F) (int64, bool) {
	x := float64(v * powers[p.e] * unders[p.f])
	if !(math.Abs(x) < wholeLimit[F]()) { // too large, or NaN
		return 0, false
	}
	m := int64(math.RoundToEven(x))
	return m, roundTrips(v, F(m)*powers[p.f]*unders[p.e], m)
}

// searchPowers returns the five best ALP exponent/factor pairs for sample s, best first, and the smallest encoded size
// in bits.
func searchPowers[F floatType, T kern.Uint](s []T) (best []alpPower, least int) {
	type scoredPower struct {
		alpPower
		bits int
	}

	var all []scoredPower
	for e := range len(inversePowers[F]()) {
		for f := range e + 1 {
			p := alpPower{uint8(e), uint8(f)}
			if n, ok := powerBits[F](s, p); ok {
				all = append(all, scoredPower{p, n})
			}
		}
	}

	slices.SortStableFunc(all, func(a, b scoredPower) int { return a.bits - b.bits })
	for _, c := range all[:min(len(all), 5)] {
		best = append(best, c.alpPower)
	}
	if len(all) == 0 {
		return nil, math.MaxInt32
	}

	return best, all[0].bits
}

// powerBits returns the ALP-encoded size of sample s with exponent/factor pair p, in bits. It returns false if at least
// half of the values are exceptions.
func powerBits[F floatType, T kern.Uint](s []T, p alpPower) (int, bool) {
	powers := powers[F]()
	unders := inversePowers[F]()
	lo := int64(math.MaxInt64)
	hi := int64(math.MinInt64)
	bad := 0
	for _, v := range floatsOf[F](s) {
		m, ok := toInteger(v, p, powers, unders)
		if !ok {
			bad++
			if bad*2 >= len(s) {
				return 0, false
			}
			continue
		}
		lo = min(lo, m)
		hi = max(hi, m)
	}

	width := bits.Len64(uint64(hi - lo))
	exceptionBits := kern.Bits[T]() + 16 // the value and its position
	return (len(s)-bad)*width + bad*exceptionBits, true
}

// alpOf converts v to ALP integers, choosing the best exponent/factor pair in combos for each vector.
func alpOf[F floatType, T kern.Uint](v []T, combos []alpPower) *alpColumn[T] {
	c := &alpColumn[T]{ints: make([]T, len(v)), floatExceptions: newFloatExceptions[T](len(v))}
	powers := powers[F]()
	unders := inversePowers[F]()
	for at := 0; at < len(v); at += kern.Vector {
		vec := v[at:min(at+kern.Vector, len(v))]
		p := bestPower[F](vec, combos)
		c.powers = append(c.powers, p)
		last := T(0)
		for i, x := range floatsOf[F](vec) {
			m, ok := toInteger(x, p, powers, unders)
			if ok {
				last = T(m)
			} else {
				c.add(at+i, vec[i])
			}
			c.ints[at+i] = last
		}
	}

	c.fillFirst()
	return c
}

// fillFirst gives each vector's leading ALP exceptions (unencodable floats) the integer of its first encodable value,
// so that they do not increase the bit width.
func (c *alpColumn[T]) fillFirst() {
	places := c.places
	for k, n := range c.counts {
		vec := c.ints[k*kern.Vector : min(len(c.ints), (k+1)*kern.Vector)]
		lead := 0
		for lead < int(n) && int(places[lead]) == lead {
			lead++
		}
		if lead < len(vec) {
			kern.Fill(vec[:lead], vec[lead])
		}
		places = places[n:]
	}
}

func bestPower[F floatType, T kern.Uint](vec []T, combos []alpPower) alpPower {
	if len(combos) == 1 {
		return combos[0]
	}

	const looks = 32
	var s [looks]T
	for i := range s {
		s[i] = vec[i*len(vec)/looks]
	}

	best := combos[0]
	least := math.MaxInt
	for _, p := range combos {
		if n, ok := powerBits[F](s[:], p); ok && n < least {
			best = p
			least = n
		}
	}

	return best
}

func getALP[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	switch dst := any(dst).(type) {
	case []uint64:
		return getALPOf(d, n, dst, kern.MaxExponent64, depth)
	case []uint32:
		return getALPOf(d, n, dst, kern.MaxExponent32, depth)
	}
	return n.invalidEncoding()
}

func getALPOf[T uint32 | uint64](d *Decoder, n pageNode, dst []T, most, depth int) error {
	if err := n.checkNoParam(); err != nil {
		return err
	}

	exponents, factors, err := alpPowers(d, len(dst), most)
	if err != nil {
		return err
	}

	x, err := getExceptions[T](d, len(dst))
	if err != nil {
		return err
	}

	ints, err := d.node(shapeOf[T](), len(dst), depth+1)
	if err != nil {
		return err
	}
	if ints.enc == Packed { // the usual case: unpack and scale in one pass
		if err := getPackedALP(d, ints, dst, exponents, factors); err != nil {
			return err
		}
		return x.restore(dst)
	}

	if err := getNode(d, ints, dst, depth+1); err != nil {
		return err
	}
	var last [kern.Vector]T
	for k, e := range exponents {
		kern.ScaleALP(vectorAt(dst, k, &last), int(e), int(factors[k]))
	}
	copy(tail(dst), last[:])
	return x.restore(dst)
}

// alpPowers reads and validates the ALP exponent and factor of each vector in a column of n values.
func alpPowers(d *Decoder, n, most int) (exponents, factors []uint8, err error) {
	exponents, err = d.buffer(vectors(n))
	if err != nil {
		return nil, nil, err
	}
	factors, err = d.buffer(len(exponents))
	if err != nil {
		return nil, nil, err
	}
	for k, e := range exponents {
		if int(e) > most || factors[k] > e {
			return nil, nil, fmt.Errorf("invalid ALP exponent %d and factor %d", e, factors[k])
		}
	}
	return exponents, factors, nil
}

func getPackedALP[T uint32 | uint64](d *Decoder, n pageNode, dst []T, exponents, factors []uint8) error {
	widths, bases, packed, err := getFrames[T](d, n)
	if err != nil {
		return err
	}
	var last [kern.Vector]T
	for k, w := range widths {
		kern.DecodeALP(vectorAt(dst, k, &last), packed, bases[k], int(w), int(exponents[k]), int(factors[k]))
		packed = packed[kern.Words[T](int(w)):]
	}
	copy(tail(dst), last[:])
	return nil
}
