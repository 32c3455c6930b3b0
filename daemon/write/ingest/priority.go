package ingest

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Priority ends the starvation of a retried transaction, by pausing this node's other commits to its keyed tables. It is not safe for
// concurrent use.
type Priority struct {
	g       *Ingester
	tables  []catalog.TableID
	held    context.Context // ends with the locks; nil: not taken
	release func()
}

type priorityKey struct{}

// maxPriority limits the pause, because the transaction may be waiting for the memory or the rows of the paused commits.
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

// Take locks tables until Release, for at most maxPriority. Only the first call has an effect.
func (p *Priority) Take(tables []catalog.TableID) {
	if p.release != nil {
		return
	}
	p.held, p.release = context.WithTimeout(p.g.ctx, maxPriority)
	p.tables = slices.Compact(slices.Sorted(slices.Values(tables)))
	for _, id := range p.tables {
		context.AfterFunc(p.held, p.g.lockTable(p.g.ctx, id, false))
	}
}

// Release ends the pause.
func (p *Priority) Release() {
	if p.release != nil {
		p.release()
	}
}
