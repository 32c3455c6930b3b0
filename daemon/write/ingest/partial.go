package ingest

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// partialUpsert is the state of an upsert whose input lacks columns. It completes its rows from one table version, and
// then writes them like any upsert. With the row (1, 'a', 10) in the table, and the default 4 in the last column:
//
//	input       written
//	(1, 'b')    (1, 'b', 10)
//	(2, 'c')    (2, 'c', 4)
//
// The commit must replace the rows that were read, and no others. If the whole input is still in memory, the load
// starts again after such a conflict.
type partialUpsert struct {
	ctx   context.Context   // of the load's caller
	given *catalog.Snapshot // the table without the kept columns, and without checks
	kept  []schema.Field

	pending      [][]arrow.Array // rows with the given columns
	pendingLoads []int64         // their load ids; nil: they have none
	pendingBytes int64
	hasFlushed   bool
	read         deletedRows // in the load's table version
}

const (
	maxPendingBytes = 32 << 20 // of the rows that share one lookup, which may read all keys of the table
	pendingKeyBytes = 64       // memory of that lookup for each row
)

// keptColumns is conform.Kept for a batch of any mode.
func (g *Ingester) keptColumns(t *catalog.Snapshot, put transport.Put, batch arrow.RecordBatch) []schema.Field {
	if put.Mode != wire.ModeUpsert {
		return nil
	}
	return conform.Kept(g.Catalog.View(), t, cmp.Or(put.SequenceBy, t.Options.SequenceBy), batch)
}

// noteColumns makes the load a partial upsert if its first rows lack columns. All later rows must lack the same.
func (l *Load) noteColumns(ctx context.Context, batch arrow.RecordBatch) error {
	if l.create != nil {
		return nil
	}
	put := transport.Put{Mode: l.mode}
	if l.sequence != nil {
		put.SequenceBy = l.sequence.Name
	}
	kept := l.g.keptColumns(l.table, put, batch)
	if l.partial == nil && kept == nil {
		return nil
	}

	if l.partial == nil && l.rows == 0 {
		given := *l.table
		given.Options.Checks = nil
		given.Schema = &schema.Schema{ID: l.table.Schema.ID, Fields: slices.Clone(l.table.Schema.Fields)}
		isKept := map[int32]bool{}
		for _, f := range kept {
			isKept[f.ID] = true
		}
		given.Schema.Fields = slices.DeleteFunc(given.Schema.Fields, func(f schema.Field) bool { return isKept[f.ID] })
		l.partial = &partialUpsert{ctx: ctx, given: &given, kept: kept}
	}
	isSame := func(a, b schema.Field) bool { return a.ID == b.ID }
	if l.partial == nil || !slices.EqualFunc(kept, l.partial.kept, isSame) {
		return fault.Errorf(fault.SchemaMismatch, "the batches of an upsert into table %q have different columns",
			l.table.Name).WithHint("use one load for each set of columns")
	}
	return nil
}

// takePartial is take for a partial upsert.
func (l *Load) takePartial(ctx context.Context, batch arrow.RecordBatch, message int64) error {
	p := l.partial
	if p.pendingBytes >= min(l.g.loadMemory()/4, maxPendingBytes) {
		if err := l.flushPartial(ctx); err != nil {
			return err
		}
	}

	release, err := l.g.slices.Reserve(ctx, conform.PlainBytes(p.given.Schema, batch, conform.MaxRowBytes))
	if err != nil {
		return err
	}
	defer release()
	serials := convert.OmittedSerials(p.given.Schema.Fields, batch)
	batch, err = l.g.Sequences(l.Restarts.In(ctx)).Fill(memAllocator, batch, serials)
	if err != nil {
		return err
	}
	cols, err := conform.Admit(ctx, p.given, batch, l.began)
	if err == nil && l.sequence != nil {
		err = conform.RequireSequence(p.given, l.sequence.Name, cols)
	}
	if err == nil {
		err = conform.Detach(cols, message)
	}
	if err != nil {
		return err
	}

	p.pending = append(p.pending, cols)
	if l.loads != nil {
		p.pendingLoads = append(p.pendingLoads, l.loads.next(int(batch.NumRows()))...)
	}
	p.pendingBytes += schema.BatchBytes(batchOf(p.given.Schema.Fields, cols)) + batch.NumRows()*pendingKeyBytes
	return nil
}

// flushPartial writes the pending rows, after which the load cannot start again. So it blocks merges, which also
// retains the version that it reads.
func (l *Load) flushPartial(ctx context.Context) error {
	p := l.partial
	if !p.hasFlushed && replica.TransactionOf(l.ctx) == nil {
		err := conflict.Commit.Retry(ctx, func(ctx context.Context) error { // a merge may be faster
			if err := l.moveToNewest(ctx); err != nil {
				return conflict.Final(err)
			}
			return l.BlockMerges(ctx)
		})
		if err != nil {
			return err
		}
	}
	p.hasFlushed = true

	err := l.writePending(ctx)
	p.pending = nil
	p.pendingLoads = nil
	p.pendingBytes = 0
	return err
}

// moveToNewest makes the newest version the load's table. The load must not have read any rows.
func (l *Load) moveToNewest(ctx context.Context) error {
	t, err := l.g.Commits.Newest(ctx, l.table)
	if err == nil {
		err = commit.CheckSameSchema(l.table.Schema.ID, t)
	}
	if err != nil {
		return err
	}
	newest := *t
	newest.Name = l.table.Name // the commit checks that it has not passed to another table
	l.table = &newest
	return nil
}

