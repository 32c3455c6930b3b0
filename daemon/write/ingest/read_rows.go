package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// readRows reads some columns of rows in a version of the load's table, regardless of the caller's rights. ids are
// ascending row ids. It calls f for each block, with the position in ids of the block's first row.
func (l *Load) readRows(
	ctx context.Context, t *catalog.Snapshot, fields []schema.Field, ids []int64,
	f func(first int, cols []arrow.Array) error,
) error {
	for first := 0; first < len(ids); {
		segment, start := deletion.PlaceOf(ids[first])
		block := start / format.BlockRows
		var rows []int32
		for _, id := range ids[first:] {
			in, row := deletion.PlaceOf(id)
			if in != segment || row/format.BlockRows != block {
				break
			}
			rows = append(rows, int32(row%format.BlockRows))
		}

		use := func(cols []arrow.Array) error { return f(first, cols) }
		if err := l.readBlock(ctx, t.SegmentAt(segment), int(block), fields, rows, use); err != nil {
			return err
		}
		first += len(rows)
	}
	return nil
}

// largeBlockBytes is the size of a block's strings and lists from which loads take turns to read it.
const largeBlockBytes = 16 << 20

// readBlock passes columns of some rows of a block to use. It holds the memory for large values meanwhile.
func (l *Load) readBlock(
	ctx context.Context, seg *catalog.Segment, block int, fields []schema.Field, rows []int32,
	use func([]arrow.Array) error,
) error {
	if seg.Sizes.Bounds.Arrow >= largeBlockBytes {
		release, err := l.g.reserveBlock(ctx, seg, block, fields)
		if err != nil {
			return err
		}
		defer release()
	}

	cols, err := l.g.Commits.ReadBlock(ctx, l.table, seg, block, fields, rows)
	if err != nil {
		return err
	}
	return use(cols)
}

func (g *Ingester) reserveBlock(
	ctx context.Context, seg *catalog.Segment, block int, fields []schema.Field,
) (release func(), _ error) {
	r, err := g.Commits.Open(ctx, seg)
	if err != nil {
		return nil, err
	}
	var bytes int64
	for _, f := range fields {
		if schema.HasLeaves(f.Type) {
			sizes, _ := r.ValueSizes(ctx, f.ID, block) // the read reports the error
			bytes += sizes.Encoded
		}
	}
	if bytes < largeBlockBytes {
		return func() {}, nil
	}
	return g.blocks.Reserve(ctx, bytes)
}

// batchOf returns a batch with at least one column.
func batchOf(fields []schema.Field, cols []arrow.Array) arrow.RecordBatch {
	return array.NewRecordBatch((&schema.Schema{Fields: fields}).Arrow(), cols, int64(cols[0].Len()))
}
