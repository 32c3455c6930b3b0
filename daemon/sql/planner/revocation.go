package planner

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// revocations cancels running scans and queries whose caller's access has changed. They share one timer, because most
// end before their first check. It is safe for concurrent use.
type revocations struct {
	catalog *replica.Catalog

	mu      sync.Mutex
	running []authorized // not empty exactly while the timer runs
}

// authorized is a scan or query that ends with ctx.
type authorized struct {
	ctx    context.Context
	reads  func() []wire.Read
	cancel func(error)
}

// baselineOf returns the baseline of a query that reads a catalog state. newest is the newest committed state at its
// start.
func baselineOf(ctx context.Context, view, newest *catalog.State) access.Baseline {
	if replica.TransactionOf(ctx) != nil {
		return access.Baseline{Names: view, Rules: newest}
	}
	return access.Baseline{Names: view, Rules: view}
}

// watchScan watches the scan of a table that was authorized in a catalog state.
func (r *revocations) watchScan(ctx context.Context, view *catalog.State, t *catalog.Snapshot, cancel func(error)) {
	if session.IsRevocable(ctx) {
		start := baselineOf(ctx, view, r.catalog.View())
		r.watch(authorized{ctx, func() []wire.Read { return start.TableReads(ctx, t) }, cancel})
	}
}

// watchName watches the read of a view or system table, which is materialized during planning. cancel is nil if the
// plan is not run.
func (r *revocations) watchName(ctx context.Context, view *catalog.State, name string, cancel func(error)) {
	if cancel != nil && session.IsRevocable(ctx) {
		start := baselineOf(ctx, view, r.catalog.View())
		r.watch(authorized{ctx, func() []wire.Read { return start.Reads(ctx, []string{name}) }, cancel})
	}
}

// WatchStatement watches a client's query, whose result may outlast its scans, and reports what it reads. For a
// write it only sets p.WatchResult, because a commit must not be canceled. newest is the newest committed state before
// planning.
func (s *Planner) WatchStatement(
	ctx context.Context, sess session.Session, p *Prepared, c CacheLookup, newest *catalog.State, cancel func(error),
	report func(reads func() []wire.Read) error,
) (err error) {
	if !session.IsRevocable(ctx) || auth.IsDelegated(ctx) {
		return nil
	}
	names := sourceNames(*p, c)
	if len(names) == 0 {
		return nil
	}
	view := s.engine.Catalog.ViewIn(ctx)
	if slices.ContainsFunc(names, needsQuorum) {
		view, err = sess.State(ctx, s.engine.Catalog)
	}
	if err != nil {
		return err
	}

	start := baselineOf(ctx, view, newest)
	reads := func() []wire.Read { return start.Reads(ctx, names) }
	if p.Change == nil {
		s.revocations.watch(authorized{ctx, reads, cancel})
	} else {
		p.WatchResult = func() error {
			s.revocations.watch(authorized{ctx, reads, cancel})
			return access.CheckReads(ctx, s.engine.Catalog.View(), reads())
		}
	}
	return report(reads)
}

// sourceNames returns the names of the tables and views whose rows a statement may return.
func sourceNames(p Prepared, c CacheLookup) (names []string) {
	switch {
	case c.query != nil:
		return c.query.Inputs
	case p.Query != nil && p.Refusal == nil:
		return []string{p.Query.Table}
	case p.Refusal != nil || (p.Change != nil && p.Change.Returning != nil):
		tree := p.Tree
		if tree == nil {
			tree = syntax.First(p.Source.SQL).Tree()
		}
		for _, t := range syntax.Tables(tree) {
			names = append(names, cmp.Or(naming.TableOfURL(t.Name()), naming.JoinName(t.Schema(), t.Name())))
		}
	}
	return names
}

// needsQuorum is false for system.queries, pg_stat_activity and the like, which help to diagnose a cluster without a
// quorum.
func needsQuorum(name string) bool {
	return !naming.IsSystemTable(name) && !strings.HasPrefix(name, "pg_")
}

// IsDiagnostic reports whether a statement reads only sources that need no quorum. Access to an audit log can be
// revoked, so it needs one.
func IsDiagnostic(p Prepared, c CacheLookup) bool {
	names := sourceNames(p, c)
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		folded := ident.Fold(name)
		return needsQuorum(name) || folded == naming.AuditTable || naming.IsRestoredAudit(folded)
	})
}

func (r *revocations) watch(a authorized) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = append(r.running, a)
	if len(r.running) == 1 {
		time.AfterFunc(wire.ReadCheckInterval, r.check)
	}
}

func (r *revocations) check() {
	r.mu.Lock()
	r.running = slices.DeleteFunc(r.running, func(a authorized) bool { return a.ctx.Err() != nil })
	running := slices.Clone(r.running)
	if len(running) > 0 {
		time.AfterFunc(wire.ReadCheckInterval, r.check)
	}
	r.mu.Unlock()

	for _, a := range running {
		check := func() error { return access.CheckReads(a.ctx, r.catalog.View(), a.reads()) }
		if err := contain.Call("a privilege check", check); err != nil {
			a.cancel(err)
		}
	}
}