// commitPartial is Commit for a partial upsert.
func (l *Load) commitPartial() (r wire.Receipt, _ error) {
	p := l.partial
	defer func() { l.writer.Abort() }()
	if p.hasFlushed || replica.TransactionOf(l.ctx) != nil {
		if err := l.flushPartial(p.ctx); err != nil {
			return r, err
		}
		return l.commit()
	}

	err := conflict.NewContender(conflict.Statement, l.g.Leases, l.table.ID).Retry(p.ctx,
		func(ctx context.Context) (err error) {
			if err := l.moveToNewest(ctx); err != nil {
				return conflict.Final(err)
			}
			l.restart(ctx)
			if err := l.writePending(ctx); err != nil {
				return conflict.Final(err)
			}
			r, err = l.commit()
			if errors.Is(err, catalog.ErrFenced) {
				return conflict.Final(err)
			}
			return err
		})
	return r, err
}

// restart discards all that a partial upsert has read and written.
func (l *Load) restart(ctx context.Context) {
	l.writer.Abort()
	l.write.End()
	l.partial.read = deletedRows{}
	l.rows = 0
	l.written = nil
	l.writtenBytes = 0
	l.keys = nil
	l.open(ctx)
}

// writePending completes the pending rows, and writes them. It leaves out rows that are superseded or late, because
// they result in no row that could violate a constraint.
func (l *Load) writePending(ctx context.Context) error {
	p := l.partial
	cols, err := schema.ConcatenateColumns(p.pending)
	if err != nil {
		return err
	}
	p.pending = [][]arrow.Array{cols}
	ids, replacing, fresh, err := l.matchPending(ctx, cols)
	if err != nil {
		return err
	}
	if l.sequence != nil && len(ids)+len(fresh) < cols[0].Len() { // some rows may be late
		l.NoteKeysRead(mvcc.AnyChange)
	}
	for _, id := range ids {
		if _, err := p.read.add(l.table, id, l.g.keyMemory()); err != nil {
			return err
		}
	}

	fields := slices.Concat(p.given.Schema.Fields, p.kept)
	err = l.readRows(ctx, l.table, p.kept, ids, func(first int, kept []arrow.Array) error {
		return l.takePending(ctx, replacing[first:first+kept[0].Len()], fields, kept)
	})
	if err != nil || fresh == nil {
		return err
	}
	return l.takePending(ctx, fresh, p.given.Schema.Fields, nil)
}

// takePending writes some pending rows, followed by their kept columns.
func (l *Load) takePending(ctx context.Context, rows []int32, fields []schema.Field, kept []arrow.Array) error {
	p := l.partial
	given, err := schema.TakeColumns(p.pending[0], rows)
	if err != nil {
		return err
	}
	var ids []int64
	if p.pendingLoads != nil {
		for _, row := range rows {
			ids = append(ids, p.pendingLoads[row])
		}
	}
	batch := batchOf(fields, slices.Concat(given, kept))
	return l.withLoadIDs(ids, func() error { return l.takeSlices(ctx, batch, 0, l.take) })
}

// matchPending looks up the keys of the pending rows. It returns the ascending ids of the rows that they replace, the
// pending row for each of these, and the pending rows with new keys.
func (l *Load) matchPending(
	ctx context.Context, cols []arrow.Array,
) (ids []int64, replacing, fresh []int32, _ error) {
	given := l.partial.given
	columns := keys.Of(l.table)
	columns.Sequence = l.sequence
	target := keys.Target{Table: l.table}
	var sequences []keys.Sequence
	if l.sequence != nil {
		target.Tombstones = l.g.Catalog.ViewIn(l.ctx).TableStore.Tombstones(l.table.ID)
		sequences = keys.Sequences(cols[given.Schema.Index(l.sequence.Name)])
	}

	lookup, numbers := columns.InBatches(l.g.Commits.Open, keys.Of(given).From(cols))
	err := lookup.Resolve(ctx, target, func(found *keys.Resolution) error {
		existing := map[uint32]int64{} // row ids by key
		for segment, m := range found.Remaining {
			existing[m.Key] = deletion.RowID(segment, m.Row)
		}
		found.Upsert(numbers[0], sequences, 0)

		var pairs [][2]int64
		for row, key := range numbers[0] {
			switch id, exists := existing[key]; {
			case !found.Keeps(key, row):
			case exists:
				pairs = append(pairs, [2]int64{id, int64(row)})
			default:
				fresh = append(fresh, int32(row))
			}
		}
		slices.SortFunc(pairs, func(a, b [2]int64) int { return cmp.Compare(a[0], b[0]) })
		for _, pair := range pairs {
			ids = append(ids, pair[0])
			replacing = append(replacing, int32(pair[1]))
		}
		return nil
	})
	return ids, replacing, fresh, err
}

// checkKept returns fault.Conflict if a partial upsert would lose a concurrent change: a row that it has read is not in
// version t, or it would replace a row that it has not read.
func (l *Load) checkKept(t *catalog.Snapshot, replaced *deletedRows) error {
	if l.partial == nil {
		return nil
	}
	read, err := l.g.Commits.NewPlaces(l.ctx, t).Rebase(l.partial.read.byID(l.table))
	if err != nil {
		return err
	}
	for at, rows := range replaced.by {
		if read[at] == nil || rows.AndCardinality(read[at]) < rows.GetCardinality() {
			return commit.WriteConflict(t, commit.RowsChanged)
		}
	}
	return nil
}
