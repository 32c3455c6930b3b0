package planner

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/sql"
)

// plan plans a query. The returned query is pinned to the version that it reads. evict cancels the call if other
// queries need its memory; nil if the plan will not be run.
func (s *Planner) plan(
	ctx context.Context, sess session.Session, q *expr.Query, evict func(error),
) (*scan.Plan, *expr.Query, error) {
	if err := scan.Check(q); err != nil {
		return nil, nil, err
	}
	fixed := *q
	fixed.Now = cmp.Or(q.Now, time.Now())
	if naming.IsSystemTable(q.Table) && !auth.IsNode(ctx) {
		s.revocations.watchName(ctx, s.engine.Catalog.ViewIn(ctx), q.Table, evict)
		p, err := s.services.System.Plan(ctx, &fixed, s.ScanOptions(ctx, sess, evict))
		if err == nil && evict != nil {
			s.meters.Of(ctx).AddTable(p.Snapshot().Name)
		}
		return p, &fixed, err
	}
	view, err := s.readFor(ctx, sess, &fixed)
	if err != nil {
		return nil, nil, err
	}
	if v, ok := access.View(ctx, view, q.Table); ok && access.RunsAsOwner(ctx, view, v) {
		s.revocations.watchName(ctx, view, v.Name, evict)
		if err := CheckReplicas(ctx, view, v.Name); err != nil && evict != nil {
			return nil, nil, err
		}
		if evict != nil {
			s.meters.Of(ctx).AddTable(v.Name)
		}
		p, err := s.planBarrier(ctx, sess, view, v, &fixed, evict)
		return p, &fixed, err
	}
	isCurrent := readsCurrent(&fixed)
	if isCurrent && fixed.At == (expr.At{}) {
		switch isRetyped, err := s.retypeOutdated(ctx, sess, view, q.Table); {
		case err != nil:
			return nil, nil, err
		case isRetyped:
			return s.plan(ctx, s.withNewestState(sess), q, evict)
		}
	}
	if isCurrent {
		fixed.At.Version = 0
	}
	snap, err := access.Query(ctx, view, &fixed)
	if err == nil {
		err = s.filtered.CheckSegments(ctx, sess, view, snap, &fixed)
	}
	if err == nil && travelsToVersion(ctx, &fixed) {
		err = view.TableStore.CheckComplete(snap)
	}
	if err == nil && evict != nil && q.Stored == 0 {
		err = s.services.Views.CheckPopulated(view, snap)
	}
	if err != nil {
		return nil, nil, err
	}
	if isCurrent && evict != nil {
		if err := CheckReplicas(ctx, view, snap.Name); err != nil {
			return nil, nil, err
		}
	}
	fixed.At = expr.At{Version: int64(snap.Version), Schema: q.At.Schema}
	opts := s.ScanOptions(ctx, sess, evict)
	opts.SkipArchived = sess.Archived == wire.ArchivedSkip || evict == nil // it is not run
	opts.Content = s.services.ContentFor(ctx, view, snap)
	var p *scan.Plan
	if isCurrent && s.services.Views.NeedsPending(snap) {
		fixed.At.Source = q.At.Source
		p, err = s.planCurrent(ctx, sess, view, snap, &fixed, opts)
	} else {
		p, err = scan.New(ctx, snap, &fixed, opts)
	}
	if needed, is := errors.AsType[*scan.ArchivedError](err); is {
		p, err = s.restored(ctx, sess, &fixed, opts, needed)
	}
	if err == nil && evict != nil {
		opts.Meter.AddTable(snap.Name)
		s.recordScan(ctx, view, snap, &fixed, p)
		s.engine.Places.Reads.Count(snap, p.Opened)
		s.revocations.watchScan(ctx, view, snap, evict)
		err = s.services.Auditor.RecordQuery(ctx, view, snap, q, p)
	}
	return p, &fixed, err
}

// readFor returns the catalog state for a query, and adjusts the query's times to it; see replica.Catalog.ReadAt.
func (s *Planner) readFor(ctx context.Context, sess session.Session, q *expr.Query) (view *catalog.State, err error) {
	if q.At.Time.IsZero() && q.Except.Time.IsZero() {
		return sess.State(ctx, s.engine.Catalog)
	}
	if !q.Except.Time.IsZero() {
		_, q.Except, err = s.engine.Catalog.ReadAt(ctx, q.Table, q.Except)
	}
	if err == nil {
		view, q.At, err = s.engine.Catalog.ReadAt(ctx, q.Table, q.At)
	}
	return view, err
}

