package bm25

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/index"
)

// The usual parameters, as in Lucene.
const (
	k1           = 1.2
	lengthWeight = 0.75 // b
)

// Scorer computes the scores of a query in one table. It is immutable.
type Scorer struct {
	terms    []weighted // by descending weight
	perToken float64    // k1 × b / average length

	// Matches is a lower bound for the number of texts with a score above 0.
	Matches int64
}

type weighted struct {
	position int     // in the query
	weight   float64 // above any score of this term
	rest     float64 // the weights of this term and all later terms
}

// Scorer returns the scorer for a table with these statistics.
func (q *Query) Scorer(statistics Statistics) *Scorer {
	documents := float64(statistics[0])
	s := &Scorer{perToken: k1 * lengthWeight * documents / float64(max(statistics[1], 1))}
	for i, t := range q.terms {
		n := statistics[totals+i]
		s.Matches = max(s.Matches, n)
		idf := math.Log(1 + (documents-float64(n)+0.5)/(float64(n)+0.5))
		if n > 0 {
			s.terms = append(s.terms, weighted{position: i, weight: float64(t.repeats) * idf * (k1 + 1)})
		}
	}

	slices.SortStableFunc(s.terms, func(a, b weighted) int { return cmp.Compare(b.weight, a.weight) })
	rest := 0.0
	for i := range slices.Backward(s.terms) {
		rest += s.terms[i].weight
		s.terms[i].rest = rest
	}
	return s
}

// Score returns the score of a row.
func (s *Scorer) Score(b *Block, row int) float64 { return s.sum(s.terms, b, row, 0) }

// sum returns a row's score for some terms, or any lower value if that score is below floor.
func (s *Scorer) sum(terms []weighted, b *Block, row int, floor float64) (score float64) {
	for i := range terms {
		t := &terms[i]
		if score+t.rest < floor {
			break
		}
		if p := &b.terms[t.position]; p.Rows.Has(row) {
			frequency := float64(p.Frequency(row))
			score += t.weight * frequency / (frequency + s.norm(b.lengths.Of(row)))
		}
	}
	return score
}

func (s *Scorer) norm(length uint64) float64 {
	// the conversion prevents a fused multiply-add
	return k1*(1-lengthWeight) + float64(s.perToken*float64(int64(length)))
}

// Hit is a row with its score.
type Hit struct {
	Row   int32
	Score float64
}

// roundingMargin keeps rounding errors from dropping a row that ties with the k-th best.
const roundingMargin = 1e-9

// Top returns the k best of the candidate rows and all that tie with them, in no order. It omits the rows with a score
// of 0 or below floor, and it changes candidates. k must be positive.
//
// It is MaxScore, term by term. For "the flutter", the rows with "flutter" come first. If k of them score 7, the rows
// with only "the", whose weight is 1.5, are never visited.
func (s *Scorer) Top(b *Block, candidates *index.Mask, k int, floor float64) []Hit {
	best := bestHits{k: k, floor: floor}
	for i, t := range s.terms {
		p := &b.terms[t.position]
		for w, word := range &p.Rows {
			word &= candidates[w]
			if word == 0 {
				continue
			}
			if t.rest < best.floor {
				return best.cut()
			}
			candidates[w] &^= word
			share := (best.floor-(t.rest-t.weight))/t.weight - roundingMargin // of its weight that the term must add
			if share*(1+s.norm(1)) > 1 {
				// one occurrence is too little even in the shortest text
				word &= p.Repeated(w)
			}
			for ; word != 0; word &= word - 1 {
				row := w<<6 + bits.TrailingZeros64(word)
				frequency := float64(int64(p.Frequency(row)))
				if frequency < share*(frequency+s.norm(b.lengths.Of(row))) {
					continue
				}
				best.offer(Hit{int32(row), s.sum(s.terms[i:], b, row, best.floor)}) // the row has no earlier term
			}
		}
		best.cut()
	}
	return best.hits
}

// bestHits collects the k best hits, with ties.
type bestHits struct {
	k     int
	floor float64 // no better than the k-th best score
	hits  []Hit
	kept  int // by the last cut
}

func (b *bestHits) offer(h Hit) {
	if h.Score < b.floor {
		return
	}
	b.hits = append(b.hits, h)
	if len(b.hits) >= 2*max(b.k, b.kept) {
		b.cut()
	}
}

// cut raises the floor to the k-th best score, and returns the hits that remain.
func (b *bestHits) cut() []Hit {
	if len(b.hits) >= b.k && len(b.hits) > b.kept {
		slices.SortFunc(b.hits, func(x, y Hit) int { return cmp.Compare(y.Score, x.Score) })
		b.floor = b.hits[b.k-1].Score
		b.hits = slices.DeleteFunc(b.hits, func(h Hit) bool { return h.Score < b.floor })
		b.kept = len(b.hits)
	}
	return b.hits
}
