package exec

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

func (s *Executor) asOwnerOf(ctx context.Context, t *tasks.Task) context.Context {
	name, role := rights.OwnerOf(t.Rules())
	return s.Planner.AsJob(ctx, "task", name, role)
}

// ExecuteTask runs a task's statement like a client's, so it is in system.queries and the query log, and can be killed.
func (s *Executor) ExecuteTask(ctx context.Context, t *tasks.Task, sent wire.Sent) (rows int64, err error) {
	parsed, err := sql.ParseStatement(wire.Statement{
		SQL:           t.Statement,
		TimeZone:      t.TimeZone,
		ExactDecimals: t.ExactDecimals,
		ID:            sent.Producer,
	})
	owner, role := rights.OwnerOf(t.Rules())
	if err := cmp.Or(err, s.engine.Catalog.View().Trust().CheckOwner(s.engine.Catalog.Now(), owner, role)); err != nil {
		return 0, err
	}
	sess := session.Session{Caller: auth.ActorOf(s.asOwnerOf(ctx, t)), Waited: sent.Waited}
	ctx, sess = sess.Bind(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, end, err := s.Planner.Track(ctx, cancel)
	defer func() {
		err = end(err)
		s.services.RecordRefusal(ctx, err)
	}()
	if err != nil {
		return 0, err
	}

	planner.NoteText(ctx, transport.Descriptor{Statement: parsed.Source})
	parsed, err = s.Planner.ResolveNames(ctx, sess, parsed)
	if err != nil {
		return 0, err
	}
	run := func(ctx context.Context, sess session.Session, _ transport.Forwarded, out resultset.Sink) error {
		return s.change(ctx, sess, parsed, nil, out)
	}
	_, err = resultset.Collect(ctx, sess, run, transport.Forwarded{}, func(count arrow.RecordBatch) error {
		for _, n := range count.Column(0).(*array.Int64).Int64Values() {
			rows += n
		}
		return nil
	})
	return rows, err
}

// FenceTask reports that a run of a task was committed, or fences it.
func (s *Executor) FenceTask(ctx context.Context, t *tasks.Task, sent wire.Sent) (wire.Outcome, error) {
	return s.resolveWrite(s.asOwnerOf(ctx, t), sent)
}
