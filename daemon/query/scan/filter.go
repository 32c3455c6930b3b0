package scan

import (
	"context"
	"sync/atomic"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// applyFilter reads the filter columns of a block, and reduces s to at most limit matching rows, possibly represented
// as masks. It reports whether any row remains.
func applyFilter(ctx context.Context, p *Plan, t task, s *selection, limit int64) (some bool, err error) {
	isCertain := t.all || t.found == index.Exact
	switch {
	case t.all && t.whole():
	case !t.whole() && (t.hasLargeRows || t.seg.SchemaID != p.snap.Schema.ID || p.filtersByManyPaths()):
		if err := filterSlice(ctx, p, t, s); err != nil {
			return false, err
		}
	case isCertain: // the exact rows are known without reading columns
		s.SetMasks(t.candidates(s))
	default:
		if err := p.read(ctx, t, s, forFilter); err != nil {
			return false, err
		}
		masks, rows := t.candidates(s)
		if err := p.conjuncts.Apply(&s.Selection, masks, rows); err != nil {
			return false, err
		}
	}

	some = s.AtMost(limit)
	if !isCertain {
		p.matchingBlocks.tried.Add(1)
	}
	if !isCertain && some {
		p.matchingBlocks.passed.Add(1)
	}
	return some, nil
}

// blockMatches counts the blocks in which the filter ran, and those in which a row passed.
type blockMatches struct{ tried, passed atomic.Int64 }

// filterSlice reduces s to the rows of a slice before it reads any column, and then applies the filter. Otherwise the
// columns and fields that the segment lacks would get nulls for the whole block, and paths would be computed for it.
// All large values of the block would be read, too.
func filterSlice(ctx context.Context, p *Plan, t task, s *selection) error {
	s.SetMasks(t.candidates(s))
	if s.Selected() == 0 {
		return nil
	}
	s.Compact()
	if t.all || t.found == index.Exact {
		return nil
	}

	if err := p.read(ctx, t, s, forFilter); err != nil {
		return err
	}
	return p.conjuncts.ApplyDecoded(&s.Selection)
}

// candidates returns the masks and the number of the task's rows that may pass the filter: the index hits, or all rows.
// It releases t.mask, so call it only once.
func (t *task) candidates(s *selection) (masks []kern.Mask, rows int) {
	masks = s.AllMasks()
	if t.mask == nil && t.whole() {
		return masks, t.rows
	}
	if t.mask != nil {
		for k := range masks {
			from := t.mask[k*kern.MaskWords:][:kern.MaskWords]
			for w := range masks[k] {
				masks[k][w] &= from[w]
			}
		}
		freeIndexMasks.Put(t.mask)
		t.mask = nil
	}
	if !t.whole() {
		keepRange(masks, t.from, t.to)
	}
	return masks, kern.CountMasks(masks)
}
