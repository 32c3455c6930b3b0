package planner

import (
	"context"
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/transport"
)

// planJoins plans a refused query with joins, subqueries, views or UNION ALL in the engine, if that is possible, and
// clears the refusal. It reads the small sides, unless only the schema is needed. Their memory is accounted for until
// release is called.
func (s *Planner) planJoins(
	ctx context.Context, sess session.Session, p *Prepared, evict func(error), schemaOnly bool,
) (release func()) {
	if p.Refusal == nil || p.Tree == nil || p.Show != nil || p.Source.Postgres != nil || p.Source.NoPushdown {
		return func() {}
	}
	state, err := sess.State(ctx, s.engine.Catalog)
	if err != nil {
		return func() {}
	}
	if p.Query != nil {
		if v, isView := access.View(ctx, state, p.Query.Table); !isView || access.RunsAsOwner(ctx, state, v) {
			return func() {}
		}
	}
	if err := checkReplicasOf(ctx, state, p.Tree); err != nil && !schemaOnly {
		p.Refusal = err
		return func() {}
	}

	opts := s.ScanOptions(ctx, sess, evict)
	sides := &sideReader{
		Planner: s,
		sess:    sess,
		evict:   evict,
		budget: opts.Pool.Open(ctx, quota.Config{
			User:  opts.User,
			Limit: opts.MemoryLimit(),
			Small: true,
			Evict: evict,
		}),
	}
	_, _, unavailable := s.beyondEngine(ctx, transport.Forwarded{Statement: p.Source}, p.Refusal)
	planner := &pushdown.Planner{
		Scan:       sides.scan,
		TimeZone:   p.Source.TimeZone,
		Now:        time.Now(),
		SchemaOnly: schemaOnly,
		Alone:      unavailable != nil,
	}
	planner.ExactDecimals = p.Source.ExactDecimals
	lookUp := s.lookUpSource(ctx, state)
	hasRetyped := false
	text := pushdown.Resolve(p.Tree, func(name string) (wire.TableInfo, bool) {
		isRetyped, err := s.retypeOutdated(ctx, sess, state, name)
		if err != nil { // tarn-sqld reports it
			return wire.TableInfo{}, false
		}
		hasRetyped = hasRetyped || isRetyped
		info, found := lookUp(name)
		if info.View != nil && info.View.Stopped != nil {
			p.Refusal = info.View.Stopped
		}
		return info, found
	})
	if hasRetyped {
		sides.budget.Close()
		return s.planJoins(ctx, s.withNewestState(sess), p, evict, schemaOnly)
	}
	text.Parameters = p.Source.Parameters
	joined := Prepared{Statement: new(*p.Statement), isJoined: true}
	isUnion, err := s.planWhole(ctx, sess, &joined, planner, text, evict)
	switch isFinal := err != nil && err != pushdown.ErrNeedsDuckDB && planner.Alone && ctx.Err() == nil; {
	case isFinal && fault.IsCode(err, fault.Archived): // tarn-sqld would not help
		p.Refusal = err
	case isFinal:
		p.Refusal = sql.Lacks("this query (" + fault.FromError(err).Message + ")")
	}
	if err != nil {
		// tarn-sqld would fail in the same way
		p.Source.NoPushdown = sides.bytes > manyWastedBytes && !isUnion && !pushdown.CallsBM25(p.Tree)
		sides.budget.Close()
		return func() {}
	}

	joined.Query = &expr.Query{}
	joined.Refusal = nil
	*p = joined
	return sides.budget.Close
}

// planWhole sets the plan of p. For a UNION ALL it sets the result instead, or for its EXPLAIN the branches.
func (s *Planner) planWhole(
	ctx context.Context, sess session.Session, p *Prepared, planner *pushdown.Planner, text *pushdown.Text,
	evict func(error),
) (isUnion bool, _ error) {
	queries, err := planner.Whole(ctx, text)
	p.sides = planner.Sides
	switch {
	case err != nil:
	case len(queries) == 1:
		p.plan, p.pinned, err = s.plan(ctx, sess, queries[0], evict)
	case p.Explain == nil:
		p.result, err = planner.Union(ctx, queries)
	default:
		p.branches = make([]Prepared, len(queries))
		p.branches[0].sides = p.sides
		for i := 0; i < len(queries) && err == nil; i++ {
			p.branches[i].plan, p.branches[i].pinned, err = s.plan(ctx, sess, queries[i], evict)
		}
	}
	return len(queries) > 1, err
}

// manyWastedBytes is the size of the rows read for a failed plan beyond which tarn-sqld does not try again.
const manyWastedBytes = 1 << 20

// assumedRows is the size that a join's planner assumes for a table whose size is hidden.
const assumedRows = 1 << 20

// lookUpSource returns a function that finds the tables and views that the caller may read in a catalog state.
func (s *Planner) lookUpSource(ctx context.Context, state *catalog.State) func(name string) (wire.TableInfo, bool) {
	return func(name string) (wire.TableInfo, bool) {
		if v, ok := access.View(ctx, state, name); ok {
			info := viewInfo(ctx, state, v)
			return info, !info.View.IsBarrier // tarn-sqld joins it
		}
		table, err := access.Resolve(ctx, state, name, expr.At{}, access.Select)
		if err != nil || naming.IsSystemTable(name) { // tarn-sqld joins system tables
			return wire.TableInfo{}, false
		}
		info := s.currentInfo(ctx, state, table)
		if info.Restricted { // its size must not decide the plan, which EXPLAIN shows
			info.Rows = assumedRows
		}
		return info, true
	}
}

// sideReader runs the queries of a planner.
type sideReader struct {
	*Planner
	sess   session.Session
	evict  func(error)
	budget *quota.Query
	bytes  int64 // of all results
}

// sideCopies is the memory of a small side as a multiple of its size: the batches, their concatenation and their
// encoding.
const sideCopies = 3

func (r *sideReader) scan(
	ctx context.Context, q *expr.Query,
) (*arrow.Schema, iter.Seq2[arrow.RecordBatch, error], error) {
	p, _, err := r.plan(ctx, r.sess, q, r.evict)
	if err != nil {
		return nil, nil, err
	}
	return p.Schema(), func(yield func(arrow.RecordBatch, error) bool) {
		defer r.engine.InUse.Begin(p.Version())(false)
		for part, err := range p.RunExchange(ctx, r.engine.Readers, 0, r.exchange(ctx, r.sess, p)) {
			if err == nil {
				size := pushdown.BytesOf(part.Batch)
				r.bytes += size
				err = r.budget.Take(sideCopies*size, "the small side of a join")
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(part.Batch, nil) {
				return
			}
		}
	}, nil
}
