package ingest

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// With a sequence column, changes may arrive in any order, as from a queue with several partitions:
//
//	upsert  id 7, seq 3     the table has seq 3
//	delete  id 7, seq 5     the row is deleted
//	upsert  id 7, seq 4     has no effect, because it is older than the deletion
//
// The deletion is stored as a tombstone: a row with id 7 and seq 5 that its own commit deletes, so no version shows it.
// Retention, clones and backups keep segments of tombstones; see catalog.TableStore.Tombstones. Statements write them
// through Load.DeleteKeys.

// sequenceOf returns the sequence column, which orders changes to the same key, or nil.
func sequenceOf(t *catalog.Snapshot, put transport.Put) (*schema.Field, error) {
	name := cmp.Or(put.SequenceBy, t.Options.SequenceBy)
	if name == "" || (put.Mode != wire.ModeUpsert && put.Mode != wire.ModeDelete) {
		return nil, nil
	}
	if err := catalog.CheckSequence(t, name); err != nil {
		return nil, err
	}
	return &t.Schema.Fields[t.Schema.Index(name)], nil
}

// needsLoad reports whether a batch cannot share a group commit, because it writes tombstones or has its own sequence
// column.
func needsLoad(t *catalog.Snapshot, put transport.Put) bool {
	name := cmp.Or(put.SequenceBy, t.Options.SequenceBy)
	return modeOf(put) != "" && name != "" && (put.Mode != wire.ModeUpsert || name != t.Options.SequenceBy)
}

// changeAlone applies a batch as its own load, bypassing the group commit. That is needed in transactions; see also
// needsLoad.
func (g *Ingester) changeAlone(
	ctx context.Context, put transport.Put, batch arrow.RecordBatch, sent wire.Sent,
) (wire.Receipt, error) {
	view, t, err := g.tableNamed(ctx, put.Table, needOf(put))
	if err != nil {
		return wire.Receipt{}, err
	}
	if v, ok := view.TableStore.CommittedBatch(t.ID, sent.BatchID); ok {
		return wire.Receipt{Version: int64(v), Duplicate: true, Seq: sent.Seq}, g.Catalog.ConfirmDuplicate(ctx)
	}

	l, err := g.beginChange(ctx, view, segment.AsFresh(t, batch), put)
	if err != nil {
		return wire.Receipt{}, err
	}
	defer l.Abort()
	l.batch = sent.BatchID
	if err := l.Write(ctx, batch, 0); err != nil {
		return wire.Receipt{}, err
	}
	r, err := l.Commit()
	r.Seq = sent.Seq
	return r, err
}