// restored replans a query that needs archived rows, after restoring the rows if the client has requested that.
func (s *Planner) restored(
	ctx context.Context, sess session.Session, q *expr.Query, opts scan.Options, needed *scan.ArchivedError,
) (*scan.Plan, error) {
	if sess.Archived == wire.ArchivedRestore {
		if err := auth.CheckRole(ctx, auth.Writer, "restoring archived rows"); err != nil {
			return nil, err
		}
		if err := s.RestoreArchived(ctx, needed); err != nil {
			return nil, err
		}
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	snap, err := access.Query(ctx, view, q)
	if err != nil {
		return nil, err
	}
	p, err := scan.New(ctx, view.TableStore.WithRestored(snap), q, opts)
	if needed, is := errors.AsType[*scan.ArchivedError](err); is {
		if q.Restriction != nil { // the details name partitions and count rows
			return nil, fault.Errorf(fault.Archived, "the query may need archived rows of table %q", snap.Name).
				WithHint("the owner can run: tarn tier restore %s", fault.ShellWord(snap.Name))
		}
		return nil, cmp.Or[error](
			s.services.Auditor.RecordPartitions(ctx, view, snap),
			s.services.ExplainArchived(view, snap, needed),
		)
	}
	return p, err
}

// ScanOptions returns a query's memory limits. It may use all query memory until other queries need some; then evict
// cancels it (see quota.Config). A retried call that may have crashed a node gets a small separate pool.
func (s *Planner) ScanOptions(ctx context.Context, sess session.Session, evict func(error)) scan.Options {
	opts := scan.Options{
		MemoryBytes: s.scanMemory.Limit(),
		Pool:        s.scanMemory,
		User:        cmp.Or(sess.QuotaUser, session.User(ctx)),
		Evict:       evict,
		Meter:       s.meters.Of(ctx),
	}
	opts.RoleMemory = s.limitsOf(ctx).Memory
	if sess.IsSuspect {
		opts.Pool = s.scanMemory.Suspects()
		opts.MemoryBytes = opts.Pool.Limit()
	}
	return opts
}

// shortRequest is the size in bytes up to which a query is planned at once, bypassing the limit on concurrent planning.
const shortRequest = 4 << 10

// awaitPlanning limits how many long requests are planned concurrently, because hundreds would starve all other work.
// Call done when the query is planned.
func (s *Planner) awaitPlanning(ctx context.Context, size int) (done func(), err error) {
	if size <= shortRequest {
		return func() {}, nil
	}
	turn, err := s.planning.Wait(ctx, share.CallerOf(ctx).User, 1)
	if err != nil {
		return nil, err
	}
	return turn.Close, nil
}

// Prepared is a parsed statement, with its plan if the node's engine runs it. Otherwise Change, result, files or
// Refusal is set.
type Prepared struct {
	*sql.Statement
	plan   *scan.Plan
	result arrow.RecordBatch // of Show, or of a UNION ALL
	plain  *scan.Plan        // the plan that useView has replaced; nil: none
	files  *FileScan         // instead of plan, for a query of a URL
	evict  func(error)       // cancels the scan of files
	pinned *expr.Query       // Query at the version that plan reads

	isGenerated bool       // its rows go to a write, not to the client
	isJoined    bool       // see planJoins
	hidesView   bool       // the caller must not see the name of the view in plan
	sides       []string   // for EXPLAIN
	branches    []Prepared // for the EXPLAIN of a UNION ALL

	WatchResult func() error // authorizes the RETURNING rows of a write, until they are sent; nil: not needed
}

// prepare parses and plans a request. size is its length in bytes.
func (s *Planner) prepare(
	ctx context.Context, sess session.Session, size int, parse func() (*sql.Statement, error), evict func(error),
) (p Prepared, err error) {
	done, err := s.awaitPlanning(ctx, size)
	if err != nil {
		return p, err
	}
	defer done()
	meter := s.meters.Of(ctx)
	meter.Busy()
	defer meter.Idle()

	p.Statement, err = parse()
	if err != nil {
		return p, err
	}
	resolved, err := s.ResolveNames(ctx, sess, p.Statement)
	if err != nil {
		return p, err
	}
	p.Statement = resolved
	if p.Show != nil {
		p.result, err = s.show(ctx, p.Show)
		if err != nil && p.Show.Kind == sql.ShowColumns { // perhaps a view or a system table
			p.Refusal = err
			return p, nil
		}
	}
	if err != nil || p.Query == nil {
		return p, err
	}
	if !p.Query.SQL && naming.IsURL(p.Query.Table) {
		p.evict = evict
		p.files, err = s.services.PlanFiles(ctx, sess, p.Query)
		return p, err
	}
	// A trusted query stays in the engine, because tarn-sqld would read with the caller's rights.
	if p.Source.NoPushdown && !access.IsTrusted(ctx) {
		p.Refusal = sql.Lacks("a query without pushdown")
		return p, nil
	}
	if p.Explain != nil && !p.Explain.Analyze {
		evict = nil
	}
	p.plan, p.pinned, p.Refusal = s.plan(ctx, sess, p.Query, evict)
	return p, nil
}

// travelsToVersion reports whether a query reads all rows of a committed version that it names. Differences and single
// segments may come from any version.
func travelsToVersion(ctx context.Context, q *expr.Query) bool {
	return q.At.Version != 0 && q.Except == (expr.At{}) && q.Segments == nil && replica.TransactionOf(ctx) == nil
}

// RestoreArchived restores the rows that a scan needs, and waits for them. The caller checks the right to do so.
func (s *Planner) RestoreArchived(ctx context.Context, needed *scan.ArchivedError) error {
	meter := s.meters.Of(ctx)
	meter.Idle() // a restore may take hours
	defer meter.Busy()
	return s.services.RestoreArchived(ctx, needed.Segments, meter)
}
