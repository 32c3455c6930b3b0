package planner

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// withNewestState returns a session for planning a query again, after the query has retyped a view; see
// MaterializedViews.RetypeOutdated.
func (s *Planner) withNewestState(sess session.Session) session.Session {
	return sess.WithState(s.engine.Catalog.View())
}

// retypeOutdated is MaterializedViews.RetypeOutdated for a name that the caller may query.
func (s *Planner) retypeOutdated(
	ctx context.Context, sess session.Session, state *catalog.State, name string,
) (bool, error) {
	if !catalog.IsAdditiveView(state, name) { // cheaper than Resolve, for every table of every query
		return false, nil
	}
	t, err := access.Resolve(ctx, state, name, expr.At{}, access.Select)
	if err != nil {
		return false, nil // the query reports any error
	}
	return s.services.Views.RetypeOutdated(ctx, sess, state, t)
}

// currentInfo is InfoFor for a query of a table's current rows.
func (s *Planner) currentInfo(ctx context.Context, view *catalog.State, t *catalog.Snapshot) wire.TableInfo {
	info := InfoFor(ctx, view, t)
	info.Source = s.services.Views.SourceVersion(view, t)
	info.Unpopulated = s.services.Views.CheckPopulated(view, t) != nil
	info.Replica = catalog.IsReplica(view, t.Name)
	info.Rewrite = RewriteFor(ctx, view, t)
	return info
}

// readsCurrent reports whether a query on an additive view adds the newest commits of its source. Versions and files
// have the stored rows.
func readsCurrent(q *expr.Query) bool {
	return (q.At.Source != 0 || !q.At.IsPinned()) && q.Except == expr.At{} && q.Stored == 0 && q.Segments == nil
}

// planCurrent is scan.New for the newest version of an additive or stopped view. It pins q to a version of the view's
// source, unless it is pinned.
func (s *Planner) planCurrent(
	ctx context.Context, sess session.Session, view *catalog.State, t *catalog.Snapshot, q *expr.Query,
	opts scan.Options,
) (*scan.Plan, error) {
	if q.At.Source == 0 {
		q.At.Source = s.services.Views.SourceVersion(view, t)
	}
	if opts.Evict == nil { // the plan is not run
		return scan.New(ctx, t, q, opts)
	}
	pending, err := s.services.Views.Pending(ctx, sess, view, t, q.At.Source, opts.Evict)
	if err != nil {
		return nil, err
	}
	return scan.NewWithOverlay(ctx, t, pending, q, opts)
}

// useView replaces the plan of a query with a plan over a materialized view, if a view has its result. evict cancels
// ctx.
func (s *Planner) useView(ctx context.Context, sess session.Session, p *Prepared, evict func(error)) {
	if p.plan == nil || p.Refusal != nil || sess.Archived == wire.ArchivedSkip {
		return
	}
	state := s.engine.Catalog.ViewIn(ctx)
	plan, view := s.services.Views.Rewrite(ctx, sess, state, p.plan, evict)
	if plan == nil {
		return
	}
	name := view.Name
	if !access.Of(ctx, state, view).IsVisible() {
		name = "of another user"
		p.hidesView = true
	}
	p.plain = p.plan
	p.plan = plan
	p.sides = append(
		p.sides, fmt.Sprintf("%-10smaterialized view %s, with the newer commits of %s", "view", name, p.pinned.Table),
	)
}
