package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/daemon/service/task"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// viewQueries has a query for each mode, over the table that keeps all its versions.
var viewQueries = map[string]string{
	"sums":     "SELECT producer, day, count(*), avg(n) FROM plain GROUP BY 1, 2",
	"extremes": "SELECT producer, max(seq) FROM plain GROUP BY 1",
	"firsts":   "SELECT producer, seq FROM plain WHERE n = 0",
	"batches":  "SELECT producer, count(DISTINCT seq) FROM plain GROUP BY 1",
	"newest":   "SELECT seq FROM plain ORDER BY seq DESC LIMIT 2",
}

const rewritten = "SELECT day, avg(n) FROM plain GROUP BY 1"

func scanOptions(context.Context, session.Session, func(error)) scan.Options {
	return scan.Options{Pool: scan.NewPool(1<<40, 1), MemoryBytes: 1 << 30}
}

func (l *process) inTransaction(ctx context.Context, run func(context.Context) error) error {
	return l.transactions.Run(ctx, "", run)
}

func (l *process) atomically(ctx context.Context, _ session.Session, run session.Func) error {
	return l.inTransaction(ctx, func(ctx context.Context) error { return run(ctx, session.Default(ctx)) })
}

func (l *process) views() *matview.Service {
	return &matview.Service{
		Lake:         l.lake(),
		Logger:       slog.New(slog.DiscardHandler),
		Limits:       scanOptions,
		Query:        l.sendRows,
		InSnapshot:   l.atomically,
		Transaction:  l.atomically,
		CheckCreate:  func(context.Context, wire.CreateTable) error { return nil },
		CheckReplace: func(context.Context, session.Session, wire.CreateTable) error { return nil },
		AsOwner:      func(ctx context.Context, _ *wire.Rules) context.Context { return ctx },
		RecordRead: func(context.Context, *catalog.State, *catalog.Snapshot, *expr.Query, *scan.Plan) error {
			return nil
		},
		AsJob: func(ctx context.Context, _, _ string, _ auth.Role) context.Context { return ctx },
	}
}

func (l *process) planSQL(ctx context.Context, state *catalog.State, text string, o scan.Overlay) (*scan.Plan, error) {
	parsed, err := sql.ParseStatement(wire.Statement{SQL: text})
	if err != nil {
		return nil, err
	}
	t, err := state.Queried(parsed.Query.Table, parsed.Query)
	if err != nil {
		return nil, err
	}
	return scan.NewWithOverlay(ctx, t, o, parsed.Query, scanOptions(ctx, session.Default(ctx), nil))
}

func (l *process) sendRows(
	ctx context.Context, _ session.Session, query transport.Forwarded, out resultset.Sink,
) error {
	p, err := l.planSQL(ctx, l.catalog().ViewIn(ctx), query.SQL, scan.Overlay{})
	if err != nil {
		return err
	}
	if err := out.Begin(ctx, int64(p.Version().Version), p.Schema()); err != nil {
		return err
	}
	for batch, err := range p.Run(ctx, l.eng.Load().Readers) {
		if err == nil {
			err = out.Write(scan.Part{Batch: batch})
		}
		if err != nil {
			return err
		}
	}
	return out.End()
}

// viewWork creates, refreshes and reads materialized views on any node. A step may fail, but no answer may be wrong
// (I35).
func (w *work) viewWork(rng *rand.Rand) {
	names := slices.Sorted(maps.Keys(viewQueries))
	for ; !w.ended(); pause(rng, 3*time.Second) {
		name := names[(int(w.c.seed)+rng.IntN(2))%len(names)]
		refreshes := rng.IntN(2) == 0
		w.until(rng, func(ctx context.Context, l *process) error {
			state, err := l.catalog().Read(ctx)
			switch {
			case err != nil:
			case !state.Namespace.IsTaken(name):
				_, err = l.views().Create(
					ctx,
					session.Default(ctx),
					wire.CreateTable{
						Name:    name,
						Options: wire.TableOptions{View: &wire.Materialized{Query: viewQueries[name]}},
					},
					false,
				)
			case refreshes:
				err = l.views().Refresh(ctx, session.Default(ctx), name)
			default:
				err = w.auditView(ctx, l, state, name)
			}
			if err != nil {
				w.c.check.note("view steps that failed")
			}
			return nil
		})
	}
}

