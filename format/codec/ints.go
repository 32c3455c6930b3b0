package codec

import (
	"math"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
)

// Integers of 8 to 64 bits, and everything stored as integers: dates, times,
// the bits of floats, dictionary codes, lengths.

// Relative costs of a stored byte, in percent, for the choice of encodings. An
// encoding that is slow to decode must save more bytes.
const (
	costRaw        = 95
	costPacked     = 100
	costPatched    = 103
	costScaled     = 102
	costDelta      = 110
	costALP        = 103
	costDecimal    = 105
	costSparse     = 105
	costRuns       = 100 // plus extraOfRuns
	costDictionary = 105
	costFSST       = 110
	costFields     = 115
	costZstdSmall  = 105 // for the profile Compact
)

// wordKind says whether a word is an unsigned integer, a signed integer or a float.
type wordKind uint8

const (
	unsigned wordKind = iota
	signed
	float // IEEE 754, of 32 or 64 bits
)

// flipOf returns the XOR mask that makes values compare as unsigned: the sign bit for signed integers. Floats are
// compared by their bits.
func flipOf[T kern.Uint](k wordKind) T {
	if k == signed {
		return 1 << (kern.Bits[T]() - 1)
	}
	return 0
}

// PutInts encodes integers into the current page. The value of a null row should repeat the previous value, because
// that costs nothing in any encoding.
func PutInts[T kern.Uint](e *Encoder, v []T, isSigned bool) error {
	if len(v) > MaxElements {
		return ErrTooLarge
	}
	k := unsigned
	if isSigned {
		k = signed
	}
	planRoot(e, e.recall(), v, k).write()
	return nil
}

// PutFloats encodes floats, given by their bits, into the current page. A null row should repeat the previous value.
// Decoding returns identical bits, including the payloads of NaNs and the sign of zero.
func PutFloats[T uint32 | uint64](e *Encoder, v []T) error {
	if len(v) > MaxElements {
		return ErrTooLarge
	}
	planRoot(e, e.recall(), v, float).write()
	return nil
}

// planRoot chooses the encoding of a top-level integer column.
func planRoot[T kern.Uint](e *Encoder, c *pastChoice, v []T, k wordKind) intPlan[T] {
	return planKnown(e, c, v, k, e.root())
}

// planKnown chooses an encoding for integers v among the encodings that r allows. It first tries c, the choice for the
// column's previous block.
func planKnown[T kern.Uint](e *Encoder, c *pastChoice, v []T, k wordKind, r planLimits) intPlan[T] {
	if c.isWorthTrying() {
		remembered := planLimits{allowed: r.allowed & c.used, depth: r.depth, top: c.top}
		plan := planInts(e, v, k, remembered)
		hasSimilarRuns := math.Abs(float64(plan.runs)/float64(len(v))-c.runs) < 0.1
		if c.isCostStable(plan.cost, len(v), drift) && hasSimilarRuns {
			c.age++
			return plan
		}
	}

	plan := planInts(e, v, k, r)
	write := plan.write
	plan.write = func() {
		c.learn(e, plan.cost, len(v), write)
		c.runs = float64(plan.runs) / float64(max(1, len(v)))
	}
	return plan
}

// planLimits restricts the encoding search: it lists the cascading encodings (encodings whose output is encoded again)
// that are allowed, and the remaining nesting depth. It keeps cascades within MaxDepth, and the search short.
type planLimits struct {
	allowed Set
	depth   int
	top     Encoding // if not 0, the only encoding with child nodes allowed for this node
}

// root returns the encodings and nesting depth that the encoder's profile allows at the top of a column's encoding
// cascade.
func (e *Encoder) root() planLimits {
	may := Set(1<<Runs | 1<<Dictionary | 1<<Sparse | 1<<Patched)
	if e.profile != Fast {
		may |= 1<<Delta | 1<<Scaled | 1<<ALP | 1<<Decimal | 1<<FSST | 1<<Fields
	}
	return planLimits{allowed: may, depth: MaxDepth}
}

// has reports whether the cascading encoding enc is allowed at this level of an encoding cascade.
func (r planLimits) has(enc Encoding) bool {
	return r.depth > 1 && r.allowed.Has(enc) && (r.top == 0 || r.top == enc)
}

// without returns a copy of the allowed encodings that excludes enc.
func (r planLimits) without(enc Encoding) planLimits {
	r.allowed &^= 1 << enc
	return r
}

// below returns the limits for the next level of an encoding cascade: one level less, and only the allowed encodings
// that are in list.
func (r planLimits) below(list ...Encoding) planLimits {
	may := Set(0)
	for _, enc := range list {
		may |= 1 << enc
	}
	return planLimits{allowed: r.allowed & may, depth: r.depth - 1}
}

// intPlan is the cheapest encoding found so far for an integer column: its weighted size and a function that writes it.
type intPlan[T kern.Uint] struct {
	cost  int
	write func()
	runs  int // number of runs in the values
}

// offer replaces the plan if a candidate is cheaper. Its cost is its size in bytes, weighted by percent (see costRaw).
func (p *intPlan[T]) offer(size, percent int, write func()) {
	if cost := size * percent / 100; p.write == nil || cost < p.cost {
		p.cost = cost
		p.write = write
	}
}

