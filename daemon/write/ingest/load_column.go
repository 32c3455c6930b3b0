package ingest

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
)

// loadColumn has the values of mvcc.LoadColumn for the next rows of a Load. 0 stands for null.
type loadColumn struct {
	file int64   // of all rows, unless each has one
	each []int64 // see WriteFrom
}

// next returns the values of the next rows.
func (c *loadColumn) next(rows int) []int64 {
	if c.each == nil {
		return slices.Repeat([]int64{c.file}, rows)
	}
	ids := c.each[:rows]
	c.each = c.each[rows:]
	return ids
}

func loadArray(ids []int64) arrow.Array {
	b := array.NewInt64Builder(memAllocator)
	defer b.Release()
	b.Reserve(len(ids))
	for _, id := range ids {
		if id == 0 {
			b.UnsafeAppendBoolToBitmap(false)
		} else {
			b.UnsafeAppend(id)
		}
	}
	return b.NewArray()
}

// LoadIDs returns the values of mvcc.LoadColumn, with 0 for null.
func LoadIDs(column arrow.Array) []int64 {
	ids := slices.Clone(column.(*array.Int64).Int64Values())
	for row := range ids {
		if column.IsNull(row) {
			ids[row] = 0
		}
	}
	return ids
}

// BeginFile gives the next rows a load id. Call it before the first Write, and again for each further file.
func (l *Load) BeginFile(id int64) {
	if l.mode == wire.ModeDelete {
		return
	}
	l.addLoadColumn()
	l.loads.file = id
}

// SetOriginKey sets mvcc.Origin.Key for the segments of a load that has no idempotency key.
func (l *Load) SetOriginKey(key string) { l.writer.Key = key }

// keepLoadIDs prepares the load for new versions of rows that may have load ids.
func (l *Load) keepLoadIDs() {
	if l.g.Catalog.ViewIn(l.ctx).TableStore.HasLoadIDs(l.table) {
		l.addLoadColumn()
	}
}

func (l *Load) addLoadColumn() {
	if l.loads == nil {
		l.loads = &loadColumn{}
		l.writer.Table = l.chooseColumns()
	}
}

// WriteUpdated is Write for new versions of rows, which keep their load ids. rowIDs has the id of each old row in a
// version of the table, or -1 for a new row.
func (l *Load) WriteUpdated(ctx context.Context, batch arrow.RecordBatch, old *catalog.Snapshot, rowIDs []int64) error {
	if l.loads == nil || len(rowIDs) == 0 {
		return l.Write(ctx, batch, 0)
	}
	ids, err := l.loadsOf(ctx, old, rowIDs)
	if err != nil {
		return err
	}
	return l.withLoadIDs(ids, func() error { return l.Write(ctx, batch, 0) })
}

// withLoadIDs gives each row that write adds its own load id.
func (l *Load) withLoadIDs(ids []int64, write func() error) error {
	if l.loads != nil {
		l.loads.each = ids
		defer func() { l.loads.each = nil }()
	}
	return write()
}

// loadsOf returns the load id of each row.
func (l *Load) loadsOf(ctx context.Context, t *catalog.Snapshot, rowIDs []int64) ([]int64, error) {
	var order []int // of the old rows, by their ids
	for i, id := range rowIDs {
		if id >= 0 {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(rowIDs[a], rowIDs[b]) })
	ascending := make([]int64, len(order))
	for i, at := range order {
		ascending[i] = rowIDs[at]
	}

	ids := make([]int64, len(rowIDs))
	err := l.readRows(ctx, t, []schema.Field{mvcc.LoadColumn}, ascending, func(first int, cols []arrow.Array) error {
		for i, id := range LoadIDs(cols[0]) {
			ids[order[first+i]] = id
		}
		return nil
	})
	return ids, err
}
