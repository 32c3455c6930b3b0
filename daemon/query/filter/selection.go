package filter

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Selection holds a block's rows that have passed the filter so far, with the columns read so far. The rows are
// either those that its masks select, or all rows of the batch: then it is compact. It is not safe for concurrent use.
type Selection struct {
	*eval.Batch
	Arena eval.Arena // for values that are not needed after the block

	masks []kern.Mask // a bit for each remaining row of the block; nil if the selection is compact
	left  int         // bits set in masks

	// Memory that is reused for the next block.
	whole      eval.Batch // all rows of the block
	maskMemory [format.BlockRows / kern.Vector]kern.Mask
	order      []priced
	done       []bool // by condition
}

// Begin selects all rows of a block, with no columns read yet.
func (s *Selection) Begin(ctx context.Context, rows, columns int) {
	s.whole = eval.Batch{Ctx: ctx, N: rows, Cols: eval.Resized(s.whole.Cols, columns)}
	s.Batch = &s.whole
	s.masks = nil
}

// End drops all references to the block, and resets the arena.
func (s *Selection) End() {
	clear(s.whole.Cols)
	s.whole = eval.Batch{Cols: s.whole.Cols}
	s.Batch = nil
	s.Arena.Reset()
}

// SetMasks selects the rows in masks, whose number is left. The batch must still be the whole block.
func (s *Selection) SetMasks(masks []kern.Mask, left int) {
	s.masks = masks
	s.left = left
}

// AtMost keeps at most limit rows, and reports whether any row is left.
func (s *Selection) AtMost(limit int64) bool {
	left := s.Selected()
	if int64(left) > limit {
		s.Compact()
		s.Keep(eval.FirstRows(int(limit)))
	}
	return left > 0 && limit > 0
}

// Masked returns the selected rows as masks. The batch must still be the whole block.
func (s *Selection) Masked() Masked {
	if s.masks == nil {
		return Masked{s.Batch, s.AllMasks(), s.N}
	}
	return Masked{s.Batch, s.masks, s.left}
}

// Selected returns the number of rows that passed the filter.
func (s *Selection) Selected() int {
	if s.masks == nil {
		return s.N
	}
	return s.left
}

// Compact applies the masks, so that the batch holds only the selected rows.
func (s *Selection) Compact() {
	if masks := s.masks; masks != nil {
		s.masks = nil
		s.Keep(eval.MaskRows(masks, s.left, &s.Arena))
	}
}

// Bitmap returns a bitmap of the block's rows that passed the filter, or nil if all did.
func (s *Selection) Bitmap() schema.Mask {
	mask := make(schema.Mask, (s.whole.N+7)/8)
	switch {
	case s.masks != nil:
		for i := range mask {
			mask[i] = byte(s.masks[i*8/kern.Vector][i/8%kern.MaskWords] >> (i % 8 * 8))
		}
	case s.Rows != nil:
		for _, row := range s.Rows {
			mask[row/8] |= 1 << (row % 8)
		}
	default:
		return nil
	}
	return mask
}

// RowOf returns the number in the block of row i of a compact selection.
func (s *Selection) RowOf(i int) int {
	if s.Rows == nil {
		return i
	}
	return int(s.Rows[i])
}

// Keep reduces the batch to the given rows.
func (s *Selection) Keep(picks []int32) { s.Batch = s.Take(picks) }

// AllMasks returns masks with all rows of the batch set. They reuse the memory of the selection's earlier masks.
func (s *Selection) AllMasks() []kern.Mask {
	masks := s.maskMemory[:kern.MasksFor(s.N)]
	for k := range masks {
		masks[k].First(min(kern.Vector, s.N-k*kern.Vector))
	}
	return masks
}

// masksOf converts a row bitmap to one row mask per vector. Like AllMasks, it reuses memory.
func (s *Selection) masksOf(b eval.Bits, n int) []kern.Mask {
	masks := s.maskMemory[:kern.MasksFor(n)]
	for k := range masks {
		clear(masks[k][copy(masks[k][:], b[k*kern.MaskWords:]):])
	}
	return masks
}

// BlockMask sets m to the selected rows, by their numbers in the block, and returns it.
func (s *Selection) BlockMask(m *index.Mask) *index.Mask {
	*m = index.Mask{}
	switch {
	case s.masks != nil:
		for k := range s.masks {
			copy(m[k*kern.MaskWords:], s.masks[k][:])
		}
	case s.Rows == nil:
		m.First(s.N)
	}
	for _, row := range s.Rows {
		m.Add(int(row))
	}
	return m
}

// KeepBlockRows reduces the selection to some of its rows, given by their ascending numbers in the block. It keeps the
// slice.
func (s *Selection) KeepBlockRows(rows []int32) {
	for i := 0; i < len(rows) && s.Rows != nil; i++ {
		at, _ := slices.BinarySearch(s.Rows, rows[i])
		rows[i] = int32(at)
	}
	s.masks = nil
	s.Keep(rows)
}

// Masked is a whole block with the rows that passed WHERE.
type Masked struct {
	*eval.Batch
	Masks    []kern.Mask
	Selected int
}

// Where returns the selected rows for which f is true. It returns nil if evaluation fails, perhaps for a row
// that is not selected, or if most of the work would be wasted.
func (b Masked) Where(f *Filter) []kern.Mask {
	masks := slices.Clone(b.Masks)
	for _, part := range f.conjuncts {
		if part.tryStored(b.Batch, masks) {
			continue
		}
		if 4*b.Selected < b.N {
			return nil
		}
		v, err := part.node.Eval(b.Batch, nil)
		if err != nil {
			return nil
		}
		truth := v.Truth()
		for w, word := range truth {
			masks[w/kern.MaskWords][w%kern.MaskWords] &= word
		}
	}
	return masks
}
