package ingest

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/group"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Append adds the rows of batch to a table and returns when they are durable and visible.
// The batch must not change before that. If id has a producer, a batch that is already
// committed is not added again.
func (g *Ingester) Append(
	ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID,
) (wire.Receipt, error) {
	return g.AppendRetry(ctx, table, batch, id, 0)
}

// AppendRetry is Append for a retried batch. waited is the time since the first attempt, or 0. The error is
// fault.OutcomeUnknown if the catalog may have forgotten the producer since then, because a duplicate cannot be
// detected.
func (g *Ingester) AppendRetry(
	ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID, waited time.Duration,
) (wire.Receipt, error) {
	r, _, err := g.change(ctx, transport.Put{Table: table}, batch, wire.Sent{BatchID: id, Waited: waited})
	return r, err
}

// Change is AppendRetry with a Mode: wire.ModeUpsert replaces the rows with the same primary keys, and wire.ModeDelete
// deletes them. Even if ctx ends, it returns only after the batch is no longer in use, so that the caller's memory
// accounting stays correct.
func (g *Ingester) Change(
	ctx context.Context, put transport.Put, batch arrow.RecordBatch, sent wire.Sent,
) (wire.Receipt, error) {
	r, inUse, err := g.change(ctx, put, batch, sent)
	if inUse != nil {
		<-inUse
	}
	return r, err
}

// change applies a batch like Change, but may return after a cancellation while the group commit still reads the batch.
// inUse, if not nil, is closed when that use ends.
func (g *Ingester) change(
	ctx context.Context, put transport.Put, batch arrow.RecordBatch, sent wire.Sent,
) (_ wire.Receipt, inUse <-chan struct{}, err error) {
	if replica.TransactionOf(ctx) != nil {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	t, err := g.find(ctx, put.Table)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	r, inUse, err := g.changeTable(ctx, t, put, batch, sent)
	mayBeReplaced := fault.IsCode(err, fault.TableNotFound) || fault.IsCode(err, fault.Conflict)
	if mayBeReplaced && g.missedReplacement(ctx, t, sent.BatchID) {
		return g.change(ctx, put, batch, sent)
	}
	return r, inUse, err
}

// missedReplacement reports whether another table has taken the name of t, or t has got other columns, before a batch
// was committed. The batch then belongs to the new table or columns, as if it had been sent a moment later.
func (g *Ingester) missedReplacement(ctx context.Context, t *catalog.Snapshot, batch wire.BatchID) bool {
	view, err := g.Catalog.Read(ctx)
	if err != nil || ctx.Err() != nil {
		return false
	}
	successor, err := view.Table(t.Name)
	if err != nil || (successor.ID == t.ID && successor.Schema.ID == t.Schema.ID) {
		return false
	}
	_, _, isCommitted := view.TableStore.FindBatch(batch) // by an owner whose answer was lost
	return !isCommitted
}

// changeTable is change for a table that was found, outside a transaction.
func (g *Ingester) changeTable(
	ctx context.Context, t *catalog.Snapshot, put transport.Put, batch arrow.RecordBatch, sent wire.Sent,
) (_ wire.Receipt, inUse <-chan struct{}, _ error) {
	before, err := g.retried(ctx, t, sent)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	if before != nil {
		return *before, nil, nil
	}

	serials := omittedSerials(t, put.Mode, batch)
	hasManySerials := int64(len(serials))*batch.NumRows() > maxAppendedSerials
	isPartial := g.keptColumns(t, put, batch) != nil
	if needsLoad(t, put) || hasManySerials || isPartial || !g.isUnchecked(ctx, t, put) {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	progress.From(ctx).Wrote(schema.BatchBytes(batch))
	log := transport.RestartLogOf(ctx)
	batch, err = g.Sequences(log.In(ctx)).Fill(memAllocator, batch, serials)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	r, inUse, err := g.Groups.Commit(ctx, t, &group.Request{
		Mode:     modeOf(put),
		Batch:    batch,
		ID:       sent.BatchID,
		By:       audit.CallersOf(ctx),
		Restarts: log.Restarts(),
	})
	if group.NeedsLoad(err) {
		r, err = g.changeAlone(log.In(ctx), put, batch, sent)
	}
	return r, inUse, err
}

// find returns a table from the local catalog state. If it is missing, find reads the newest state, because another
// node may just have created it.
func (g *Ingester) find(ctx context.Context, table string) (*catalog.Snapshot, error) {
	need := access.Changing(0).WithPolicies() // see isUnchecked
	if t, err := access.Resolve(ctx, g.Catalog.View(), table, expr.At{}, need); err == nil {
		return t, nil
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return access.Resolve(ctx, view, table, expr.At{}, need)
}
