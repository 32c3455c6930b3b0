package ingest

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Priority prevents the starvation of a retried statement or transaction, by blocking other writers of its tables on
// this node. It is not safe for concurrent use.
type Priority struct {
	g       *Ingester
	tables  []catalog.TableID
	held    context.Context // ends with the locks; nil: not taken
	release func()
}

type priorityKey struct{}

// maxPriority limits the pause, because the transaction may be waiting for the memory or the rows of the paused
// commits.
const maxPriority = time.Second

// WithPriority returns the context for the attempts of a transaction. Call Priority.Release afterwards.
func (g *Ingester) WithPriority(ctx context.Context) (context.Context, *Priority) {
	p := &Priority{g: g}
	return context.WithValue(ctx, priorityKey{}, p), p
}

func inheritPriority(ctx, from context.Context) context.Context {
	return context.WithValue(ctx, priorityKey{}, from.Value(priorityKey{}))
}

func hasPriority(ctx context.Context, table catalog.TableID) bool {
	p, ok := ctx.Value(priorityKey{}).(*Priority)
	return ok && slices.Contains(p.tables, table) && p.held.Err() == nil
}

// Take queues for the locks of tables, and holds them until Release or the next Take, for at most maxPriority. After
// that timeout it has no effect.
func (p *Priority) Take(tables []catalog.TableID) {
	p.Release()
	if p.held != nil && p.held.Err() == context.DeadlineExceeded {
		return
	}
	p.tables = slices.Compact(slices.Sorted(slices.Values(tables)))
	for i, id := range p.tables {
		unlock := p.g.lockTable(p.g.ctx, id, true)
		if i == 0 { // the timeout starts when the first lock is acquired
			p.held, p.release = context.WithTimeout(p.g.ctx, maxPriority)
		}
		context.AfterFunc(p.held, unlock)
	}
}

// Release ends the pause.
func (p *Priority) Release() {
	if p.release != nil {
		p.release()
	}
}
