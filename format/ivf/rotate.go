package ivf

import (
	"math"
	"math/rand/v2"
)

// randomRotation is a fixed pseudorandom orthogonal transform. Each round flips signs, shuffles the coordinates, and
// applies a Walsh-Hadamard transform to each 64 of them. It is not safe for concurrent use.
type randomRotation struct {
	rounds  [3][]rotationStep
	scratch []float32
}

// rotationStep says where one coordinate comes from in a round of the rotation, and with which sign.
type rotationStep struct {
	from   int32
	factor float32 // ±1/8, which also normalizes the Walsh-Hadamard transform
}

// newRandomRotation returns the rotation of all vectors with this width. Files depend on it, so it uses only the
// specified output of PCG.
func newRandomRotation(width int) *randomRotation {
	r := &randomRotation{scratch: make([]float32, width)}
	random := rand.NewPCG(0, uint64(width))
	for k := range r.rounds {
		moves := make([]rotationStep, width)
		for i := range moves {
			bits := random.Uint64()
			j := (bits >> 1) % uint64(i+1)
			sign := int(bits&1)*2 - 1
			moves[i] = moves[j]
			moves[j] = rotationStep{from: int32(i), factor: float32(sign) / 8}
		}
		r.rounds[k] = moves
	}
	return r
}

// direction writes v, rotated and with length 1, to out, and returns the length of v. The zero vector stays zero.
func (r *randomRotation) direction(out, v []float32) (norm float64) {
	for _, x := range v {
		norm += float64(x) * float64(x) // the product is exact
	}
	norm = math.Sqrt(norm)
	clear(out)
	if norm == 0 {
		return 0
	}

	inverse := 1 / norm
	for i, x := range v {
		out[i] = float32(float64(x) * inverse)
	}
	for _, moves := range r.rounds {
		copy(r.scratch, out)
		for i, m := range moves {
			out[i] = r.scratch[m.from] * m.factor
		}
		for at := 0; at < len(out); at += 64 {
			hadamard((*[64]float32)(out[at:]))
		}
	}
	return norm
}

// hadamard applies the Walsh-Hadamard transform in three passes of radix 4.
func hadamard(v *[64]float32) {
	for step := 1; step < 64; step *= 4 {
		for k := range 16 {
			i := (k&^(step-1)*4 + k&(step-1)) & 63
			j := (i + step) & 63
			m := (j + step) & 63
			n := (m + step) & 63
			a := v[i] + v[j]
			b := v[i] - v[j]
			c := v[m] + v[n]
			d := v[m] - v[n]
			v[i] = a + c
			v[j] = b + d
			v[m] = a - c
			v[n] = b - d
		}
	}
}
