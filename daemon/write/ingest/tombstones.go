package ingest

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/schema"
)

// statementTombstones has the tombstones for the rows that a statement deletes. They become part of its commit.
type statementTombstones struct {
	load    *Load   // in the mode delete; it only writes segments, which the statement's Write owns
	pending []int64 // row ids
}

// DeleteKeys is Delete for rows that get no new version. With a sequence column, each leaves a tombstone with its
// sequence value.
func (l *Load) DeleteKeys(ctx context.Context, ids []int64) error {
	if err := l.Delete(ids); err != nil {
		return err
	}
	// With protocol 1, tombstones retain whole versions, so a delete would free no space.
	name := l.table.Options.SequenceBy
	if name == "" || len(ids) == 0 || l.g.Catalog.View().Protocol() < 2 {
		return nil
	}

	if l.tombstones == nil {
		deletes := &Load{g: l.g, table: l.table, mode: wire.ModeDelete, VerifiesPolicies: true}
		deletes.sequence = &l.table.Schema.Fields[l.table.Schema.Index(name)]
		deletes.open(l.writer.Context())
		deletes.write = l.write
		l.tombstones = &statementTombstones{load: deletes}
	}
	l.tombstones.pending = append(l.tombstones.pending, ids...)
	if 8*int64(len(l.tombstones.pending)) < l.g.loadMemory()/8 {
		return nil
	}
	return l.tombstones.flush(ctx)
}

// flush writes the tombstones of the pending rows. A row without a sequence value needs none, because no change is
// older.
func (t *statementTombstones) flush(ctx context.Context) error {
	l := t.load
	fields := []schema.Field{*l.sequence}
	for _, name := range l.table.Options.PrimaryKey {
		if name != l.sequence.Name {
			fields = append(fields, l.table.Schema.Fields[l.table.Schema.Index(name)])
		}
	}

	ids := t.pending
	t.pending = nil
	slices.Sort(ids)
	return l.readRows(ctx, l.table, fields, ids, func(_ int, cols []arrow.Array) error {
		var valid []int32
		for row := range cols[0].Len() {
			if cols[0].IsValid(row) {
				valid = append(valid, int32(row))
			}
		}
		cols, err := schema.TakeColumns(cols, valid)
		if err != nil {
			return err
		}
		return l.Write(ctx, batchOf(fields, cols), 0)
	})
}

// finish returns the durable segments of all tombstones. t may be nil.
func (t *statementTombstones) finish() ([]segment.Durable, error) {
	if t == nil {
		return nil, nil
	}
	l := t.load
	err := t.flush(l.writer.Context())
	if err == nil {
		err = l.split(l.writer.Context())
	}
	if err == nil {
		err = l.writer.Finish()
	}
	return l.written, err
}
