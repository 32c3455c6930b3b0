package planner

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// Track lists a client's statement in system.queries until end is called with its error. end returns the error for the
// client. The statement must not run if overLimit is set. The scans of tarn-sqld are not listed, because they are part
// of a listed statement.
func (s *Planner) Track(
	ctx context.Context, cancel context.CancelCauseFunc,
) (_ context.Context, end func(error) error, overLimit error) {
	if auth.IsDelegated(ctx) {
		return ctx, func(err error) error { return err }, nil
	}
	ctx, q := s.registry.Begin(ctx, session.User(ctx), access.SessionOf(ctx), cancel)
	stop, overLimit := s.enforceLimits(ctx, q, cancel)
	forget := s.meters.Keep(ctx, q)
	return ctx, func(err error) error {
		// An interrupted wait reports Unavailable, which would make the client repeat a killed statement.
		if err != nil && session.EndReason(ctx) != nil &&
			slices.Contains([]fault.Code{fault.Canceled, fault.Unavailable}, fault.FromError(err).Code) {
			err = session.EndReason(ctx)
		}
		stop()
		forget()
		s.registry.End(q, err)
		return activity.WithStatement(ctx, err)
	}, overLimit
}

// LogAppend is activity.Registry.LogAppend for the caller.
func (s *Planner) LogAppend(ctx context.Context, table string, batch arrow.RecordBatch) {
	s.registry.LogAppend(ctx, session.User(ctx), table, batch)
}

// NoteText records the SQL of a tracked statement.
func NoteText(ctx context.Context, d transport.Descriptor) {
	if q := activity.Of(ctx); q != nil && d.Query == nil {
		q.SetText(d.SQL)
	} else if q != nil && scan.Check(d.Query) == nil {
		q.SetText(sql.Format(d.Query))
	}
}

// Summarize summarizes a prepared statement for the query log.
func Summarize(p Prepared) activity.Plan {
	switch {
	case p.Change != nil:
		return activity.Plan{Kind: activity.Write}
	case p.plan == nil || p.Refusal != nil:
		return activity.Plan{Kind: "node"}
	}
	if p.plan.IsRestricted() {
		return activity.Plan{Kind: "restricted scan"}
	}
	plan := activity.Plan{
		Kind:     "scan",
		Table:    p.pinned.Table,
		Read:     len(p.plan.Segments()),
		Segments: p.plan.SegmentsBeforePruning(),
	}
	if p.isJoined {
		plan.Kind = "join and scan"
	}
	if p.plain != nil {
		plan.Kind = "materialized view"
	}
	return plan
}

// KilledPlan returns the result of KILL QUERY: the number of ended queries.
func KilledPlan() Plan {
	return constantPlan{resultOf(numberColumn("killed", []int64{1}, func(n int64) int64 { return n }))}
}

// limitsOf returns the limits of the caller's roles.
func (s *Planner) limitsOf(ctx context.Context) wire.Limits {
	view := s.engine.Catalog.View()
	if len(view.Rights.Roles) == 0 {
		return wire.Limits{}
	}
	return view.Rights.Limits(access.Caller(ctx, view))
}

// enforceLimits rejects a statement beyond the caller's max_concurrent_queries, and cancels it after its
// statement_timeout. Call stop when the statement ends.
func (s *Planner) enforceLimits(
	ctx context.Context, q *activity.Query, cancel context.CancelCauseFunc,
) (stop func() bool, err error) {
	l := s.limitsOf(ctx)
	if l.Queries > 0 && s.registry.Preceding(q) >= l.Queries {
		err = fault.Errorf(fault.LimitExceeded, "%s has reached max_concurrent_queries (%d) on this node",
			session.User(ctx), l.Queries).
			WithHint("try again later; tarn queries list")
	}
	if l.Timeout == 0 {
		return func() bool { return false }, err
	}
	return q.SetTimeout(l.Timeout, func() {
		cancel(fault.Errorf(fault.DeadlineExceeded, "the statement took longer than %v, the statement_timeout of %s",
			l.Timeout, session.User(ctx)).
			WithHint("SHOW ROLES"))
	}), err
}