func (w *work) auditView(ctx context.Context, l *process, state *catalog.State, name string) error {
	view, err := state.Table(name)
	if err != nil {
		return err
	}
	plan := func(text string, o scan.Overlay) (p *scan.Plan) {
		if err == nil {
			p, err = l.planSQL(ctx, state, text, o)
		}
		return p
	}
	compare := func(what string, got, want *scan.Plan) {
		if err == nil {
			err = w.compareRows(ctx, l, fmt.Sprintf("view %s, %s", name, what), got, want)
		}
	}

	infos := matview.List(ctx, state, time.Now())
	info := infos[slices.IndexFunc(infos, func(v wire.MaterializedViewInfo) bool { return v.Name == name })]
	if info.Sources == "" {
		w.c.check.fail("I35", "view %s exists without the versions of its sources", name)
		return nil
	}
	then := strings.Replace(viewQueries[name], "plain", strings.Replace(info.Sources, "@", " AS OF VERSION ", 1), 1)
	compare("stored", plan("SELECT * FROM "+name, scan.Overlay{}), plan(then, scan.Overlay{}))
	if view.Options.View.IsAdditive() && err == nil {
		var pending scan.Overlay
		version := matview.SourceVersion(state, view)
		pending, err = l.views().Pending(ctx, session.Default(ctx), state, view, version, nil)
		compare("current", plan("SELECT * FROM "+name, pending), plan(viewQueries[name], scan.Overlay{}))
	}
	if plain := plan(rewritten, scan.Overlay{}); err == nil {
		if p, _ := l.views().Rewrite(ctx, session.Default(ctx), state, plain, nil); p != nil {
			compare("rewritten", p, plain)
		}
	}
	return err
}

func (w *work) compareRows(ctx context.Context, l *process, what string, plans ...*scan.Plan) error {
	rows := make([][]string, len(plans))
	for i, p := range plans {
		for batch, err := range p.Run(ctx, l.eng.Load().Readers) {
			if err != nil {
				return err
			}
			for row := range int(batch.NumRows()) {
				text := ""
				for _, column := range batch.Columns() {
					text += column.ValueStr(row) + " "
				}
				rows[i] = append(rows[i], text)
			}
		}
		slices.Sort(rows[i])
	}
	if !slices.Equal(rows[0], rows[1]) {
		w.c.check.fail("I35", "%s: %q; its query has %q", what, rows[0], rows[1])
	}
	w.c.check.note("views compared")
	return nil
}

func batchOfRun(number int64) batchID { return batchID{tables[0], fmt.Sprint("run-", number), 1} }

// scheduler returns a scheduler whose tasks append the batch with the number of their run.
func (l *process) scheduler() *task.Scheduler {
	execute := func(ctx context.Context, t *tasks.Task, sent wire.Sent) (int64, error) {
		run := t.LastRun().Number
		if !t.IsRunning() { // t is the task before its run
			run++
		}
		b := batchOfRun(run)
		l.c.check.sent(b)
		_, err := l.eng.Load().Ingester().AppendRetry(ctx, b.table, b.record(), sent.BatchID, sent.Waited)
		return b.rows(), err
	}
	fence := func(ctx context.Context, _ *tasks.Task, sent wire.Sent) (wire.Outcome, error) {
		r, err := l.catalog().Change(ctx, catalog.Command{Change: &catalog.Fence{
			BatchID: sent.BatchID,
			Waited:  sent.Waited,
		}})
		return wire.Outcome{Committed: r.Duplicate}, err
	}
	now := func() (time.Time, error) { return time.Now(), nil }
	return &task.Scheduler{
		Catalog:  l.catalog(),
		Attempts: l.eng.Load().Attempts,
		Now:      now,
		Execute:  execute,
		Fence:    fence,
		Wake:     job.NewSignal(),
	}
}

// taskWork requests runs of a task, and tells the model the outcome of each. So each successful run has its rows
// exactly once, and a failed run has none (I1, I2).
func (w *work) taskWork(rng *rand.Rand) {
	change := func(c catalog.Change) bool {
		return w.until(rng, func(ctx context.Context, l *process) error {
			return l.must(ctx, catalog.Command{Change: c})
		})
	}
	ok := change(&catalog.CreateTask{
		Task:        objdef.Task{Name: "tick", Statement: "append", Schedule: "0 0 29 2 *"},
		IfNotExists: true,
	})
	for known := int64(0); ok && !w.ended(); pause(rng, 6*time.Second) {
		ok = change(&catalog.AlterTask{Name: "tick", Do: objdef.ExecuteTask}) &&
			w.until(rng, func(ctx context.Context, l *process) error {
				state, err := l.catalog().Read(ctx)
				if err != nil || state.Tasks[0].IsRequested || state.Tasks[0].IsRunning() {
					return cmp.Or(err, errors.New("the run has not finished"))
				}
				for _, r := range state.Tasks[0].Runs {
					switch b := batchOfRun(r.Number); {
					case r.Number <= known:
					case r.Error == "":
						w.c.check.acked(b, 0)
						w.c.check.note("task runs")
					case !strings.Contains(r.Error, "outcome is unknown"):
						w.c.check.erasing(b)
						w.c.check.erased(b)
					}
					known = max(known, r.Number)
				}
				return nil
			})
	}
}
