package format

import (
	"bytes"
	"context"

	"github.com/tarnlake/tarn/index"
	"github.com/zeebo/xxh3"
)

// TextIndex is a column's index.TextIndex, for ranking. Its errors wrap ErrCorrupt, and name the column.
type TextIndex struct {
	x     *index.TextIndex
	r     *Reader
	place int
}

// TextIndex returns the full-text index of a column, or nil if it has none.
func (r *Reader) TextIndex(ctx context.Context, fieldID int32) (*TextIndex, error) {
	places, err := r.places([]int32{fieldID})
	if err != nil {
		return nil, err
	}
	x, err := r.textIndex(ctx, places[0])
	if x == nil || err != nil {
		return nil, err
	}
	return &TextIndex{x, r, places[0]}, nil
}

// Find returns the posting list of a term, or none.
func (t *TextIndex) Find(term []byte) ([]index.PostingList, error) {
	lists, err := t.x.Find(term, nil)
	return lists, t.wrap(err)
}

// stemVariants are the terms of a column's index with one stem.
type stemVariants struct {
	place int
	stem  string
	terms [][]byte
}

// FindStem returns the posting lists of the terms that have a prefix and that hasStem accepts. The terms are cached
// under stem, because a short prefix matches thousands of terms.
func (t *TextIndex) FindStem(
	stem string, prefix []byte, hasStem func(term []byte) bool,
) (lists []index.PostingList, _ error) {
	key := xxh3.HashStringSeed(stem, uint64(t.place)) | 1<<63 // no part of a file has such an offset
	known, ok := t.r.cache.get(key).(*stemVariants)
	if ok && known.place == t.place && known.stem == stem { // the key is a hash, which may collide
		for _, term := range known.terms {
			found, err := t.Find(term)
			if err != nil {
				return nil, err
			}
			lists = append(lists, found...)
		}
		return lists, nil
	}

	found := &stemVariants{place: t.place, stem: stem}
	lists, err := t.x.Find(prefix, func(term []byte) bool {
		isVariant := hasStem(term)
		if isVariant {
			found.terms = append(found.terms, bytes.Clone(term))
		}
		return isVariant
	})
	if err != nil {
		return lists, t.wrap(err)
	}
	t.r.cache.put(key, found, (1+len(found.terms))*index.MaxTokenBytes)
	return lists, nil
}

// Postings calls index.TextIndex.Postings.
func (t *TextIndex) Postings(lists []index.PostingList, block int, into *index.Postings) error {
	return t.wrap(t.x.Postings(lists, block, into))
}

// Lengths calls index.TextIndex.Lengths.
func (t *TextIndex) Lengths(block int) (index.Lengths, error) {
	lengths, err := t.x.Lengths(block)
	return lengths, t.wrap(err)
}

func (t *TextIndex) wrap(err error) error {
	if err == nil {
		return nil
	}
	return t.r.badIndex(t.place, sectionTokens, err)
}
