package lake

import (
	"cmp"
	"context"
	"sync"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// plan connects, pushes fragments, join keys and cutoffs down to the nodes, and prepares the statement.
func (e *Engine) plan(ctx context.Context, a *Answer, s transport.Forwarded, separate, push bool) (err error) {
	a.pushes = push
	if err := e.connect(ctx, a, s, separate); err != nil {
		return err
	}

	r := a.relations
	scansTables := a.runs && len(r.tables) > 0 && a.rewrite.refusal == nil
	var preliminary duck.PlannedScans
	pushed := false
	if scansTables && push && !r.listed {
		written := a.rewrite.query()
		pushed, err = e.pushDown(ctx, a, sync.OnceValue(func() duck.PlannedScans {
			preliminary = a.conn.PlanScans(written)
			return preliminary
		}))
		if err != nil {
			return err
		}
	}

	a.tree = a.rewrite.withExplain()
	found := &analysis{}
	if scansTables && !r.isPushed() {
		found = r.analyze(a.tree)
		if !push {
			found.topNs = nil
		}
		if err := e.restrictScans(ctx, a, found, preliminary); err != nil {
			return err
		}
	}
	if a.isExplain() {
		a.plan = a.describe(found)
	}

	a.statement, err = a.conn.Prepare(syntax.Format(a.tree))
	if pushed && (err != nil || !a.keepsTypes()) {
		return errPushdown
	}
	return cmp.Or(r.missing(ctx, err, a.rewrite), a.rewrite.refusal)
}

func (a *Answer) isExplain() bool { return a.rewrite.explain != nil }

// restrictScans applies the findings of an analysis, and estimates the rows of the scans.
//
// DuckDB asks for a scan's row count before it offers the filters, so an estimate needs a preliminary plan. That of the
// statement as written will do, if it is not nil. A statement with one table is planned only once.
func (e *Engine) restrictScans(ctx context.Context, a *Answer, found *analysis, preliminary duck.PlannedScans) error {
	r := a.relations
	needsCounts := len(r.tables) > 1 || a.isExplain()
	lacksPlan := preliminary == nil && (needsCounts || len(found.topNs) > 0)
	if lacksPlan || a.isExplain() {
		preliminary = a.conn.PlanScans(a.rewrite.query())
	}
	r.notePlan(preliminary)
	if needsCounts {
		r.countRows(ctx)
	}

	runs := !a.isExplain() || a.rewrite.explain.Analyze
	for _, n := range found.topNs {
		if !runs || !n.key.table.read {
			continue
		}
		if e.cutOff(ctx, a.conn, n) != nil {
			return errPushdown
		}
		if n.key.table.cutoff == nil { // a statement wastes the probes of at most one top-N
			break
		}
	}
	if runs {
		if err := e.reduceScans(ctx, found.constraints); err != nil {
			return err
		}
	}

	if preliminary == nil { // the position of an error must refer to the unchanged text
		return nil
	}
	return e.deferLargeJoins(ctx, a, found)
}
