package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// FindKeys looks up the primary keys of new rows. For each new row, ids has the id of the existing row (see deletion.RowID) or
// -1, and again reports whether an earlier new row has the same key. The table must have a primary key.
func (l *Load) FindKeys(ctx context.Context, rows arrow.RecordBatch) (ids []int64, again []bool, err error) {
	if err := check(rows); err != nil {
		return nil, nil, err
	}
	all, err := conform(memAllocator, l.table.Name, l.table.Schema, rows)
	if err != nil {
		return nil, nil, err
	}

	columns := keys.Of(l.table)
	cols := columns.From(all)
	filter := columns.NewFilter()
	filter.Add(cols)
	set := columns.NewSet(int(rows.NumRows()))
	var firsts []int // rows by the number of their key
	for row, key := range columns.Keys(nil, cols) {
		ids = append(ids, -1)
		_, added := set.Add(key)
		again = append(again, !added)
		if added {
			firsts = append(firsts, row)
		}
	}

	found, err := (&keys.Search{Open: l.g.Open, Columns: columns, Set: set, Filter: filter}).In(ctx, l.table)
	for segment, matches := range found {
		for _, m := range matches {
			ids[firsts[m.Key]] = deletion.RowID(segment, m.Row)
		}
	}
	return ids, again, err
}
