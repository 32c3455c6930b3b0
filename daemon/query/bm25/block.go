package bm25

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// Block has the occurrences of a query's terms in at most index.BlockRows texts. The zero value is ready for
// Segment.Read and Query.Tokenize, which reuse its memory.
type Block struct {
	terms   []index.Postings // as in the query
	lengths index.Lengths
}

func (b *Block) resize(terms int) { b.terms = slices.Grow(b.terms[:0], terms)[:terms] }

// Segment has the posting lists of a query's terms in one segment. It is immutable.
type Segment struct {
	index *format.TextIndex
	lists [][]index.PostingList // by term
}

// Find looks up the query's terms in a segment's index.
func (q *Query) Find(x *format.TextIndex) (_ *Segment, err error) {
	s := &Segment{index: x, lists: make([][]index.PostingList, len(q.terms))}
	for i := range q.terms {
		s.lists[i], err = q.findTerm(x, i)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// findTerm returns the posting lists of all tokens that match the term at a position.
func (q *Query) findTerm(x *format.TextIndex, position int) (lists []index.PostingList, _ error) {
	t := q.terms[position]
	if !q.stems && !q.unaccents {
		return x.Find([]byte(t.text))
	}

	prefixes := []string{t.prefix}
	if q.unaccents {
		prefixes = accentedPrefixes(t.prefix)
	}
	matches := func(token []byte) bool {
		i, ok := q.match(token)
		return ok && i == position
	}
	for _, prefix := range prefixes {
		cacheKey := fmt.Sprintln(t.text, prefix, q.stems, q.unaccents)
		found, err := x.FindStem(cacheKey, []byte(prefix), matches)
		if err != nil {
			return nil, err
		}
		lists = append(lists, found...)
	}
	return lists, nil
}

// Read fills b with a block of the segment.
func (s *Segment) Read(block int, b *Block) (err error) {
	b.resize(len(s.lists))
	for i, lists := range s.lists {
		if err := s.index.Postings(lists, block, &b.terms[i]); err != nil {
			return err
		}
	}
	b.lengths, err = s.index.Lengths(block)
	return err
}

// Tokenize fills b from n texts.
func (q *Query) Tokenize(n int, text func(row int) string, b *Block) {
	occurrences := make([][]uint16, len(q.terms))
	lengths := make([]uint64, n)
	scratch := make([]byte, 0, index.MaxTokenBytes)
	for row := range n {
		index.EachToken(text(row), scratch, func(token []byte) bool {
			lengths[row]++
			if i, ok := q.match(token); ok {
				occurrences[i] = append(occurrences[i], uint16(row))
			}
			return true
		})
	}

	b.resize(len(q.terms))
	for i, rows := range occurrences {
		b.terms[i].Set(rows)
	}
	b.lengths = index.NewLengths(lengths)
}

// Statistics describe a set of texts for one query: the number of texts with a token, the number of tokens, and for
// each term the number of texts that contain it. The statistics of a union are the sums.
type Statistics []int64

// totals is the number of Statistics before the first term's.
const totals = 2

// StatisticsLen returns the length of the query's Statistics.
func (q *Query) StatisticsLen() int { return totals + len(q.terms) }

// Statistics returns the statistics of some rows.
func (b *Block) Statistics(rows *index.Mask) Statistics {
	all := b.lengths.Totals(rows)
	s := append(make(Statistics, 0, totals+len(b.terms)), all.Documents, all.Tokens)
	for i := range b.terms {
		n := 0
		for w, word := range &b.terms[i].Rows {
			n += bits.OnesCount64(word & rows[w])
		}
		s = append(s, int64(n))
	}
	return s
}
