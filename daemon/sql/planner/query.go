package planner

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// Rows runs an internal query within the caller's quota.
func (s *Planner) Rows(ctx context.Context, sess session.Session, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		p, _, err := s.plan(ctx, sess, q, end)
		if err != nil {
			yield(nil, err)
			return
		}
		for batch, err := range p.Run(ctx, s.engine.Readers) {
			if !yield(batch, err) {
				return
			}
		}
	}
}

// ServiceRows is Rows with the default settings, for a service that reads its own tables.
func (s *Planner) ServiceRows(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return s.Rows(ctx, session.Default(ctx), q)
}

// scanUnrestricted implements filtered.Scan.
func (s *Planner) scanUnrestricted(
	ctx context.Context, sess session.Session, snap *catalog.Snapshot, q *expr.Query,
) iter.Seq2[arrow.RecordBatch, error] {
	opts := s.ScanOptions(ctx, sess, nil)
	opts.Meter = opts.Meter.Hidden()
	p, err := scan.New(ctx, snap, q, opts)
	if err != nil {
		return func(yield func(arrow.RecordBatch, error) bool) { yield(nil, err) }
	}
	return p.Run(ctx, s.engine.Readers)
}

// Query runs a query that a statement has generated, and implements resultset.Runner. The node's engine is tried first,
// unless the request has a refusal.
func (s *Planner) Query(
	ctx context.Context, sess session.Session, request transport.Forwarded, out resultset.Sink,
) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	out = &confirmedSink{Sink: out, sess: sess, catalog: s.engine.Catalog}
	request.Generated = true
	if request.Refusal != nil {
		return s.InDuckDB(request, nil, request.Refusal).Run(ctx, sess, out)
	}
	if request.Target != nil { // the statement began with a linearizable read
		sess = sess.WithState(s.engine.Catalog.ViewIn(ctx))
	}

	p, err := s.prepare(ctx, sess, len(request.SQL), func() (*sql.Statement, error) {
		parsed, err := sql.ParseGenerated(request.Statement)
		if err == nil {
			request.Target.Resolve(parsed.Query)
		}
		return parsed, err
	}, end)
	if err != nil {
		return err
	}
	if request.Target == nil && request.Now.IsZero() && request.Rows == nil {
		// it needs nothing of its statement
		defer s.planJoins(ctx, sess, &p, end, false)()
	}
	if p.Query == nil && p.Refusal == nil {
		return fault.Errorf(fault.InvalidArgument, "expected a query, but found %s", p.Verb)
	}

	p.isGenerated = true
	s.useView(ctx, sess, &p, end)
	return s.queryPlan(p, func() transport.Forwarded { return request }).Run(ctx, sess, out)
}

// confirmedSink fails a long result within the node if the node is cut off, as a port does for its clients.
type confirmedSink struct {
	resultset.Sink
	sess    session.Session
	catalog *replica.Catalog

	ctx    context.Context // from Begin
	quorum session.Quorum
}

// Begin implements resultset.Sink.
func (s *confirmedSink) Begin(ctx context.Context, version int64, columns *arrow.Schema) error {
	s.ctx = ctx
	s.quorum = s.sess.NewQuorum(s.catalog)
	return s.Sink.Begin(ctx, version, columns)
}

// Write implements resultset.Sink.
func (s *confirmedSink) Write(part scan.Part) error {
	if err := s.quorum.Confirm(s.ctx); err != nil {
		return err
	}
	return s.Sink.Write(part)
}

// Forward implements resultset.Sink.
func (s *confirmedSink) Forward(m *flight.FlightData) error {
	if err := s.quorum.Confirm(s.ctx); err != nil {
		return err
	}
	return s.Sink.Forward(m)
}

// QueryUnheld runs a query over the segments that are not under a legal hold.
func (s *Planner) QueryUnheld(
	ctx context.Context, sess session.Session, request transport.Forwarded, out resultset.Sink,
) error {
	q, err := sql.Parse(request.SQL)
	if err != nil {
		return err
	}
	request.Target.Resolve(q)
	view := s.engine.Catalog.View()
	t, err := access.Query(ctx, view, q)
	if err != nil {
		return err
	}

	candidates, err := scan.New(
		ctx, t, &expr.Query{Table: t.Name, Where: q.Where}, scan.Options{SkipArchived: true},
	)
	if err != nil {
		return err
	}
	for _, seg := range candidates.Segments() {
		if !catalog.IsHeld(view, t.ID, seg) {
			q.Segments = append(q.Segments, seg.ID.String())
		}
	}
	if len(q.Segments) == 0 { // nil would mean all segments
		q.Limit = new(int64)
	}

	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	p := Prepared{Statement: &sql.Statement{Query: q}}
	p.plan, p.pinned, err = s.plan(ctx, sess, q, end)
	if err != nil {
		return err
	}
	return (&scanPlan{planner: s, query: p}).run(ctx, sess, out)
}

// ColumnsOf returns the result columns of a query without running it.
func (s *Planner) ColumnsOf(ctx context.Context, sess session.Session, query wire.Statement) ([]schema.Field, error) {
	p, err := s.prepare(
		ctx, sess, len(query.SQL), func() (*sql.Statement, error) { return sql.ParseStatement(query) }, nil,
	)
	if err != nil {
		return nil, err
	}
	defer s.planJoins(ctx, sess, &p, nil, true)()
	found, err := s.resultSchema(ctx, sess, p)
	if err != nil {
		return nil, err
	}
	columns, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	return resultset.FieldsOf(columns)
}

// rowsIn is Rows in a given catalog state.
func (s *Planner) rowsIn(
	ctx context.Context, sess session.Session, state *catalog.State, q *expr.Query,
) iter.Seq2[arrow.RecordBatch, error] {
	return s.Rows(ctx, sess.WithState(state), q)
}
