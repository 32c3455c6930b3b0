package codec

import (
	"fmt"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
)

// Scaled: values with a common divisor, such as timestamps of whole minutes.
// The parameter is the divisor. Value i is the base plus the divisor times
// x[i], with wrapping arithmetic. One node of the same shape, x; one buffer,
// the base.
//
// Delta: values that change slowly. Each vector has a base. Value i of a vector
// is the base plus the unit times the sum of x[0] to x[i], with wrapping
// arithmetic, so any vector can be decoded alone. The parameter is the unit;
// one node of the same shape, x (signed); one buffer, the bases (a word for
// each vector). A writer sets x[0] to x[1], so that it costs nothing.

// planSteps adds the Scaled (divide by a common divisor) and Delta encodings as candidates for an integer column. Both
// need the values' common divisor.
func planSteps[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], r planLimits) {
	if s.kind == float || s.hi-s.lo < 2 || wordBytes[T]() < 2 {
		return
	}
	unit := divisor(v, s.lo)
	if r.has(Scaled) && unit > 1 {
		planScaled(e, plan, v, s, unit, r)
	}
	if r.has(Delta) {
		if s.hi-s.lo > flipOf[T](signed)-1 {
			unit = 1 // a difference that wraps is not a multiple
		}
		planDelta(e, plan, v, unit, r)
	}
}

// divisor returns the greatest common divisor of the differences between the values and their minimum lo.
func divisor[T kern.Uint](v []T, lo T) T {
	var g, last T
	for _, x := range v {
		x -= lo
		if x == last {
			continue
		}
		last = x
		for g, x = x, g; x != 0; {
			g, x = x, g%x
		}
		if g == 1 {
			return 1
		}
	}
	return g
}

// reciprocal replaces a division without remainder by a shift and a multiplication: x / unit == x >> shift * inverse,
// with wrapping arithmetic. Source: Warren, Hacker's Delight, section 10-16.
func reciprocal[T kern.Uint](unit T) (shift uint, inverse T) {
	shift = uint(bits.TrailingZeros64(uint64(unit))) & 63
	odd := unit >> shift
	inverse = odd
	for odd*inverse != 1 {
		inverse *= 2 - odd*inverse
	}
	return shift, inverse
}

func planScaled[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], unit T, r planLimits) {
	guess := s.patched - len(v)*(bits.Len64(uint64(unit))-1)/8
	if guess*costScaled/100 >= plan.cost {
		return
	}

	x := temporary[T](e, len(v))
	shift, inverse := reciprocal(unit)
	for i := range v {
		x[i] = (v[i] - s.lo) >> shift * inverse
	}
	child := planInts(e, x, unsigned, r.below(Patched))
	plan.offer(child.cost+nodeSize+wordBytes[T](), costScaled, func() {
		e.node(Scaled, shapeOf[T](), len(v), uint64(unit))
		e.buffer(bytesOf([]T{s.lo}))
		child.write()
	})
}

func getScaled[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	unit, err := unitOf[T](n)
	if err != nil {
		return err
	}
	base, err := words[T](d, 1)
	if err != nil {
		return err
	}
	if err := getInts(d, dst, depth+1); err != nil {
		return err
	}
	for i, x := range dst {
		dst[i] = base[0] + x*unit
	}
	return nil
}

// unitOf validates and returns the divisor of a Scaled or Delta node.
func unitOf[T kern.Uint](n pageNode) (T, error) {
	if n.param == 0 || uint64(T(n.param)) != n.param {
		return 0, fmt.Errorf("invalid %s divisor %d for %s", n.enc, n.param, n.shape)
	}
	return T(n.param), nil
}

// planDelta adds delta encoding as a candidate for an integer column, if a sample shows it to be a fifth smaller than
// the best so far.
func planDelta[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, unit T, r planLimits) {
	if len(v) < 4 {
		return
	}
	packedBytes := sampleDeltas(v, unit) * len(v) / (8 * kern.Vector)
	headerBytes := vectors(len(v)) * (3 + 2*wordBytes[T]())
	if packedBytes+headerBytes > plan.cost*4/5 {
		return
	}

	x, bases := deltas(e, v, unit)
	child := planInts(e, x, signed, r.below(Patched))
	plan.offer(child.cost+nodeSize+len(bases)*wordBytes[T](), costDelta, func() {
		e.node(Delta, shapeOf[T](), len(v), uint64(unit))
		e.buffer(bytesOf(bases))
		child.write()
	})
}

// sampleDeltas estimates from a sample the size of one delta-encoded vector, in bits.
func sampleDeltas[T kern.Uint](v []T, unit T) int {
	s := sample(v)
	x := make([]T, 0, len(s))
	for i := range s {
		if i%sampleRun != 0 {
			x = append(x, T(int64Of(s[i]-s[i-1])/int64Of(unit)))
		}
	}
	lo, hi := kern.MinMax(x, flipOf[T](signed))
	p := planPatchedVector(x, lo, hi)
	return p.width*kern.Vector + p.patches*(2+p.extra)*8*kern.Vector/len(x)
}

// deltas delta-encodes v: it returns the differences between adjacent values, divided by unit, and each vector's start
// value.
func deltas[T kern.Uint](e *Encoder, v []T, unit T) (x, bases []T) {
	x = temporary[T](e, len(v))
	shift, inverse := reciprocal(unit)
	for at := 0; at < len(v); at += kern.Vector {
		vec := v[at:min(at+kern.Vector, len(v))]
		out := x[at:][:len(vec)]
		for i := 1; i < len(vec); i++ {
			out[i] = T(int64Of(vec[i]-vec[i-1])>>shift) * inverse
		}
		out[0] = 0
		if len(vec) > 1 {
			out[0] = out[1]
		}
		bases = append(bases, vec[0]-out[0]*unit)
	}
	return x, bases
}

// int64Of sign-extends x to 64 bits.
func int64Of[T kern.Uint](x T) int64 {
	shift := 64 - kern.Bits[T]()
	return int64(uint64(x)<<shift) >> shift
}

func getDelta[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	unit, err := unitOf[T](n)
	if err != nil {
		return err
	}
	bases, err := words[T](d, vectors(len(dst)))
	if err != nil {
		return err
	}
	if err := getInts(d, dst, depth+1); err != nil {
		return err
	}
	for k, base := range bases {
		sumUp(dst[k*kern.Vector:min(len(dst), (k+1)*kern.Vector)], base, unit)
	}
	return nil
}

// sumUp decodes a delta-encoded vector in place, with a prefix sum.
func sumUp[T kern.Uint](vec []T, sum, unit T) {
	if unit == 1 && len(vec) == kern.Vector {
		switch vec := any(vec).(type) {
		case []uint64:
			whole := (*[kern.Vector]uint64)(vec)
			kern.PrefixSum(whole, whole, uint64(sum))
			return
		case []uint32:
			whole := (*[kern.Vector]uint32)(vec)
			kern.PrefixSum(whole, whole, uint32(sum))
			return
		}
	}

	for i, x := range vec {
		sum += x * unit
		vec[i] = sum
	}
}
