package format

import (
	"context"

	"github.com/tarnlake/tarn/index"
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
	x, err := r.text(ctx, places[0])
	if x == nil || err != nil {
		return nil, err
	}
	return &TextIndex{x, r, places[0]}, nil
}

// Find calls index.TextIndex.Find.
func (t *TextIndex) Find(prefix []byte, accept func(term []byte) bool) ([]index.PostingList, error) {
	lists, err := t.x.Find(prefix, accept)
	return lists, t.wrap(err)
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
