package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// readRows reads some columns of rows in the load's table version, regardless of the caller's rights. ids are ascending
// row ids. It calls f for each block, with the position in ids of the block's first row.
func (l *Load) readRows(
	ctx context.Context, fields []schema.Field, ids []int64, f func(first int, cols []arrow.Array) error,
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

		cols, err := l.g.Commits.ReadBlock(ctx, l.table, l.table.SegmentAt(segment), int(block), fields, rows)
		if err != nil {
			return err
		}
		if err := f(first, cols); err != nil {
			return err
		}
		first += len(rows)
	}
	return nil
}

// batchOf returns a batch with at least one column.
func batchOf(fields []schema.Field, cols []arrow.Array) arrow.RecordBatch {
	return array.NewRecordBatch((&schema.Schema{Fields: fields}).Arrow(), cols, int64(cols[0].Len()))
}
