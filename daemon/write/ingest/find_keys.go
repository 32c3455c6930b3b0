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

// FindKeys looks up new rows by some keys of the table, which must be the same in each call. For each new row, ids has
// the id of an existing row with one of its keys (see deletion.RowID) or -1. again reports whether an earlier new row
// has found the same row, or has one of the keys and no conflict of its own.
//
// The keys of earlier calls count, as far as they fit the load's memory. The commit rejects the remaining duplicates.
func (l *Load) FindKeys(
	ctx context.Context, by []*keys.Columns, rows arrow.RecordBatch,
) (ids []int64, again []bool, err error) {
	if err := conform.Validate(rows); err != nil {
		return nil, nil, err
	}
	all, err := conform.Columns(memAllocator, l.table.Name, l.table.Schema, rows, l.began)
	if err != nil {
		return nil, nil, err
	}

	var matches []*keyMatches
	fresh := make(proposedKeys, len(by))
	for i, columns := range by {
		m, err := l.g.matchKeys(ctx, l.table, columns, columns.From(all))
		if err != nil {
			return nil, nil, err
		}
		matches = append(matches, m)
		fresh[i] = columns.NewSet(m.set.Len())
	}
	l.proposed = append(l.proposed, fresh)
	defer l.forgetOldKeys()

	for row := range int(rows.NumRows()) {
		id, isRepeated := l.findRow(matches, row)
		ids = append(ids, id)
		again = append(again, isRepeated)
		for i, m := range matches {
			if id < 0 && !isRepeated && m.numbers[row] != keys.NoKey {
				fresh[i].Add(m.set.Key(m.numbers[row]))
			}
		}
	}
	return ids, again, nil
}

// proposedKeys has the values of the rows without a conflict in one call of FindKeys, for each key.
type proposedKeys []*keys.Set

// findRow returns the results of FindKeys for one row.
func (l *Load) findRow(matches []*keyMatches, row int) (id int64, again bool) {
	for i, m := range matches {
		if m.numbers[row] == keys.NoKey {
			continue
		}
		if id, isRepeated := m.take(row); id >= 0 || isRepeated {
			return id, isRepeated
		}
		key := m.set.Key(m.numbers[row])
		if slices.ContainsFunc(l.proposed, func(p proposedKeys) bool { return p[i].Find(key) >= 0 }) {
			return -1, true
		}
	}
	return -1, false
}

// forgetOldKeys forgets the oldest proposed keys that exceed the load's memory.
func (l *Load) forgetOldKeys() {
	left := l.g.keyMemory()
	for i, sets := range slices.Backward(l.proposed) {
		for _, s := range sets {
			left -= keys.SetBytes(int64(s.Cap()))
		}
		if left < 0 {
			l.proposed = slices.Delete(l.proposed, 0, i+1)
			return
		}
	}
}

// FindRows looks up values of a table's primary key, and returns the id of each row (see deletion.RowID). The id is -1
// for a missing key and for the repetition of a key.
func (g *Ingester) FindRows(ctx context.Context, t *catalog.Snapshot, key []arrow.Array) (ids []int64, _ error) {
	m, err := g.matchKeys(ctx, t, keys.Of(t), key)
	if err != nil {
		return nil, err
	}
	for row := range m.numbers {
		id, _ := m.take(row)
		ids = append(ids, id)
	}
	return ids, nil
}

// keyMatches has the existing rows with the values that some new rows have for one key.
type keyMatches struct {
	set     *keys.Set
	numbers []uint32 // by new row
	ids     []int64  // by number; -1: no existing row
	isTaken []bool   // by number
}

func (g *Ingester) matchKeys(
	ctx context.Context, t *catalog.Snapshot, key *keys.Columns, cols []arrow.Array,
) (*keyMatches, error) {
	lookup, numbers := key.InBatches(g.Commits.Open, cols)
	m := &keyMatches{numbers: numbers[0]}
	return m, lookup.Resolve(ctx, keys.Target{Table: t}, func(found *keys.Resolution) error {
		m.set = found.Set()
		m.ids = slices.Repeat([]int64{-1}, m.set.Len())
		m.isTaken = make([]bool, m.set.Len())
		for segment, row := range found.Remaining {
			m.ids[row.Key] = deletion.RowID(segment, row.Row)
		}
		return nil
	})
}

// take returns the id of the existing row with a new row's key, or -1. Only the first new row with that key gets it.
func (m *keyMatches) take(row int) (id int64, isRepeated bool) {
	number := m.numbers[row]
	if m.isTaken[number] {
		return -1, true
	}
	m.isTaken[number] = m.ids[number] >= 0
	return m.ids[number], false
}

// CheckKey returns fault.KeyExists if the rows of a table violate a key.
func (g *Ingester) CheckKey(ctx context.Context, t *catalog.Snapshot, key *keys.Columns) error {
	slot, err := g.enterLoad(ctx)
	if err != nil {
		return err
	}
	defer slot.Close()
	g.loads.Add(1)
	defer g.loads.Add(-1)

	all, err := key.InSegments(ctx, g.Commits.Open, t, g.Commits.Open, keys.Unique)
	if err != nil {
		return err
	}
	return all.CheckUnique(ctx, g.keyMemory())
}
