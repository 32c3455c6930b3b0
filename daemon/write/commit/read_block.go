package commit

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
)

// ReadBlock returns columns of some rows of a segment's block, in the types that they have in t. It ignores deletions
// and the caller's rights. rows are ascending positions in the block.
func (c *Committer) ReadBlock(
	ctx context.Context, t *catalog.Snapshot, seg *catalog.Segment, block int, fields []schema.Field, rows []int32,
) ([]arrow.Array, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r, err := c.Open(ctx, seg)
	if err != nil {
		return nil, err
	}

	var ids []int32
	nullBytes := int64(0)
	for _, f := range fields {
		if r.Has(f.ID) {
			ids = append(ids, f.ID)
		} else {
			nullBytes += schema.NullBytes(f.Type, int64(len(rows)))
		}
	}
	if err := schema.CheckExpansion("the null values", nullBytes); err != nil {
		return nil, err
	}
	stored, err := eval.ReadRows(ctx, r, block, ids, rows)
	if err != nil {
		return nil, err
	}

	cols := make([]arrow.Array, len(fields))
	for i, f := range fields {
		if !r.Has(f.ID) {
			cols[i] = schema.UncheckedNulls(memory.DefaultAllocator, f.Type, len(rows))
			continue
		}
		cols[i], err = convert.Through(memory.DefaultAllocator, stored[0], t.TypesSince(seg.SchemaID, f.ID))
		if err != nil {
			return nil, err
		}
		stored = stored[1:]
	}
	return cols, nil
}
