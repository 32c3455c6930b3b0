package ingest

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
)

// pipelineConfig returns how appends and small statements use the commit pipeline.
func (g *Ingester) pipelineConfig() pipeline.Config[*request] {
	return pipeline.Config[*request]{
		Name: "a group commit",
		NewCommitter: func(table catalog.TableID) pipeline.Committer[*request] {
			return (&group{g: g, table: table}).flush
		},
		IdleTimeout: time.Minute,
		Pace:        g.Pace,
	}
}

// Pace returns the pace of a table's group commits, in any pipeline.
func (g *Ingester) Pace(table catalog.TableID) pipeline.Pace {
	pace := pipeline.Pace{Backpressure: g.Segments.Backpressure(table)}
	if t, err := g.Catalog.View().TableByID(table); err == nil { // otherwise the commit fails at once
		pace.FlushInterval = cmp.Or(t.Options.FlushInterval, catalog.DefaultFlushInterval)
	}
	return pace
}

// submit queues a request for the group commit of t, and waits for its answer. See change for inUse.
func (g *Ingester) submit(
	ctx context.Context, t *catalog.Snapshot, own *request,
) (_ wire.Receipt, inUse <-chan struct{}, err error) {
	if own.release == nil {
		own.bytes, own.release, err = g.reserveAppend(ctx, t, own.batch)
		if err != nil {
			return wire.Receipt{}, nil, err
		}
	}

	r := g.join(t, own)
	if r != own {
		own.release()
	} else if err := g.commits.Submit(t.ID, own); err != nil {
		return wire.Receipt{}, nil, err
	}

	select {
	case <-r.Done():
		receipt := r.receipt
		receipt.Seq = r.id.Seq
		if r != own && own.statement != nil { // the first attempt may have computed other rows
			receipt.Duplicate = true
		}
		return receipt, nil, r.Err()
	case <-ctx.Done():
		g.leave(r)
		return wire.Receipt{}, r.Done(), fault.Errorf(fault.OutcomeUnknown,
			"the append was canceled before its outcome was known: %w", ctx.Err())
	}
}

// pendingBatches has the unfinished requests that have a producer, so that a retry waits for the first attempt instead
// of sharing a commit with it. Its lock also orders the arrival of a retry with the decision to drop a request.
type pendingBatches struct {
	sync.Mutex
	byID map[pendingID]*request
}

type pendingID struct {
	table catalog.TableID
	batch wire.BatchID
}

func (r *request) pendingID() pendingID { return pendingID{r.tableID, r.id} }

// removeLocked ends the time in which retries join a request.
func (p *pendingBatches) removeLocked(r *request) {
	if p.byID[r.pendingID()] == r {
		delete(p.byID, r.pendingID())
	}
}

// join returns the request for which the caller must wait: the first attempt of the batch if that is unfinished, or
// else own, which is then ready for the pipeline.
func (g *Ingester) join(t *catalog.Snapshot, own *request) *request {
	own.tableID = t.ID
	own.tableName = cmp.Or(own.tableName, t.Name)
	own.callers.Store(1)
	own.Ticket = pipeline.NewTicket(own.bytes, own.urgency(), func() {
		defer own.release()
		g.pending.Lock()
		defer g.pending.Unlock()
		g.pending.removeLocked(own)
	})
	if own.id.Producer == "" {
		return own
	}

	g.pending.Lock()
	defer g.pending.Unlock()
	if first := g.pending.byID[own.pendingID()]; first != nil {
		first.callers.Add(1)
		return first
	}
	g.pending.byID[own.pendingID()] = own
	return own
}

// leave ends a caller's wait. A queued request that has no other caller is not written.
func (g *Ingester) leave(r *request) {
	r.callers.Add(-1)
	g.failIfAbandoned(r, func() bool { return g.commits.Withdraw(r.tableID, r) })
}

// dropAbandoned fails the requests of a running group that have no caller, and returns the others.
func (g *Ingester) dropAbandoned(all []*request) []*request {
	return slices.DeleteFunc(all, func(r *request) bool {
		return g.failIfAbandoned(r, func() bool { return true }) // the group has it
	})
}

// failIfAbandoned fails a request that has no caller, if take gives it the right to finish the request. No retry can
// join the request between that check and its failure.
func (g *Ingester) failIfAbandoned(r *request, take func() bool) (hasFailed bool) {
	g.pending.Lock()
	if r.callers.Load() > 0 || !take() {
		g.pending.Unlock()
		return false
	}
	g.pending.removeLocked(r)
	g.pending.Unlock()

	r.Finish(errGone) // takes the lock
	return true
}
