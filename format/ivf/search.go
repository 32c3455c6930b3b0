package ivf

import (
	"cmp"
	"math"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// Settings of a search. `make integration SUITE=search` measures their recall.
const (
	probedRows    = 16384 // lists are probed until this many rows have passed the filter,
	probedPerRank = 32    // and this many for each requested row
	confidence    = 2     // standard deviations between an estimate and its bounds
	rerankRows    = 8     // exact distances that are computed together
)

// Query is a search for the K nearest vectors. It is immutable and safe for concurrent use.
type Query struct {
	K int

	metric    Metric
	distance  func([]float32) float32
	direction []float32
	norm      float64
}

// NewQuery prepares a search for a vector with finite elements.
func NewQuery(vector []float32, metric Metric, k int) *Query {
	q := &Query{
		K:         k,
		metric:    metric,
		distance:  metric.Distance(vector),
		direction: make([]float32, widthOf(len(vector))),
	}
	q.norm = newRandomRotation(len(q.direction)).direction(q.direction, vector)
	return q
}

// Reader calls visit with the vector of each given row. Search does not retain the vectors.
type Reader func(rows []int32, visit func(row int32, vector []float32)) error

// rankedID is a row or a list, with a Metric.rank.
type rankedID struct {
	rank float64
	id   int32
}

func sortByRank(all []rankedID) {
	slices.SortFunc(all, func(a, b rankedID) int {
		if a.rank < b.rank {
			return -1
		}
		if a.rank > b.rank {
			return 1
		}
		return cmp.Compare(a.id, b.id)
	})
}

// Search returns the approximate q.K nearest of the allowed rows, in ascending order of row number, including ties. It
// returns fewer rows only if fewer allowed rows have a vector. It fails only if read fails.
func (b *Block) Search(q *Query, allowed *index.Mask, read Reader) ([]int32, error) {
	s := &blockSearch{
		Block:   b,
		q:       q,
		allowed: allowed,
		limit:   math.Inf(1),
		planes:  make([]kern.BitPlanes, b.width/64),
	}
	for _, l := range s.rankLists() {
		if s.passed >= probedRows+probedPerRank*q.K {
			break
		}
		s.probe(int(l.id))
	}
	s.tighten()
	sortByRank(s.candidates)
	return s.rerank(read)
}

// blockSearch is the state of one query in one block.
type blockSearch struct {
	*Block
	q       *Query
	allowed *index.Mask
	passed  int // allowed rows in the probed lists

	candidates []rankedID // rows, with lower bounds
	upper      []float64  // the smallest upper bounds
	limit      float64    // K rows have an upper bound of at most this rank

	chords []float32 // squared distance of the query's direction from each list's centroid
	planes []kern.BitPlanes
	dots   [][8]uint64
}

func (s *blockSearch) rankLists() []rankedID {
	order := make([]rankedID, len(s.lists))
	s.chords = make([]float32, len(s.lists))
	for i, l := range s.lists {
		s.chords[i] = kern.SquaredDistance(s.q.direction, s.centroid(i))
		rank := s.q.metric.bestRank(s.q.norm, l, float64(s.chords[i]))
		order[i] = rankedID{rank, int32(i)}
	}
	sortByRank(order)
	return order
}

// probe adds the allowed rows of a list that may be among the nearest. With q, x and c for query, vector and centroid:
//
//	|q−x|² = |q−c|² + |x−c|² − 2 (q−c)·(x−c)        (q−c)·(x−c) ≈ scale × (q−c)·signs(x−c)
func (s *blockSearch) probe(i int) {
	l := s.lists[i]
	rows := s.rows[l.start:l.end]
	isAllowed := func(row uint16) bool { return s.allowed.Has(int(row)) }
	if !slices.ContainsFunc(rows, isAllowed) {
		return
	}

	low, step, total := kern.Quantize(s.planes, s.q.direction, s.centroid(i))
	sum := low*float32(s.width) + step*float32(total)
	groups := (len(rows) + 7) / 8
	s.dots = slices.Grow(s.dots[:0], groups)[:groups]
	kern.BitDots(s.dots, s.codes[int(l.start)/8*len(s.planes):], s.planes)

	// The estimate of the product has the standard deviation 0.75 |q−c| |x−c| / √width.
	spread := float32(2 * confidence * 0.75 * math.Sqrt(float64(s.chords[i])/float64(s.width)))
	for k, f := range s.factors[l.start:l.end] {
		if !s.allowed.Has(int(rows[k])) {
			continue
		}
		s.passed++
		dot := s.dots[k>>3][k&7]
		product := 2*(low*float32(int32(dot>>32))+step*float32(int32(dot))) - sum
		chord := s.chords[i] + f.residual*f.residual - 2*f.scale*product

		lower := s.q.metric.rank(s.q.norm, float64(f.norm), float64(chord-spread*f.residual))
		if lower > s.limit { // false for NaN, so that such a row stays a candidate
			continue
		}
		upper := s.q.metric.rank(s.q.norm, float64(f.norm), float64(chord+spread*f.residual))
		s.add(rankedID{lower, int32(rows[k])}, upper)
	}
}

func (s *blockSearch) add(row rankedID, upper float64) {
	s.candidates = append(s.candidates, row)
	if upper < s.limit {
		s.upper = append(s.upper, upper)
	}
	if len(s.upper) >= 2*s.q.K {
		s.tighten()
	}
}

// tighten lowers the limit to the K-th upper bound, and drops the candidates beyond it.
func (s *blockSearch) tighten() {
	if len(s.upper) < s.q.K {
		return
	}
	slices.Sort(s.upper)
	s.upper = s.upper[:s.q.K]
	s.limit = s.upper[s.q.K-1]
	s.candidates = slices.DeleteFunc(s.candidates, func(c rankedID) bool { return c.rank > s.limit })
}

// rerank computes the exact distances of the sorted candidates, until the next lower bound exceeds the K-th distance.
func (s *blockSearch) rerank(read Reader) (rows []int32, _ error) {
	var best []rankedID
	kth := math.Inf(1)
	for chunk := range slices.Chunk(s.candidates, max(rerankRows, s.q.K/2)) {
		if chunk[0].rank > kth {
			break
		}
		rows = appendIDs(rows[:0], chunk)
		err := read(rows, func(row int32, v []float32) {
			best = append(best, rankedID{s.q.metric.rankOf(s.q.distance(v)), row})
		})
		if err != nil {
			return nil, err
		}
		if len(best) >= s.q.K && best[len(best)-1].rank != kth { // sorting many ties again would take quadratic time
			sortByRank(best)
			kth = best[s.q.K-1].rank
			best = slices.DeleteFunc(best, func(r rankedID) bool { return r.rank > kth })
		}
	}
	return appendIDs(rows[:0], best), nil
}

// appendIDs appends the rows of some candidates, and sorts the result.
func appendIDs(rows []int32, candidates []rankedID) []int32 {
	for _, c := range candidates {
		rows = append(rows, c.id)
	}
	slices.Sort(rows)
	return rows
}
