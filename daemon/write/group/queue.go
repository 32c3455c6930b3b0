package group

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
)

// Queue has the group commits of all tables of a node. It is safe for concurrent use.
type Queue struct {
	ctx       context.Context // ends when the node stops
	catalog   *replica.Catalog
	committer *commit.Committer

	appends conform.Memory
	commits *pipeline.Pipeline[*Request]
	pending pendingBatches
}

// NewQueue returns the Queue of a node, which stops when ctx ends. memoryBytes limits the rows of waiting appends.
func NewQueue(ctx context.Context, committer *commit.Committer, memoryBytes int64) *Queue {
	g := &Queue{
		ctx:       ctx,
		catalog:   committer.Catalog,
		committer: committer,
		appends:   conform.NewMemory(memoryBytes),
		pending:   pendingBatches{byID: map[pendingID]*Request{}},
	}
	g.commits = pipeline.New(ctx, g.pipelineConfig())
	return g
}

// Close fails waiting requests with fault.Unavailable, and returns when the current commits have ended.
func (g *Queue) Close() { g.commits.Close() }

// pipelineConfig returns how appends and small statements use the commit pipeline.
func (g *Queue) pipelineConfig() pipeline.Config[*Request] {
	return pipeline.Config[*Request]{
		Name: "a group commit",
		NewCommitter: func(table catalog.TableID) pipeline.Committer[*Request] {
			return (&group{g: g, table: table}).flush
		},
		IdleTimeout: time.Minute,
		Pace:        g.Pace,
	}
}

// Pace returns the pace of a table's group commits, in any pipeline.
func (g *Queue) Pace(table catalog.TableID) pipeline.Pace {
	pace := pipeline.Pace{Backpressure: g.committer.Segments.Backpressure(table)}
	if t, err := g.catalog.View().TableByID(table); err == nil { // otherwise the commit fails at once
		pace.FlushInterval = cmp.Or(t.Options.FlushInterval, tablerules.DefaultFlushInterval)
	}
	return pace
}

// submit queues a request for the group commit of t, and waits for its answer. See Commit for inUse.
func (g *Queue) submit(
	ctx context.Context, t *catalog.Snapshot, own *Request,
) (_ wire.Receipt, inUse <-chan struct{}, err error) {
	if own.release == nil {
		own.Bytes, own.release, err = g.reserveAppend(ctx, t, own.Batch)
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
		receipt.Seq = r.ID.Seq
		if r != own && own.Statement != nil { // the first attempt may have computed other rows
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
	byID map[pendingID]*Request
}

type pendingID struct {
	table catalog.TableID
	batch wire.BatchID
}

func (r *Request) pendingID() pendingID { return pendingID{r.tableID, r.ID} }

// removeLocked ends the time in which retries join a request.
func (p *pendingBatches) removeLocked(r *Request) {
	if p.byID[r.pendingID()] == r {
		delete(p.byID, r.pendingID())
	}
}

// join returns the request for which the caller must wait: the first attempt of the batch if that is unfinished, or
// else own, which is then ready for the pipeline.
func (g *Queue) join(t *catalog.Snapshot, own *Request) *Request {
	own.tableID = t.ID
	own.tableName = cmp.Or(own.tableName, t.Name)
	own.callers.Store(1)
	own.Ticket = pipeline.NewTicket(own.Bytes, own.urgency(), func() {
		defer own.release()
		g.pending.Lock()
		defer g.pending.Unlock()
		g.pending.removeLocked(own)
	})
	if own.ID.Producer == "" {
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
func (g *Queue) leave(r *Request) {
	r.callers.Add(-1)
	g.failIfAbandoned(r, func() bool { return g.commits.Withdraw(r.tableID, r) })
}

// dropAbandoned fails the requests of a running group that have no caller, and returns the others.
func (g *Queue) dropAbandoned(all []*Request) []*Request {
	return slices.DeleteFunc(all, func(r *Request) bool {
		return g.failIfAbandoned(r, func() bool { return true }) // the group has it
	})
}

// failIfAbandoned fails a request that has no caller, if take gives it the right to finish the request. No retry can
// join the request between that check and its failure.
func (g *Queue) failIfAbandoned(r *Request, take func() bool) (hasFailed bool) {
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

// reserveAppend validates a batch and reserves memory for it.
func (g *Queue) reserveAppend(
	ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch,
) (bytes int64, release func(), err error) {
	if err := conform.Validate(batch); err != nil {
		return 0, nil, err
	}
	bytes, err = conform.AppendBytes(t, batch)
	if err != nil {
		return 0, nil, err
	}
	release, err = g.appends.Reserve(ctx, bytes)
	return bytes, release, err
}
