// Package bm25 scores texts by their relevance for the words of a query. For the query "wing flutter", a text with 80
// tokens, of which three are "wing", has the score
//
//	ln(1 + (N - n + 0.5) / (n + 0.5))  ×  3 × (k1 + 1) / (3 + k1 × (1 - b + b × 80 / average length))
//
// where n of the table's N texts contain "wing". So a search has two rounds over the same blocks:
//
//	Parse                        the terms of the query
//	Segment.Read, Query.Tokenize a Block, from a segment's full-text index or from the texts
//	Block.Statistics             first round: N, the total length and each n, which add up over blocks and nodes
//	Scorer.Score, Scorer.Top     second round: the score of a row, or the best rows of a block
//
// A score depends only on the text and on these integers, so not on segments, indexes or nodes.
package bm25

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/index"
)

// The options of a search.
const (
	English  = "english"  // compares stems
	Unaccent = "unaccent" // ignores accents
)

// Query is the words of a search. It is immutable.
type Query struct {
	terms     []term
	position  map[string]int // in terms, by text
	stems     bool
	unaccents bool
}

// term is a distinct word of a query, or its stem.
type term struct {
	text    string
	prefix  string // of all tokens that match, after any removal of accents
	repeats int    // in the query
}

// Parse returns the query for some words. The options are separated by spaces or commas.
func Parse(words, options string) (*Query, error) {
	q := &Query{position: map[string]int{}}
	for _, option := range index.Words(options) {
		switch option {
		case English:
			q.stems = true
		case Unaccent:
			q.unaccents = true
		default:
			return nil, fault.Errorf(fault.InvalidArgument, "stemming is not supported for the language %q", option).
				WithHint("the options are '%s' to compare stems, and '%s' to ignore accents", English, Unaccent)
		}
	}

	index.EachSearchToken(words, func(token []byte) bool {
		if q.unaccents {
			token = unaccent(token)
		}
		q.add(string(token))
		return len(q.terms) <= MaxTerms
	})
	return q, nil
}

// MaxTerms limits the terms of a statement, because a worker needs 10 to 30 KiB for each. Parse stops at the first term
// above the limit.
const MaxTerms = 512

func (q *Query) add(token string) {
	if len(token) > index.MaxTokenBytes {
		return
	}
	t := term{text: token, prefix: token}
	if q.stems {
		t.text = stem(token)
		t.prefix = prefixOf(t.text)
	}
	if _, known := q.position[t.text]; !known {
		q.position[t.text] = len(q.terms)
		q.terms = append(q.terms, t)
	}
	q.terms[q.position[t.text]].repeats++
}

// Terms returns the number of distinct terms.
func (q *Query) Terms() int { return len(q.terms) }

// match returns the position of the term that a token matches. A token that is too long for an index matches none.
func (q *Query) match(token []byte) (int, bool) {
	if len(token) > index.MaxTokenBytes {
		return 0, false
	}
	if q.unaccents {
		token = unaccent(token)
	}
	if !q.stems {
		i, ok := q.position[string(token)]
		return i, ok
	}
	hasPrefix := func(t term) bool { return len(token) >= len(t.prefix) && string(token[:len(t.prefix)]) == t.prefix }
	if !slices.ContainsFunc(q.terms, hasPrefix) {
		return 0, false
	}
	i, ok := q.position[cachedStem(token)]
	return i, ok
}
