package planner

import (
	"context"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// scanPlan runs a query in the node's engine: the scan of one table, with the small sides of its joins.
type scanPlan struct {
	planner *Planner
	query   Prepared
	source  func() transport.Forwarded

	hasBegun bool // the receiver has the start of a result, so no other plan can take over
}

// Schema implements Plan.
func (p *scanPlan) Schema(context.Context, session.Session) ([]byte, error) {
	return SerializeSchema(p.query.plan.Schema()), nil
}

// Run implements Plan. If the query exceeds its memory limit before the first row, tarn-sqld runs its source instead,
// because DuckDB spills sorts and groups to disk. It also runs a join that has failed on a value, because DuckDB's plan
// may skip that row.
func (p *scanPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	err := p.runOrSkipView(ctx, sess, out)
	if err == nil || p.hasBegun || ctx.Err() != nil {
		return err
	}
	state := fault.FromError(err).State
	if state != fault.QueryMemory && state != fault.OutOfMemory &&
		!(p.query.isJoined && strings.HasPrefix(string(state), dataException)) {
		return err
	}

	request := p.source()
	request.NoPushdown = true
	refusal := sql.Lacks("a sort or GROUP BY that exceeds the memory limit")
	if _, _, unavailable := p.planner.beyondEngine(ctx, request, refusal); unavailable != nil {
		return err
	}
	return p.planner.InDuckDB(request, p.query.Tree, refusal).Run(ctx, sess, out)
}

// dataException is the SQLSTATE class of overflows and invalid casts.
const dataException = "22"

// runOrSkipView is like run. If a query that uses a materialized view fails before the first row, its plain plan runs
// instead, because the view may have been replaced or damaged.
func (p *scanPlan) runOrSkipView(ctx context.Context, sess session.Session, out resultset.Sink) error {
	query := &p.query
	if query.plain == nil {
		return p.run(ctx, sess, out)
	}

	defer p.planner.engine.InUse.Begin(query.plain.Version())(false)
	err := p.run(ctx, sess, out)
	if err == nil || p.hasBegun || ctx.Err() != nil {
		return err
	}
	// the message may quote values
	p.planner.logger.Info("a query runs again without its materialized view", "state", query.plan.Snapshot().Name,
		"code", fault.FromError(err).Code)

	query.plan = query.plain
	query.plain = nil
	if !query.isGenerated {
		activity.Of(ctx).SetPlan(Summarize(*query))
	}
	return p.run(ctx, sess, out)
}

// run writes the rows of the scan.
func (p *scanPlan) run(ctx context.Context, sess session.Session, out resultset.Sink) (err error) {
	defer func() { err = session.OrEndReason(ctx, err) }()
	s := p.planner
	query := &p.query
	mayBeReadAgain := query.Query.At != (expr.At{})
	defer s.engine.InUse.Begin(query.plan.Version())(mayBeReadAgain)
	s.metrics.scans.Inc()

	version := query.pinned.At.Version
	pages := out.Pages()
	if query.isJoined || query.plain != nil || query.pinned.At.Source != 0 {
		// a client cannot repeat it at the same versions, as it does for a block that is too large
		version = 0
		pages = 0
	}

	quorum := sess.NewQuorum(s.engine.Catalog)
	begin := sync.OnceValue(func() error {
		p.hasBegun = true
		if err := quorum.Confirm(ctx); err != nil { // the first row may have taken long
			return err
		}
		return out.Begin(ctx, version, query.plan.Schema())
	})
	for part, err := range query.plan.RunExchange(ctx, s.engine.Readers, pages, s.exchange(ctx, sess, query.plan)) {
		if err != nil {
			return session.ScanError(ctx, err)
		}
		if err := begin(); err != nil {
			return err
		}
		if err := out.Write(part); err != nil {
			return err
		}

		s.metrics.rowsOut.Add(float64(part.Count()))
		if !query.isGenerated {
			activity.Of(ctx).AddResult(int64(part.Count()), 0)
		}
	}

	if err := begin(); err != nil {
		return err
	}
	return out.End()
}
