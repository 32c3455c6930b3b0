package group

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/retry"
)

// Request is an Append or a small statement that waits for its commit.
type Request struct {
	pipeline.Ticket

	Mode      string // wire.ModeUpsert or wire.ModeDelete; "": the rows must be new
	Batch     arrow.RecordBatch
	ID        wire.BatchID
	By        []audit.Caller
	Restarts  wire.Restarts
	Statement *Statement // nil: a batch
	Bytes     int64      // size after conversion to the table's schema; the caller sets it only for a statement

	since   catalog.Version // table version when the request was first submitted
	release func()          // releases the rows' memory; nil: submit reserves it

	// submit sets these.
	tableID   catalog.TableID
	tableName string
	callers   atomic.Int32 // waiting calls: the first attempt and its retries

	// The group commit sets these.
	alone   bool // it needs its own commit, because the catalog has rejected a shared one
	tries   int  // write conflicts so far
	receipt wire.Receipt
}

// answer finishes the request with a receipt.
func (r *Request) answer(receipt wire.Receipt, err error) {
	r.receipt = receipt
	r.Finish(err)
}

// urgency exempts statements from the flush interval, because waiting makes conflicts likelier.
func (r *Request) urgency() pipeline.Urgency {
	if r.Statement != nil {
		return pipeline.AfterRegrouping
	}
	return pipeline.AfterInterval
}

// sharesWith reports whether two requests may be in one commit. Each shares only with its own kind, so that the
// history, the audit log, a recovery and Iceberg's incremental scans can tell updates from appends.
func (r *Request) sharesWith(other *Request) bool {
	return !r.alone && !other.alone && r.kind() == other.kind()
}

// kind distinguishes each kind of statement, batches of upserts or deletes, and batches of appends.
func (r *Request) kind() requestKind {
	switch {
	case r.Statement != nil:
		return requestKind{0, r.Statement.Operation, r.Statement.HasLoads}
	case r.Mode != "":
		return requestKind{rank: 1}
	}
	return requestKind{rank: 2}
}

// requestKind is equal for requests that may share a commit.
type requestKind struct {
	// commit order: statements, then upserts and deletes, then appends. Only statements restart after a conflict.
	rank      int
	operation string // of a statement
	hasLoads  bool
}

// writesTo returns t with the columns of the request's segments.
func (r *Request) writesTo(t *catalog.Snapshot) *catalog.Snapshot {
	if r.kind().hasLoads {
		return t.WithLoadColumn()
	}
	return t
}

func compareKinds(a, b *Request) int {
	x := a.kind()
	y := b.kind()
	return cmp.Or(cmp.Compare(x.rank, y.rank), cmp.Compare(y.operation, x.operation))
}

// mayBeForgotten reports whether the request may have been committed by another node, and then evicted from the
// deduplication window, for example while this node was paused.
func (r *Request) mayBeForgotten(view *catalog.State, table catalog.TableID) bool {
	return r.ID.Producer != "" && r.since != 0 && view.TableStore.MayHaveForgottenAfter(table, r.since)
}

// errGone is the error for an append whose client disconnected before the commit. It is Unavailable, not Canceled, so
// that a retry that was waiting for the same queued append is sent again.
var errGone = fault.Errorf(fault.Unavailable, "the client disconnected before the append was committed")

// isWanted reports whether a client still waits for any of the queued appends.
func isWanted(all []*Request) bool {
	return slices.ContainsFunc(all, func(r *Request) bool { return r.callers.Load() > 0 })
}

// admit converts and verifies the request's batch. It interrupts check constraints for which no caller waits.
func (r *Request) admit(t *catalog.Snapshot, now time.Time) ([]arrow.Array, error) {
	if len(t.Options.Checks) == 0 {
		return conform.Admit(context.Background(), t, r.Batch, now)
	}

	const patience = time.Second // a retry may take the place of a caller
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		for retry.Sleep(ctx, patience) == nil && r.callers.Load() > 0 {
		}
		cancel()
	}()
	return conform.Admit(ctx, t, r.Batch, now)
}
