package codec

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
)

// Sparse: one value for most rows. The parameter is that value, zero-extended.
// Two nodes: bits, set for rows with another value, and those other values, in
// order (a node without values if there are none).

// planSparse adds the Sparse encoding (one common value plus exceptions) as a candidate for an integer column, if
// omitting the most frequent value saves more than one bit per row.
func planSparse[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], r planLimits) {
	top, ok := commonest(v)
	if !ok {
		return
	}

	others := len(v) - count(v, top)
	bitmapBytes := len(v) / 8
	othersCost := int(float64(plan.cost) * float64(others) / float64(len(v)))
	if bitmapBytes+othersCost >= plan.cost*9/10 {
		return
	}

	marks := make([]byte, (len(v)+7)/8)
	rest := make([]T, 0, others)
	for i, x := range v {
		if x != top {
			marks[i/8] |= 1 << (i % 8)
			rest = append(rest, x)
		}
	}

	child := planInts(e, rest, s.kind, r.below(Patched, Delta, Scaled, Dictionary, ALP, Decimal))
	plan.offer(len(marks)+child.cost+2*nodeSize, costSparse, func() {
		e.node(Sparse, shapeOf[T](), len(v), uint64(top))
		e.putBits(marks, len(v), planLimits{allowed: 1 << Runs, depth: r.depth - 1})
		child.write()
	})
}

// commonest returns the most frequent value in a sample of v, if at least a quarter of the sample has it.
func commonest[T kern.Uint](v []T) (top T, ok bool) {
	const pieces = 128
	if len(v) < 2*pieces {
		return 0, false
	}

	var s [pieces]T
	for i := range s {
		s[i] = v[i*len(v)/pieces]
	}

	slices.Sort(s[:])
	most := 0
	for start := 0; start < pieces; {
		end := start + 1
		for end < pieces && s[end] == s[start] {
			end++
		}
		if end-start > most {
			top = s[start]
			most = end - start
		}
		start = end
	}

	return top, most >= pieces/4
}

func count[T kern.Uint](v []T, x T) (n int) {
	for _, y := range v {
		if y == x {
			n++
		}
	}
	return n
}

func getSparse[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	if uint64(T(n.param)) != n.param {
		return fmt.Errorf("sparse value %#x does not fit value shape %s", n.param, n.shape)
	}

	size := kern.MaskWords * kern.MasksFor(len(dst))
	if err := d.Spend(8 * int64(size)); err != nil {
		return err
	}

	marked := make([]uint64, size)
	marks := bytesOf(marked)[:(len(dst)+7)/8]
	if err := getBits(d, marks, len(dst), depth+1); err != nil {
		return err
	}

	// The exceptions are decoded into the end of dst, so each is read before its position is overwritten.
	rest := dst[len(dst)-CountOnes(marks, len(dst)):]
	if err := getInts(d, rest, depth+1); err != nil {
		return err
	}

	scatter(dst, marked, rest, T(n.param))
	return nil
}

// scatter expands a sparse column: it moves the exceptions in rest, which aliases the end of dst, to the marked rows.
// The other rows get the common value top.
func scatter[T kern.Uint](dst []T, marked []uint64, rest []T, top T) {
	for len(dst) >= kern.Vector {
		used := kern.Expand((*[kern.Vector]T)(dst), rest, (*kern.Mask)(marked), top)
		rest = rest[used:]
		dst = dst[kern.Vector:]
		marked = marked[kern.MaskWords:]
	}
	for i := range dst {
		if marked[i/64]>>(i%64)&1 == 1 {
			dst[i] = rest[0]
			rest = rest[1:]
		} else {
			dst[i] = top
		}
	}
}
