package matview

import (
	"context"
	"iter"
	"log/slog"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
)

// Service maintains the views that this node owns, and reads any view. All fields are required. It is safe for
// concurrent use.
type Service struct {
	*stream.Lake
	Logger *slog.Logger

	// Limits returns the caller's limits for query memory.
	Limits func(ctx context.Context, sess session.Session, evict func(error)) scan.Options

	// Describe returns a table's definition and size.
	Describe func(*catalog.Snapshot) wire.TableInfo

	// Query runs any query as the caller, and InSnapshot gives the queries of a function one catalog state.
	Query      resultset.Runner
	InSnapshot transactor

	// Columns returns the result columns of a query without running it.
	Columns func(context.Context, session.Session, wire.Statement) ([]schema.Field, error)

	// Transaction runs a statement's changes atomically; see transaction.Open.Run.
	Transaction transactor

	// CheckCreate authorizes and validates a new table.
	CheckCreate func(context.Context, wire.CreateTable) error

	// CheckReplace rejects a replacement whose column types would break a view. No query may be running meanwhile.
	CheckReplace func(context.Context, session.Session, wire.CreateTable) error

	// AsOwner returns the context for queries with the rights of the owner in rules.
	AsOwner func(ctx context.Context, rules *wire.Rules) context.Context

	// RecordRead adds an entry to the audit log if a planned query reads tagged columns.
	RecordRead func(context.Context, *catalog.State, *catalog.Snapshot, *expr.Query, *scan.Plan) error

	// AsJob is like auth.AsJob.
	AsJob func(ctx context.Context, kind, name string, role auth.Role) context.Context

	nextRefresh sync.Map // the earliest time.Time for an automatic refresh on this node, by table id
	retyping    sync.Map // a channel with one slot for each view that a read is retyping, by table id
}

type transactor = func(context.Context, session.Session, session.Func) error

type batches = iter.Seq2[arrow.RecordBatch, error]

// work is one refresh, or the preparation of one read. Its memory is reserved until its context ends.
type work struct {
	*Service
	ctx     context.Context
	catalog *catalog.State
	options scan.Options
	memory  *quota.Query

	onPlan     func(*scan.Plan, *expr.Query) // is called for each plan; nil: nothing is
	supersedes bool                          // see catalog.MovePosition.Supersedes
}

// begin returns work on a catalog state. evict cancels ctx.
func (s *Service) begin(ctx context.Context, sess session.Session, state *catalog.State, evict func(error)) *work {
	w := &work{Service: s, ctx: ctx, catalog: state, options: s.Limits(ctx, sess, evict)}
	w.options.Meter = w.options.Meter.Hidden() // it counts the rows of sources
	return w
}

// relation is a table version with changes in memory, and the part of it that a view's owner may read.
type relation struct {
	*catalog.Snapshot
	overlay     scan.Overlay
	restriction *expr.Restriction

	where *expr.Expr           // selects some of the rows; may be nil
	joins map[string]expr.Join // are added to the small sides of a query, and replace those with their names
}

// inMemory returns a relation for rows that are in no table.
func inMemory(columns *schema.Schema, rows []arrow.RecordBatch) relation {
	t := &catalog.Snapshot{Name: "rows", Schema: columns, Schemas: map[int]*schema.Schema{columns.ID: columns}}
	return relation{Snapshot: t, overlay: scan.Overlay{Added: rows}}
}

func (w *work) plan(r relation, q expr.Query) (*scan.Plan, error) {
	q.Table = r.Name
	q.Restriction = r.restriction
	if r.where != nil {
		q.Where = allOf(r.where, q.Where)
	}
	if r.joins != nil {
		q.Joins = withSides(q.Joins, r.joins)
	}
	p, err := scan.NewWithOverlay(w.ctx, r.Snapshot, r.overlay, &q, w.options)
	if err == nil && w.onPlan != nil {
		w.onPlan(p, &q)
	}
	return p, err
}

// scan returns the result of a query as columns, which have the result's canonical types.
func (w *work) scan(r relation, q expr.Query, columns *schema.Schema) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		p, err := w.plan(r, q)
		if err != nil {
			yield(nil, err)
			return
		}
		target := columns.Arrow()
		for batch, err := range p.Run(w.ctx, w.Engine.Readers) {
			if err == nil {
				batch, err = relabeled(batch, target)
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
	}
}

func relabeled(batch arrow.RecordBatch, to *arrow.Schema) (_ arrow.RecordBatch, err error) {
	columns := make([]arrow.Array, batch.NumCols())
	for i := range columns {
		columns[i], err = schema.Canonicalize(memory.DefaultAllocator, batch.Column(i))
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(to, columns, batch.NumRows()), nil
}

// memoryCopies is the memory of collected rows as a multiple of their size, for their hashes and their encoded form.
const memoryCopies = 3

// collect returns the rows of all iterators, within the memory limit.
func (w *work) collect(all ...batches) (kept []arrow.RecordBatch, _ error) {
	for _, rows := range all {
		for batch, err := range rows {
			if err == nil {
				err = w.reserve(memoryCopies * schema.BatchBytes(batch))
			}
			if err != nil {
				return nil, err
			}
			if batch.NumRows() > 0 {
				batch.Retain()
				kept = append(kept, batch)
			}
		}
	}
	return kept, nil
}

func (w *work) reserve(bytes int64) error {
	if o := w.options; w.memory == nil {
		w.memory = o.Pool.Open(w.ctx, quota.Config{User: o.User, Limit: o.MemoryLimit(), Small: true, Evict: o.Evict})
		context.AfterFunc(w.ctx, w.memory.Close)
	}
	return w.memory.Take(bytes, "the changes of a materialized view")
}

func each(all []arrow.RecordBatch) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, batch := range all {
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// filtered returns the rows for which the function that keep returns for their batch is true.
func filtered(all batches, keep func(arrow.RecordBatch) func(row int) bool) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range all {
			if err == nil {
				batch, err = schema.Filter(batch, keep(batch))
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
	}
}

// selecting returns output columns for expressions.
func selecting(all ...*expr.Expr) (items []expr.Item) {
	for _, e := range all {
		items = append(items, expr.Item{Expr: e})
	}
	return items
}

func columnsOf(s *schema.Schema) (all []*expr.Expr) {
	for _, f := range s.Fields {
		all = append(all, expr.Col(f.Name))
	}
	return all
}

// allOf returns the conjunction of the conditions that are not nil.
func allOf(conditions ...*expr.Expr) *expr.Expr {
	var all []*expr.Expr
	for _, c := range conditions {
		all = append(all, conjuncts(c)...)
	}
	return expr.AllOf(all)
}

// conjuncts splits a condition, which may be nil, at AND.
func conjuncts(e *expr.Expr) (all []*expr.Expr) {
	switch {
	case e == nil:
	case e.Op == expr.And:
		for _, arg := range e.Args {
			all = append(all, conjuncts(arg)...)
		}
	case e.Op == expr.Between:
		all = append(all, expr.New(expr.Ge, e.Args[0], e.Args[1]), expr.New(expr.Le, e.Args[0], e.Args[2]))
	default:
		all = append(all, e)
	}
	return all
}
