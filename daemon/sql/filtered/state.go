package filtered

import (
	"context"
	"encoding/binary"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/zeebo/xxh3"
)

// State identifies the visible rows that were deleted from a segment entry, and is 0 if there are none. It is a hash of
// their ranks among the segment's visible rows, so it depends neither on hidden rows nor on their deletion.
func (t *Table) State(ctx context.Context, seg *catalog.Segment) (int64, error) {
	if t.policy == nil || seg.Deleted == nil {
		return int64(seg.DeletedFile()), nil
	}
	if state, found := t.states.Get(t.keyOf(seg)); found {
		return state, nil
	}

	whole := *seg
	whole.Deleted = nil
	written, err := t.visibleRows(ctx, &whole)
	if err != nil {
		return 0, err
	}
	live, err := t.visibleRows(ctx, seg)
	if err != nil {
		return 0, err
	}
	state := hashOfDeleted(written, live)
	t.states.Put(t.keyOf(seg), state, keyBytes)
	return state, nil
}

// visibleRows returns the numbers of a segment entry's live rows that pass the policy.
func (t *Table) visibleRows(ctx context.Context, seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows := roaring.New()
	q := &expr.Query{Table: t.Info.Name, Select: []expr.Item{{Expr: expr.Col(transport.RowID)}}, Where: t.policy}
	for batch, err := range t.scan(ctx, t.sess, t.snap.WithSegments([]*catalog.Segment{seg}), q) {
		if err != nil {
			return nil, err
		}
		for _, id := range batch.Column(0).(*array.Int64).Int64Values() {
			rows.Add(uint32(id)) // in the first segment, the id of a row is its number
		}
	}
	return rows, nil
}

func hashOfDeleted(written, live *roaring.Bitmap) int64 {
	var hash uint64
	var rank uint32
	for row := range roaring.Values(written) {
		if !live.Contains(row) {
			hash = xxh3.HashSeed(binary.LittleEndian.AppendUint32(nil, rank), hash)
		}
		rank++
	}
	return int64(hash)
}