func putInts[T kern.Uint](e *Encoder, v []T, k wordKind, r planLimits) { planInts(e, v, k, r).write() }

// planInts finds the cheapest encoding for integers v. If two candidates have the same cost, the first one wins. Later
// candidates compare with the best cost so far, and stop early if they cannot beat it.
func planInts[T kern.Uint](e *Encoder, v []T, k wordKind, r planLimits) (plan intPlan[T]) {
	mayPatch := r.allowed.Has(Patched) && (r.top == 0 || r.top == Patched)
	s := scanInts(v, k, mayPatch)
	plan.runs = s.runs
	if s.constant {
		plan.offer(nodeSize, costRaw, func() { e.putConstantInt(shapeOf[T](), len(v), uint64(s.lo)) })
		return plan
	}

	plan.offer(len(v)*wordBytes[T](), costRaw, func() { putRawInts(e, v) })
	plan.offer(s.packed, costPacked, func() { putPacked(e, v, s.flip) })
	if s.patched < s.packed {
		plan.offer(s.patched+patchedBuffers, costPatched, func() { putPatched(e, v, s.vecs) })
	}
	if k == float && (r.has(ALP) || r.has(Decimal)) {
		planFloats(e, &plan, v, r)
	}
	if r.has(Scaled) || r.has(Delta) {
		planSteps(e, &plan, v, s, r)
	}
	if r.has(Dictionary) {
		planDictionary(e, &plan, v, s, r)
	}
	if r.has(Sparse) {
		planSparse(e, &plan, v, s, r)
	}
	if r.has(Runs) {
		planRuns(e, &plan, v, s, r)
	}
	if e.profile == Compact && len(v)*wordBytes[T]() >= minZstd {
		planZstd(e, &plan, v)
	}

	return plan
}

// intStats holds the statistics from one pass over an integer column.
type intStats[T kern.Uint] struct {
	kind     wordKind
	flip     T // see flipOf
	lo, hi   T // the minimum and maximum, in the order of the values
	constant bool
	packed   int                // bytes when packed
	patched  int                // bytes when packed with patches
	vecs     []patchedVector[T] // layout of each vector when patched
	runs     int
}

func scanInts[T kern.Uint](v []T, k wordKind, patches bool) intStats[T] {
	s := intStats[T]{kind: k, flip: flipOf[T](k), constant: true}
	if len(v) == 0 {
		return s
	}

	s.lo = v[0]
	s.hi = v[0]
	for at := 0; at < len(v); at += kern.Vector {
		vec := v[at:min(at+kern.Vector, len(v))]
		lo, hi := kern.MinMax(vec, s.flip)
		s.packed += packedVector[T](bits.Len64(uint64(hi - lo)))
		s.lo = min(s.lo^s.flip, lo^s.flip) ^ s.flip
		s.hi = max(s.hi^s.flip, hi^s.flip) ^ s.flip
		if patches {
			p := planPatchedVector(vec, lo, hi)
			s.vecs = append(s.vecs, p)
			s.patched += p.bytes()
		}
	}
	if !patches {
		s.patched = s.packed
	}

	s.constant = s.lo == s.hi
	s.runs = kern.Runs(v)
	return s
}

// sample returns 16 ranges of 64 values spread evenly over v, or v if it is short. It uses ranges because adjacent
// values are often similar.
func sample[T kern.Uint](v []T) []T {
	if len(v) <= sampleRuns*sampleRun {
		return v
	}
	out := make([]T, 0, sampleRuns*sampleRun)
	for i := range sampleRuns {
		at := i * (len(v) - sampleRun) / (sampleRuns - 1)
		out = append(out, v[at:at+sampleRun]...)
	}
	return out
}

const (
	sampleRuns = 16 // ranges in a sample
	sampleRun  = 64 // values in a range
)

// GetInts decodes the page's next len(dst) integers into dst.
func GetInts[T kern.Uint](d *Decoder, dst []T) error { return getInts(d, dst, 1) }

func getInts[T kern.Uint](d *Decoder, dst []T, depth int) error {
	n, err := d.node(shapeOf[T](), len(dst), depth)
	if err != nil {
		return err
	}
	return getNode(d, n, dst, depth)
}

func getNode[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	switch n.enc {
	case Constant:
		return getConstantInt(n, dst)
	case Raw:
		return getRawInts(d, n, dst)
	case Packed:
		return getPacked(d, n, dst)
	case Runs:
		return getRuns(d, n, dst, depth)
	case Dictionary:
		return getDictionaryInts(d, n, dst, depth)
	case Zstd:
		return getZstd(d, n, bytesOf(dst))
	case Patched:
		return getPatched(d, n, dst)
	case Delta:
		return getDelta(d, n, dst, depth)
	case Scaled:
		return getScaled(d, n, dst, depth)
	case Sparse:
		return getSparse(d, n, dst, depth)
	case ALP:
		return getALP(d, n, dst, depth)
	case Decimal:
		return getDecimal(d, n, dst, depth)
	}

	return n.invalidEncoding()
}
