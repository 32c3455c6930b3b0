package exec

import (
	"context"
	"encoding/json"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/mem"
)

// Output receives the result of a client's statement.
type Output interface {
	resultset.Sink

	// SetReads reports what the statement reads, if the client has asked for that.
	SetReads(reads func() []wire.Read) error

	// SetDiagnostic makes the output send the result even if the node has no quorum.
	SetDiagnostic()

	// Record makes the output copy the result to a cache entry. Replay sends the result of such an entry.
	Record(entry *resultcache.Entry)
	Replay(ctx context.Context, entry *resultcache.Entry) error
}

// Run runs a request in a session, and writes its result to out. A request is SQL, or a transport.Descriptor in JSON.
func (s *Executor) Run(ctx context.Context, sess session.Session, request []byte, out Output) (err error) {
	ctx, sess = sess.Bind(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, end, err := s.Planner.Track(ctx, cancel)
	defer func() { err = end(err) }()
	if err != nil {
		return err
	}

	newest := s.engine.Catalog.View()
	planning := sess.WithOneState(ctx, s.engine.Catalog)
	p, entry, err := s.Planner.PrepareCached(ctx, planning, request, out.Pages(), cancel)
	defer entry.Close()
	if err != nil {
		return err
	}
	if err := s.Planner.WatchStatement(ctx, planning, &p, entry, newest, cancel, out.SetReads); err != nil {
		return err
	}
	if session.IsRevocable(ctx) && planner.IsDiagnostic(p, entry) {
		sess.IsDiagnostic = true
		out.SetDiagnostic()
	}

	query := activity.Of(ctx)
	if entry.IsHit() {
		query.SetPlan(activity.Plan{Kind: "result cache"})
		query.AddResult(entry.Rows, 0)
		progress.From(ctx).Add(entry.Usage)
		return session.OrEndReason(ctx, out.Replay(ctx, entry.Entry))
	}
	out.Record(entry.Entry)
	if err := s.execute(ctx, sess, p, request, cancel, out); err != nil {
		return err
	}
	if entry.Entry != nil {
		entry.Rows = query.ResultRows()
		used := progress.From(ctx).Usage()
		entry.Usage = progress.Usage{Tables: used.Tables, IsRestricted: used.IsRestricted}
		s.Planner.Store(ctx, entry)
	}
	return nil
}

// execute chooses the plan of a prepared request, and runs it. evict cancels ctx.
func (s *Executor) execute(
	ctx context.Context, sess session.Session, p planner.Prepared, request []byte, evict func(error),
	out resultset.Sink,
) error {
	releaseText, err := s.keepText(ctx, p.Source.SQL)
	if err != nil {
		return err
	}
	defer releaseText()

	if plan := s.commandPlan(p); plan != nil {
		activity.Of(ctx).SetPlan(planner.Summarize(p))
		return plan.Run(ctx, sess, out)
	}
	return s.Planner.RunPrepared(ctx, sess, p, request, evict, out)
}

// commandPlan returns the plan of a statement that is not a query, or nil.
func (s *Executor) commandPlan(p planner.Prepared) planner.Plan {
	switch {
	case p.Change != nil:
		return writePlan{s, p.Statement, p.WatchResult}
	case p.Kill != nil:
		return killPlan{s.services.KillQuery, *p.Kill}
	}
	return nil
}

// Describe returns the serialized result schema of a request, without running it.
func (s *Executor) Describe(ctx context.Context, sess session.Session, request []byte) ([]byte, error) {
	ctx, sess = sess.Bind(ctx)
	p, entry, err := s.Planner.PrepareCached(ctx, sess.WithOneState(ctx, s.engine.Catalog), request, 0, nil)
	defer entry.Close()
	if err != nil {
		return nil, err
	}
	if entry.IsHit() {
		return entry.Messages[0], nil
	}

	found, err := s.schemaOf(ctx, sess, p)
	if err != nil {
		return nil, err
	}
	if entry.Entry != nil && p.Refusal != nil { // DuckDB takes milliseconds to describe a query
		entry.Append(mem.BufferSlice{mem.SliceBuffer(found)})
		s.Planner.Store(ctx, entry)
	}
	return found, nil
}

// Ticket returns the serialized result schema of a request, and the request with which a client fetches the result.
func (s *Executor) Ticket(
	ctx context.Context, sess session.Session, request []byte,
) (columns, ticket []byte, _ error) {
	ctx, sess = sess.Bind(ctx)
	p, err := s.Planner.PrepareRequest(ctx, sess, request)
	if err != nil {
		return nil, nil, err
	}
	columns, err = s.schemaOf(ctx, sess, p)
	if err != nil {
		return nil, nil, err
	}
	ticket, err = s.Planner.TicketFor(p)
	return columns, ticket, err
}

func (s *Executor) schemaOf(ctx context.Context, sess session.Session, p planner.Prepared) ([]byte, error) {
	if plan := s.commandPlan(p); plan != nil {
		return plan.Schema(ctx, sess)
	}
	return s.Planner.DescribePrepared(ctx, sess, p)
}

// writePlan runs a statement that changes tables, rights or other objects of the catalog.
type writePlan struct {
	executor    *Executor
	statement   *sql.Statement
	watchResult func() error // may be nil
}

// Schema implements planner.Plan.
func (p writePlan) Schema(ctx context.Context, sess session.Session) ([]byte, error) {
	return p.executor.schema(ctx, sess, p.statement)
}

// Run implements planner.Plan.
func (p writePlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	if err := p.executor.change(ctx, sess, p.statement, p.watchResult, out); err != nil {
		return err
	}
	if p.statement.Change.Rights != nil {
		action.Checkpoint(ctx, p.executor.engine, true /* wakesIdleDisks */)
	}
	return nil
}

// killPlan runs KILL QUERY.
type killPlan struct {
	kill    func(context.Context, wire.KillQuery) (wire.None, error)
	request wire.KillQuery
}

// Schema implements planner.Plan.
func (killPlan) Schema(ctx context.Context, sess session.Session) ([]byte, error) {
	return planner.KilledPlan().Schema(ctx, sess)
}

// Run implements planner.Plan.
func (p killPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	if _, err := p.kill(ctx, p.request); err != nil {
		return err
	}
	return planner.KilledPlan().Run(ctx, sess, out)
}

// TableRequest returns the request for all rows of a table.
func TableRequest(table string) ([]byte, error) {
	return json.Marshal(transport.Descriptor{Query: &expr.Query{Table: table}})
}
