package kern

// Within is a range filter on bit-packed values. It sets bit i of m to whether p-lo <= span, in unsigned wrapping
// arithmetic of T, where p is the i-th packed value without its base. To search for lo <= v <= hi among values with a
// base, pass lo-base and hi-lo, for signed and unsigned values. src must have at least Words[T](width) words, and
// 0 <= width <= Bits[T](). Values that are not packed can be passed with the full width.
func Within[T Uint](m *Mask, src []T, width int, lo, span T) {
	first, most, verdict := clip(lo, span, width)
	if verdict != some {
		m.Fill(verdict == all)
		return
	}
	src = src[:Words[T](width)]
	if !withinFast(m, src, width, first, most) {
		withinScalar(m, src, width, lo, span) // it computes in the full width of T, so it needs the unclipped range
	}
}

// WithinAnd clears the bits of m whose packed values are outside the range; see Within. It returns immediately if m is
// empty.
func WithinAnd[T Uint](m *Mask, src []T, width int, lo, span T) {
	if !m.Any() {
		return
	}
	var found Mask
	Within(&found, src, width, lo, span)
	m.And(&found)
}

// withinScalar is the scalar reference implementation of Within, the range filter on bit-packed values.
func withinScalar[T Uint](m *Mask, src []T, width int, lo, span T) {
	var v [Vector]T
	unpackScalar(&v, src, 0, width)
	for k := range m {
		word := uint64(0)
		for i, x := range v[k*64:][:64] {
			word |= bit(x-lo <= span) << i
		}
		m[k] = word
	}
}

// rangeVerdict says whether all, some or no values of a vector are within a range.
type rangeVerdict int

const (
	none rangeVerdict = iota
	some
	all
)

// clip intersects the wrapping range [lo, lo+span] with the values that fit in width bits. The returned lo and span are
// less than 1<<width.
func clip[T Uint](lo, span T, width int) (T, T, rangeVerdict) {
	top := T(1)<<width - 1 // all ones for the full width
	hi := lo + span
	if wraps := hi < lo; wraps && lo <= top {
		return lo, (hi - lo) & top, someUnless(span == ^T(0))
	} else if wraps {
		lo = 0
	}
	if lo > top {
		return 0, 0, none
	}
	hi = min(hi, top)
	return lo, hi - lo, someUnless(hi-lo == top)
}

func someUnless(everything bool) rangeVerdict {
	if everything {
		return all
	}
	return some
}
