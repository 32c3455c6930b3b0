package exec

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// DeleteUnheld deletes the rows of a table that match a condition, except archived rows and rows under a legal hold.
func (s *Executor) DeleteUnheld(ctx context.Context, table string, where *expr.Expr) error {
	ctx = auth.AsNode(ctx)
	sess := session.Default(ctx).WithArchived(wire.ArchivedSkip)
	run := s.NewStatement(sess)
	run.Queries = unheldQueries{s.Planner}
	m, err := sql.DeleteWhere(table, where.String())
	if err != nil {
		return err
	}
	_, err = run.Run(ctx, sess, &sql.Change{Modify: m}, wire.Sent{})
	return err
}

// unheldQueries makes a statement's query skip the segments under a legal hold.
type unheldQueries struct{ *planner.Planner }

// Query implements statement.Queries.
func (q unheldQueries) Query(
	ctx context.Context, sess session.Session, request transport.Forwarded, out resultset.Sink,
) error {
	return q.QueryUnheld(ctx, sess, request, out)
}
