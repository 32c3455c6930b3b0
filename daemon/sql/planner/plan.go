package planner

import (
	"context"
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/transport"
)

// Plan is one way to run a statement. It must run for the caller for whom it was prepared.
type Plan interface {
	// Schema returns the serialized Arrow schema of the result, without running the statement.
	Schema(ctx context.Context, sess session.Session) ([]byte, error)

	// Run runs the statement once, and writes its result to out.
	Run(ctx context.Context, sess session.Session, out resultset.Sink) error
}

// queryPlan returns the plan of a prepared query. source returns its SQL, in case tarn-sqld has to run it.
func (s *Planner) queryPlan(p Prepared, source func() transport.Forwarded) Plan {
	switch {
	case p.Refusal != nil:
		return s.InDuckDB(source(), p.Tree, p.Refusal)
	case p.Explain != nil:
		return explainPlan{s, p}
	case p.files != nil:
		return filesPlan{p.files, p.evict}
	case p.result != nil:
		return constantPlan{p.result}
	}
	return &scanPlan{planner: s, query: p, source: source}
}

// resultSchema returns the serialized result schema of a query whose joins are planned.
func (s *Planner) resultSchema(ctx context.Context, sess session.Session, p Prepared) ([]byte, error) {
	return s.queryPlan(p, func() transport.Forwarded { return transport.Forwarded{Statement: p.Source} }).
		Schema(ctx, sess)
}

// SerializeSchema returns the result of Plan.Schema for some columns.
func SerializeSchema(columns *arrow.Schema) []byte {
	return flight.SerializeSchema(columns, memory.DefaultAllocator)
}

// constantPlan returns rows that were computed during planning.
type constantPlan struct{ rows arrow.RecordBatch }

// Schema implements Plan.
func (p constantPlan) Schema(context.Context, session.Session) ([]byte, error) {
	return SerializeSchema(p.rows.Schema()), nil
}

// Run implements Plan.
func (p constantPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	activity.Of(ctx).AddResult(p.rows.NumRows(), 0)
	return resultset.Send(ctx, out, p.rows.Schema(), p.rows)
}

// filesPlan reads the files in a bucket.
type filesPlan struct {
	files *FileScan
	evict func(error)
}

// Schema implements Plan.
func (p filesPlan) Schema(context.Context, session.Session) ([]byte, error) {
	return SerializeSchema(p.files.Schema), nil
}

// Run implements Plan.
func (p filesPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	if err := out.Begin(ctx, 0, p.files.Schema); err != nil {
		return err
	}
	write := func(rows arrow.RecordBatch) error { return out.Write(scan.Part{Batch: rows}) }
	if err := p.files.Run(ctx, sess, p.evict, write); err != nil {
		return session.OrEndReason(ctx, err)
	}
	return out.End()
}

// RunPrepared completes the plan of a client's query with its joins and materialized views, and runs it. p must be
// prepared from request. evict cancels ctx.
func (s *Planner) RunPrepared(
	ctx context.Context, sess session.Session, p Prepared, request []byte, evict func(error), out resultset.Sink,
) error {
	defer s.planJoins(ctx, sess, &p, evict, false /* schemaOnly */)()
	s.useView(ctx, sess, &p, evict)
	activity.Of(ctx).SetPlan(Summarize(p))
	return s.clientPlan(p, request).Run(ctx, sess, out)
}

// DescribePrepared returns the serialized result schema of a client's query. It reads no rows.
func (s *Planner) DescribePrepared(ctx context.Context, sess session.Session, p Prepared) ([]byte, error) {
	defer s.planJoins(ctx, sess, &p, nil, true /* schemaOnly */)()
	return s.clientPlan(p, nil).Schema(ctx, sess)
}

// clientPlan is queryPlan for a client's request, which may also be a setting or a ping.
func (s *Planner) clientPlan(p Prepared, request []byte) Plan {
	switch {
	case p.Setting != nil:
		return constantPlan{settingResult(p.Setting)}
	case p.Ping != nil:
		return constantPlan{pingResult(p.Ping)}
	}
	return s.queryPlan(p, func() transport.Forwarded { return sourceOf(p, request) })
}

// sourceOf returns the statement from which a request's query was planned. It is empty if there is none. The source in
// a ticket applies only to a query that the engine has accepted.
func sourceOf(p Prepared, request []byte) transport.Forwarded {
	ticket := transport.Ticket{Source: p.Source}
	if p.Source.SQL == "" && p.Refusal == nil {
		_ = json.Unmarshal(request, &ticket) // an invalid source stays empty
	}
	return transport.Forwarded{Statement: ticket.Source}
}
