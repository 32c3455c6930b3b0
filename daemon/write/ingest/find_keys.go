package ingest

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// FindKeys looks up the primary keys of new rows. For each new row, ids has the id of the existing row (see
// deletion.RowID) or -1, and again reports whether an earlier new row has the same key. The table must have a primary
// key.
//
// The keys of earlier calls count, as far as they fit the load's memory. The commit rejects the remaining duplicates.
func (l *Load) FindKeys(ctx context.Context, rows arrow.RecordBatch) (ids []int64, again []bool, err error) {
	if err := conform.Validate(rows); err != nil {
		return nil, nil, err
	}
	all, err := conform.Columns(memAllocator, l.table.Name, l.table.Schema, rows, l.began)
	if err != nil {
		return nil, nil, err
	}
	return l.findKeys(ctx, keys.Of(l.table).From(all))
}

// FindRows looks up values of a table's primary key, and returns the id of each row (see deletion.RowID). The id is -1
// for a missing key and for the repetition of a key.
func (g *Ingester) FindRows(ctx context.Context, t *catalog.Snapshot, key []arrow.Array) (ids []int64, err error) {
	ids, _, err = (&Load{g: g, table: t}).findKeys(ctx, key)
	return ids, err
}

func (l *Load) findKeys(ctx context.Context, cols []arrow.Array) (ids []int64, again []bool, _ error) {
	lookup, numbers := keys.Of(l.table).InBatches(l.g.Commits.Open, cols)
	err := lookup.Resolve(ctx, keys.Target{Table: l.table}, func(found *keys.Resolution) error {
		var firsts []int // rows by the number of their key
		for row, number := range numbers[0] {
			isFirst := int(number) == len(firsts)
			if isFirst {
				firsts = append(firsts, row)
			}
			key := found.Set().Key(number)
			wasProposed := slices.ContainsFunc(l.proposed, func(s *keys.Set) bool { return s.Find(key) >= 0 })
			ids = append(ids, -1)
			again = append(again, !isFirst || wasProposed)
		}
		l.remember(found.Set())

		for segment, m := range found.Remaining {
			ids[firsts[m.Key]] = deletion.RowID(segment, m.Row)
		}
		return nil
	})
	return ids, again, err
}

// remember keeps the keys of new rows for FindKeys, and forgets the oldest sets that exceed the load's memory.
func (l *Load) remember(set *keys.Set) {
	l.proposed = append(l.proposed, set)
	left := l.g.keyMemory()
	for i, s := range slices.Backward(l.proposed) {
		left -= keys.SetBytes(int64(s.Len()))
		if left < 0 {
			l.proposed = slices.Delete(l.proposed, 0, i+1)
			return
		}
	}
}

// CheckKey returns fault.KeyExists if the given columns of a table contain duplicates or nulls.
func (g *Ingester) CheckKey(ctx context.Context, t *catalog.Snapshot, names []string) error {
	slot, err := g.enterLoad(ctx)
	if err != nil {
		return err
	}
	defer slot.Close()
	g.loads.Add(1)
	defer g.loads.Add(-1)

	all, err := keys.New(t, names).InSegments(ctx, g.Commits.Open, t, g.Commits.Open, keys.Unique)
	if err != nil {
		return err
	}
	return all.CheckUnique(ctx, g.keyMemory())
}
