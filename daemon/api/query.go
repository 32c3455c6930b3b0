package api

import (
	"context"
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/jobs/archive"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// queries plans and runs queries in the engine.
type queries struct {
	engine      *engine.Engine
	self        string       // UUID of this node
	peers       *peer.Client // nil without a cluster
	archiver    *archive.Archiver
	fallback    *fallback
	scanMemory  *scan.Pool
	planning    chan struct{} // semaphore for long requests
	running     running
	meters      *Meters
	metrics     *metrics
	sendTimeout time.Duration
	ready       func() bool
}

func (s *queries) register(h handlers) {
	handle(h, wire.ActionProgress, s.progress)
	handle(h, wire.ActionCancel, s.cancelQuery)
	handle(h, wire.ActionExplain, s.explain)

	explain := h[wire.ActionExplain.Name]
	h[wire.ActionExplain.Name] = func(ctx context.Context, body []byte) (any, error) { // waits for its turn as the query would
		done, err := s.awaitPlanning(ctx, len(body))
		if err != nil {
			return nil, err
		}
		defer done()
		return explain(ctx, body)
	}
}

// query runs a statement's query and sends its rows. refusal is why the built-in engine cannot run the query; nil: try the
// engine.
func (s *queries) query(text string, refusal error, stream flight.FlightService_DoGetServer) error {
	if refusal == nil {
		return s.read(&flight.Ticket{Ticket: []byte(text)}, stream)
	}
	ctx, end := context.WithCancelCause(stream.Context())
	defer end(nil)
	return s.fallback.query(ctx, end, text, refusal, stream)
}

// read runs the query in a Flight ticket and streams its rows. If the built-in engine cannot run it, tarn-sqld does.
func (s *queries) read(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	ctx, end := context.WithCancelCause(stream.Context())
	defer end(nil)
	again := false
	parse := func() (*expr.Query, error) {
		q, err := ticketQuery(t)
		again = err == nil && q.At != (expr.At{}) // a pinned version may be read again
		return q, err
	}
	p, q, err := s.planRequest(ctx, len(t.GetTicket()), parse, end)
	if err != nil {
		return s.fallback.query(ctx, end, statementIn(t.GetTicket()), err, stream)
	}

	defer s.engine.InUse.Begin(p.Version())(again)
	s.metrics.scans.Inc()
	answer := &versioned{stream: stream, version: q.At.Version}
	err = sendRows(ctx, end, sendTimeout(ctx, s.sendTimeout), func(out *sender) error {
		w := wire.NewBatchWriter(answer, p.Schema(), true)
		for part, err := range p.RunExchange(ctx, s.engine.Readers, acceptedPages(ctx), s.exchange(ctx)) {
			if err != nil {
				return scanError(ctx, err)
			}
			if err := out.send(func() error { return sendPart(w, part) }); err != nil {
				return err
			}
			s.metrics.rowsOut.Add(float64(part.Count()))
		}
		return out.send(w.Close) // sends the schema if there was no batch
	})
	if fault.IsCode(err, fault.InvalidArgument) && !answer.begun.Load() {
		return s.fallback.compute(ctx, end, statementIn(t.GetTicket()), err, stream)
	}
	return err
}

// rows runs an internal query within the caller's quota.
func (s *queries) rows(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		p, _, err := s.plan(ctx, q, end)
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

func (s *queries) explain(ctx context.Context, q expr.Query) (wire.Explanation, error) {
	p, fixed, err := s.plan(ctx, &q, nil)
	if err != nil {
		return wire.Explanation{}, err
	}
	e, err := p.Explain(ctx, s.engine.Readers, s.exchange(ctx))
	e.Query = sql.Format(fixed)
	e.Version = fixed.At.Version
	return e, err
}

func scanError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fault.Errorf(fault.FromError(ctx.Err()).Code, "the scan was canceled: %w", ctx.Err())
	}
	return err
}
