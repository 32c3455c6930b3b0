package scan

import (
	"context"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/bm25"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// selection is a worker's temporary memory for one block: the rows that have passed the filter so far, and the columns
// read so far. It is reused for the next block, so results must not refer to it: arrays, keys and groups use their own
// memory or cached pages.
type selection struct {
	filter.Selection
	stored []format.Column // by slot, for columns in their stored form

	// Used for searches.
	terms    bm25.Block
	searched index.Mask

	// Used by readSlots.
	slots   []int
	ids     []int32
	columns []*format.Column
}

var freeSelections = sync.Pool{New: func() any { return new(selection) }}

// newSelection returns a selection of all rows in a block, with no columns read yet. The caller must release it.
func newSelection(ctx context.Context, p *Plan, t task) *selection {
	s := freeSelections.Get().(*selection)
	s.Begin(ctx, t.rows, len(p.inputs))
	s.stored = eval.Resized(s.stored, len(p.inputs))
	return s
}

// release returns the memory to the pool. The selection must not be used afterwards.
func (s *selection) release() {
	s.End()
	clear(s.stored)
	freeSelections.Put(s)
}

// The column transport.RowID is the id of each row (see deletion.RowID). UPDATE and DELETE find their rows by it.

// rowIDField stands for the row id among the columns that a query reads. No column has the id 0.
var rowIDField = schema.Field{Name: transport.RowID, Type: arrow.PrimitiveTypes.Int64}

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
		b.UnsafeAppend(encrypt(first + int64(s.RowOf(i))))
	}
	return b.NewArray()
}
