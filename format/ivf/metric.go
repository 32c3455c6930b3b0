package ivf

import (
	"math"

	"github.com/tarnlake/tarn/format/kern"
)

// Metric is a measure of distance between vectors. Smaller values are nearer.
type Metric uint8

// The metrics, as DuckDB defines them.
const (
	Cosine               Metric = iota // 1 − cosine similarity; NaN for a zero vector
	Euclidean                          // L2
	NegativeInnerProduct               // −a·b
)

// Distance returns a function that computes the exact distance from query. Its argument must have the same length.
func (m Metric) Distance(query []float32) func(v []float32) float32 {
	switch m {
	case Euclidean:
		return func(v []float32) float32 { return sqrt(kern.SquaredDistance(query, v)) }
	case NegativeInnerProduct:
		return func(v []float32) float32 { return -kern.Dot(query, v) }
	}
	similarity := CosineSimilarity(query)
	return func(v []float32) float32 { return 1 - similarity(v) }
}

// CosineSimilarity is like Distance for the cosine of the angle, from −1 to 1.
func CosineSimilarity(query []float32) func(v []float32) float32 {
	squared := kern.Dot(query, query)
	return func(v []float32) float32 {
		norms := squared * kern.Dot(v, v)
		if !(1e-30 < norms && norms <= math.MaxFloat32) {
			return wideCosine(query, v)
		}
		return max(-1, min(1, kern.Dot(query, v)/sqrt(norms)))
	}
}

// wideCosine computes the cosine of vectors whose squares overflow or underflow a float32.
func wideCosine(a, b []float32) float32 {
	var dot, aa, bb float64
	for i, x := range a {
		dot += float64(x) * float64(b[i]) // the products are exact
		aa += float64(x) * float64(x)
		bb += float64(b[i]) * float64(b[i])
	}
	return float32(dot / math.Sqrt(aa*bb))
}

func sqrt(x float32) float32 { return float32(math.Sqrt(float64(x))) }

// rank returns a number that grows with the distance of two vectors, given their norms and the squared distance of
// their directions.
func (m Metric) rank(a, b, chord float64) float64 {
	switch {
	case m == Euclidean:
		return (a-b)*(a-b) + a*b*chord
	case m == NegativeInnerProduct:
		return a * b * (chord/2 - 1)
	case b == 0:
		return math.Inf(1)
	}
	return chord / 2
}

// rankOf converts an exact distance to the scale of rank.
func (m Metric) rankOf(distance float32) float64 {
	switch d := float64(distance); {
	case math.IsNaN(d):
		return math.Inf(1)
	case m == Euclidean:
		return d * d
	default:
		return d
	}
}

// bestRank is like rank for the most favourable norm in a list.
func (m Metric) bestRank(norm float64, l invertedList, chord float64) float64 {
	b := float64(l.maxNorm)
	if m == Euclidean {
		b = min(b, max(float64(l.minNorm), norm*(1-chord/2)))
	} else if m == NegativeInnerProduct && chord > 2 {
		b = float64(l.minNorm)
	}
	return m.rank(norm, b, chord)
}
