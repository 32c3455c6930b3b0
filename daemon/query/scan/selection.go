package scan

import (
	"context"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/bm25"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// selection holds a block's rows that have passed the filter so far, with the columns read so far. The rows are either
// all rows of the batch, or those that the row masks select.
type selection struct {
	*eval.Batch

	// masks has a bit set for each remaining row of the block. It is nil after materialize, when the batch holds only
	// these rows.
	masks []kern.Mask
	left  int // bits set in masks

	scratch *scratch // owns the memory
}

// atMost keeps at most limit rows, and reports whether any row is left.
func (s *selection) atMost(limit int64) bool {
	left := s.N
	if s.masks != nil {
		left = s.left
	}
	if int64(left) > limit {
		s.materialize()
		s.keep(eval.FirstRows(int(limit)))
	}
	return left > 0 && limit > 0
}

// blockRows returns a selection that is not materialized.
func (s *selection) blockRows() blockRows {
	if s.masks == nil {
		return blockRows{s.Batch, s.scratch.allMasks(s.N), s.N}
	}
	return blockRows{s.Batch, s.masks, s.left}
}

// selected returns the number of rows that passed the filter.
func (s *selection) selected() int {
	if s.masks == nil {
		return s.N
	}
	return s.left
}

// materialize applies the masks, so that the batch holds only the selected rows.
func (s *selection) materialize() {
	if masks := s.masks; masks != nil {
		s.masks = nil
		s.keep(eval.MaskRows(masks, s.left, &s.scratch.arena))
	}
}

// mask returns a bitmap of the block's rows that passed the filter, or nil if all did.
func (s *selection) mask(rows int) schema.Mask {
	mask := make(schema.Mask, (rows+7)/8)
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

// rowOf returns the number in the block of row i of a materialized selection.
func (s *selection) rowOf(i int) int {
	if s.Rows == nil {
		return i
	}
	return int(s.Rows[i])
}

// keep reduces the batch to the given rows.
func (s *selection) keep(picks []int32) { s.Batch = s.Take(picks) }

// scratch is a worker's temporary memory for one block. It is reused for the next block, so results must not refer to
// it: arrays, keys and groups use their own memory or cached pages.
type scratch struct {
	all    selection
	whole  eval.Batch      // all rows of the block
	cols   []eval.Column   // columns of whole
	stored []format.Column // by slot, for columns in their stored form
	masks  [blockVectors]kern.Mask

	prefixes []int64    // of sort keys, see topKey
	arena    eval.Arena // for decoded columns, see Plan.setColumn

	// Used by filterRows.
	order []priced
	done  []bool

	// Used for searches.
	terms    bm25.Block
	selected index.Mask

	// Used by readSlots.
	slots   []int
	ids     []int32
	columns []*format.Column
}

const blockVectors = format.BlockRows / kern.Vector

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// newSelection returns a selection of all rows in a block, with no columns read yet. The caller must release it.
func newSelection(ctx context.Context, p *Plan, t task) *selection {
	m := scratches.Get().(*scratch)
	m.cols = eval.Resized(m.cols, len(p.inputs))
	m.stored = eval.Resized(m.stored, len(p.inputs))
	m.whole = eval.Batch{Ctx: ctx, N: t.rows, Cols: m.cols}
	m.all = selection{Batch: &m.whole, scratch: m}
	return &m.all
}

// release returns the memory to the pool. The selection must not be used afterwards.
func (s *selection) release() {
	m := s.scratch
	clear(m.cols)
	clear(m.stored)
	m.arena.Reset()
	m.whole = eval.Batch{}
	m.all = selection{}
	scratches.Put(m)
}

// fillMasks sets the row masks to select exactly the first n rows.
func fillMasks(masks []kern.Mask, n int) {
	for k := range masks {
		masks[k].First(min(kern.Vector, n-k*kern.Vector))
	}
}

// allMasks returns masks with the first n rows set, up to one block. They are valid until the next call of allMasks or
// masksOf.
func (m *scratch) allMasks(n int) []kern.Mask {
	masks := m.masks[:kern.MasksFor(n)]
	fillMasks(masks, n)
	return masks
}

// masksOf converts a row bitmap to one row mask per vector. The masks are valid until the next call of allMasks or
// masksOf.
func (m *scratch) masksOf(b eval.Bits, n int) []kern.Mask {
	masks := m.masks[:kern.MasksFor(n)]
	for k := range masks {
		clear(masks[k][copy(masks[k][:], b[k*kern.MaskWords:]):])
	}
	return masks
}

// doneOf returns n cleared flags from scratch memory, to track which filter conditions have been evaluated.
func (m *scratch) doneOf(n int) []bool {
	m.done = eval.Cleared(m.done, n)
	return m.done
}

// The column wire.RowID is the id of each row (see deletion.RowID). UPDATE and DELETE find their rows by it.

// rowIDField stands for the row id among the columns that a query reads. No column has the id 0.
var rowIDField = schema.Field{Name: wire.RowID, Type: arrow.PrimitiveTypes.Int64}

// rowIDs returns the row ids of a block's rows that passed the filter.
func rowIDs(p *Plan, t task, s *selection) arrow.Array {
	first := deletion.RowID(p.snap.IndexOf(t.seg), uint32(t.block)*format.BlockRows)
	encrypt := func(id int64) int64 { return id }
	if r := p.q.Restriction; r != nil && r.IDKey != nil {
		encrypt = deletion.NewIDCipher(*r.IDKey).Encrypt
	}

	b := array.NewInt64Builder(eval.Mem)
	defer b.Release()
	b.Reserve(s.N)
	for i := range s.N {
		b.UnsafeAppend(encrypt(first + int64(s.rowOf(i))))
	}
	return b.NewArray()
}
