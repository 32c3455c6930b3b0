package matview

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// Refresh brings a view's stored rows up to date, in one commit. The caller must be allowed to alter the view. Its
// query runs as its owner.
func (s *Service) Refresh(ctx context.Context, sess session.Session, name string) error {
	return s.refresh(refresh{outer: ctx, outerSession: sess, atomically: s.Transaction, isRequested: true}, name)
}

func (s *Service) refresh(r refresh, name string) error {
	if err := s.CheckSpace(); err != nil {
		return err
	}
	view, err := access.Resolve(r.outer, s.Engine.Catalog.View(), name, expr.At{}, access.Alter)
	if err == nil && view.Options.View != nil && !r.keepsInputs {
		s.retypeOutdatedInputs(r.outer, ownerOf(view), r.outerSession, statementOf(view.Options.View).SQL)
	}
	isRetyped, err := s.refreshOnce(r, name)
	if err != nil && r.outer.Err() == nil && errors.Is(err, errIncremental) {
		r.isComplete = true
		isRetyped, err = s.refreshOnce(r, name)
	}
	if err == nil && isRetyped {
		s.fillState(r.outer, name)
	}
	return err
}

// StorePending refreshes an additive view after the additive views that it reads, so that a clone has the rows that a
// read returns.
func (s *Service) StorePending(ctx context.Context, view *catalog.Snapshot) (err error) {
	state := s.Engine.Catalog.View()
	for _, t := range withSources(state, view) {
		if !t.Options.View.IsAdditive() {
			continue
		}
		err = cmp.Or(err, CheckPopulated(state, t))
		if err == nil {
			err = s.refreshLikeJob(ctx, t, refresh{})
		}
		if err != nil { // each view may have another owner
			err = readError(ctx, state, t, err)
		}
	}
	return err
}

// fillState computes the state of a new or retyped view, which exists only after the view's commit.
func (s *Service) fillState(ctx context.Context, name string) {
	view, err := s.Engine.Catalog.ViewIn(ctx).Table(name)
	if err == nil && view.Options.View.IsAdditive() && view.Options.View.State != nil {
		// otherwise it was dropped or replaced concurrently
		s.refreshAfterCommit(ctx, view.ID)
	}
}

// refreshAfterCommit refreshes a populated view when the transaction of ctx has committed, or at once without a
// transaction. The statement can then no longer fail, so an error is recorded as for an automatic refresh, which also
// tries again.
func (s *Service) refreshAfterCommit(ctx context.Context, id catalog.TableID) {
	if tx := replica.TransactionOf(ctx); tx != nil {
		tx.AfterCommit(func(ctx context.Context) { s.refreshAfterCommit(ctx, id) })
		return
	}
	view, err := s.Engine.Catalog.View().TableByID(id)
	if err != nil || !IsPopulated(s.Engine.Catalog.View(), view) {
		return
	}
	_ = s.refreshLikeJob(ctx, view, refresh{}) // it records the error
}

// refreshLikeJob refreshes a view, and records and returns the error. Of ctx it uses only the cancellation.
func (s *Service) refreshLikeJob(ctx context.Context, view *catalog.Snapshot, r refresh) error {
	job, cancel := context.WithCancel(auth.AsNode(context.Background()))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	failure := s.refreshAsOwner(job, view, r)
	if _, err := s.recordFailure(job, view, failure); err != nil {
		s.Logger.Warn("cannot record the failure of a refresh", "view", view.Name, "failure", failure, "error", err)
	}
	return failure
}

func (s *Service) refreshAsOwner(ctx context.Context, view *catalog.Snapshot, r refresh) error {
	name, role := rights.OwnerOf(view.Rules)
	r.outer = s.AsJob(ctx, viaRefresh, name, role)
	r.outerSession = session.Default(r.outer)
	r.atomically = s.Transaction
	return s.refresh(r, view.Name)
}

// Rebuild replaces all rows of a populated view and of its state, even if its sources seem unchanged. It runs as the
// view's owner.
func (s *Service) Rebuild(ctx context.Context, view *catalog.Snapshot) error {
	if !IsPopulated(s.Engine.Catalog.View(), view) {
		return nil
	}
	return s.refreshAsOwner(ctx, view, refresh{isComplete: true, isForced: true})
}

// errIncremental marks the error of an incremental refresh. A deleted row may have caused it, so a full refresh
// follows.
var errIncremental = errors.New("incremental refresh")

// refresh is one attempt to refresh a view, within a transaction.
type refresh struct {
	outer        context.Context // of the statement
	outerSession session.Session
	atomically   transactor
	isRequested  bool // by a statement
	isScheduled  bool // by the job; another refresh may have run since it became due
	isComplete   bool // it must not use the changed rows
	keepsInputs  bool // outdated views among the inputs are not retyped first
	isForced     bool // it must not be skipped

	// workTime, if not nil, marks the job's refresh, whose commit may wait for another commit. It receives the duration
	// without that commit.
	workTime *time.Duration

	*work
	view      *catalog.Snapshot
	isRetyped bool
}

func (s *Service) refreshOnce(request refresh, name string) (isRetyped bool, _ error) {
	attempt := func(ctx context.Context, sess session.Session) error {
		ctx, evict := context.WithCancelCause(ctx)
		defer evict(nil)
		if request.workTime != nil {
			replica.TransactionOf(ctx).MayWait = true
			began := time.Now()
			defer func() { *request.workTime += time.Since(began) }()
		}
		r := request
		r.work = s.begin(ctx, sess, s.Engine.Catalog.ViewIn(ctx), evict)
		var err error
		r.view, err = access.Resolve(ctx, r.catalog, name, expr.At{}, access.Alter)
		if err == nil && r.view.Options.View == nil {
			err = tablekind.NotMaterializedError(name)
		}
		if err == nil && !(r.isScheduled && s.isWithinInterval(r.view.Options.View, progressOf(r.catalog, r.view))) {
			err = r.run()
		}
		isRetyped = r.isRetyped
		return err
	}
	err := request.atomically(request.outer, request.outerSession, attempt)
	return isRetyped, err
}

func (r *refresh) run() error {
	v := r.view.Options.View
	in, err := inputsOf(r.catalog, r.view)
	if err != nil {
		return err
	}
	if !r.isForced { // a purge must not wait for a replica
		replicas := syncstate.NewReads(r.catalog, access.Caller(in.reader, r.catalog))
		if err := replicas.Check(syncstate.CurrentSources(v.Sources)...); err != nil {
			return err
		}
	}
	p := progressOf(r.catalog, r.view)
	switch {
	case replica.TransactionOf(r.outer) != nil:
		return r.runInTransaction(in, p)
	case v.Mode == wire.ByGroup && r.isRequested && in.lagsBehind(endOfTime):
		return r.runQuery()
	case in.areAsIn(p) && !p.lacksState(v) && !r.isForced:
		return r.skip(in, p)
	case v.Mode == wire.Full || (p.IsAhead && in.lagsBehind(p.Time)): // stored rows would be older than the view
		return r.runQuery()
	}

	d, err := r.analyzeAndAudit(v, in)
	switch {
	case isNotIncremental(err) && v.Mode == wire.ByGroup && !v.Incremental: // a view that it reads has changed
		return r.runQuery()
	case err != nil:
		return r.runUnmaintainable(err)
	case !d.fits(r.view):
		return r.retypeFor(d)
	case r.isComplete:
		return r.runComplete(d)
	}

	incremental, changes, err := r.changesSince(d, p)
	if err != nil || !incremental.canApply(r.view, changes) {
		return r.runComplete(d)
	}
	if err := r.applyDelta(incremental, changes); fault.IsCode(err, fault.Conflict) {
		return err
	} else if err != nil {
		return errors.Join(errIncremental, err)
	}
	next := in.progress(incremental.source.Snapshot, r.Engine.Catalog.Now())
	next.Recomputed = p.Recomputed
	return r.record(r.view, next)
}

// runComplete computes all rows of a view, in the node's engine if that can join the present rows.
func (r *refresh) runComplete(d *definition) error {
	d, err := r.withAllSides(d)
	if isNotIncremental(err) || (err == nil && !d.fitsState(r.view)) {
		return r.runQuery()
	}
	if err != nil {
		return err
	}
	if err := r.rebuild(d); err != nil {
		return err
	}
	return r.record(r.view, d.inputs.progress(d.source.Snapshot, r.Engine.Catalog.Now()))
}

// runUnmaintainable handles an error of analyze. If a view has taken the place of an additive view's table, the mode
// becomes wire.ByGroup. Unlike wire.Full, that is still refreshed after each change, and can become additive again.
func (r *refresh) runUnmaintainable(cause error) error {
	if !isNotIncremental(cause) || !canChangeMode(r.view.Options.View) {
		return explainStop(r.view, cause)
	}
	return r.retypeByQuery(&definition{mode: wire.ByGroup, reason: "its table was replaced by a view"})
}

// canChangeMode reports whether runUnmaintainable keeps a view running.
func canChangeMode(v *wire.Materialized) bool { return !v.Incremental && readsView(v) }

// readsView reports whether a source is an ordinary view. No additive view is created with such a source.
func readsView(v *wire.Materialized) bool {
	return slices.ContainsFunc(v.Sources, func(s wire.ViewSource) bool { return s.View != "" })
}

// explainStop completes an error of analyze.
func explainStop(view *catalog.Snapshot, err error) error {
	if reason, isFull := errors.AsType[notIncremental](err); isFull {
		stopped := fault.Errorf(fault.InvalidArgument,
			"materialized view %q is stopped: it can no longer be maintained incrementally, because %s",
			view.Name, reason).
			WithHint("restore its source, or run CREATE OR REPLACE MATERIALIZED VIEW")
		return fault.Storable(stopped)
	}
	return err
}

// runInTransaction is run in a client's transaction, whose snapshot the automatic refresh may have overtaken. A read of
// an additive view does not depend on its stored rows, so these are updated after the commit. Other views are
// overwritten, which supersedes concurrent refreshes.
func (r *refresh) runInTransaction(in *inputs, p progress) error {
	v := r.view.Options.View
	r.supersedes = true
	if !v.IsAdditive() {
		if in.areAsIn(p) && !in.lagsBehind(endOfTime) {
			return nil
		}
		return r.runQuery()
	}

	d, err := r.analyzeAndAudit(v, in)
	switch {
	case err != nil:
		return r.runUnmaintainable(err)
	case !d.fits(r.view):
		return r.retypeFor(d)
	}
	r.refreshAfterCommit(r.outer, r.view.ID)
	if p.IsUnpopulated {
		return r.runQuery()
	}
	return r.checkQuery(d, p)
}

// checkQuery returns the error with which the refresh of an additive view would fail. It stores no rows.
func (r *refresh) checkQuery(d *definition, p progress) error {
	if d.inputs.areAsIn(p) {
		return nil
	}
	if changes, err := r.deltaSince(d, p, d.source.Snapshot); err == nil {
		rows, _, err := r.additive(d, r.view, changes, d.source)
		if err == nil && (rows.added == nil || firstError(rows.added) == nil) {
			return nil
		}
	}
	return firstError(r.scan(d.source, d.query, d.columns))
}

func firstError(rows batches) error {
	for _, err := range rows {
		if err != nil {
			return err
		}
	}
	return nil
}

// skip records a refresh without changes, which clears an old error and releases the source's versions before its last
// merges.
func (r *refresh) skip(in *inputs, p progress) error {
	source := in.table(p.Source)
	hasFailed := r.catalog.TableStore.Position(r.view.ID, failurePosition).Value != ""
	if !hasFailed && (source == nil || source.Version == p.Version) {
		return nil
	}
	if p.IsAhead {
		return r.record(r.view, p)
	}
	next := in.progress(source, r.Engine.Catalog.Now())
	next.Recomputed = p.Recomputed
	return r.record(r.view, next)
}

// hasUncommitted reports whether the transaction of ctx has changed an input. The versions of the input may then differ
// after the commit.
func hasUncommitted(ctx context.Context, in *inputs) bool {
	tx := replica.TransactionOf(ctx)
	return tx != nil && slices.ContainsFunc(in.tables, func(t *catalog.Snapshot) bool {
		before, err := tx.Base().TableByID(t.ID)
		return err != nil || before.Version != t.Version
	})
}

func (r *refresh) applyDelta(d *definition, changes delta) (err error) {
	var rows, state change
	if d.plan.IsGrouped() && d.state == nil {
		rows, err = r.byGroup(d, r.view, changes)
	} else {
		rows, state, err = r.additive(d, r.view, changes, d.source)
	}
	if err == nil && state.added != nil {
		err = r.write(r.view.Name+naming.StateSuffix, state, false)
	}
	if err != nil {
		return err
	}
	return r.write(r.view.Name, rows, false)
}

// rebuild computes a view from all rows of its source.
func (r *refresh) rebuild(d *definition) error {
	if d.state == nil {
		return r.write(r.view.Name, change{added: r.scan(d.source, d.query, r.view.Schema)}, true)
	}
	name := r.view.Name + naming.StateSuffix
	err := r.write(name, change{added: r.scan(d.source, d.state.query(d.query.Where), d.state.columns)}, true)
	if err != nil {
		return err
	}
	t, err := r.Engine.Catalog.ViewIn(r.ctx).Table(name)
	if err != nil {
		return err
	}
	return r.write(
		r.view.Name, change{added: r.scan(relation{Snapshot: t}, newRollup(d, d.plan).query(d.query), r.view.Schema)},
		true,
	)
}

// write changes a table. With overwrite, the added rows replace all rows.
func (w *work) write(table string, c change, overwrite bool) error {
	load, _, err := w.Engine.Ingester().NewStatement(access.Trusted(w.ctx), table, wire.Sent{}, access.Write)
	if err != nil {
		return err
	}
	if overwrite {
		load.Overwrite(false)
	}
	return w.commit(load, c)
}

func (w *work) commit(load *ingest.Load, c change) error {
	defer load.Abort()
	load.MarkUpdate()
	err := load.Delete(c.deleted)
	if c.added != nil && err == nil {
		err = w.writeRows(load, c.added)
	}
	if err != nil {
		return err
	}
	_, err = load.Commit()
	return err
}

func (w *work) writeRows(load *ingest.Load, rows batches) error {
	columns := load.Table().Schema.Arrow()
	for batch, err := range rows {
		if err == nil {
			err = load.Write(w.ctx, array.NewRecordBatch(columns, batch.Columns(), batch.NumRows()), 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// record moves the positions of a view and of its source. The move of the view's position rejects a concurrent refresh.
func (w *work) record(view *catalog.Snapshot, p progress) error {
	if w.supersedes { // a concurrent refresh may release the source's version
		p.Source = 0
		p.Version = 0
	}
	if p.Recomputed.IsZero() && !p.IsUnpopulated {
		p.Recomputed = p.Time
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	tables := &w.Engine.Catalog.ViewIn(w.ctx).TableStore
	moves := []catalog.MovePosition{{
		Table:      view.ID,
		Name:       progressPosition,
		From:       tables.Position(view.ID, progressPosition).Value,
		To:         string(text),
		Supersedes: w.supersedes,
	}}
	if failure := tables.Position(view.ID, failurePosition); failure.Value != "" {
		moves = append(moves, catalog.MovePosition{
			Table:      view.ID,
			Name:       failurePosition,
			From:       failure.Value,
			Supersedes: w.supersedes,
		})
	}
	if p.Source == 0 {
		return w.Move(w.ctx, moves...)
	}

	reader := catalog.MovePosition{
		Table:  p.Source,
		Name:   fmt.Sprint(readerPrefix, view.ID),
		To:     fmt.Sprint(p.Version),
		Retain: p.Version,
	}
	old := tables.Position(p.Source, reader.Name)
	if old.Value == "" { // WITH NO DATA and transactions create views without this position
		if err := w.checkViewCount(view.Name, p.Source); err != nil {
			return err
		}
	}
	if old.Lost { // it cannot move
		moves = append(moves, catalog.MovePosition{Table: p.Source, Name: reader.Name, From: old.Value})
	} else {
		reader.From = old.Value
	}
	return w.Move(w.ctx, append(moves, reader)...)
}

// definitionIn returns the view's definition in the state that its query reads, where a source may have a newer name.
func (r *refresh) definitionIn(state *catalog.State) (*wire.Materialized, error) {
	view, err := state.TableByID(r.view.ID)
	if err != nil {
		return nil, fault.Errorf(fault.Conflict, "materialized view %q was dropped or replaced concurrently",
			r.view.Name)
	}
	return view.Options.View, nil
}

// runQuery replaces a view's rows with the result of its query, which may run in tarn-sqld.
func (r *refresh) runQuery() error {
	v := r.view.Options.View
	return r.withResult(r.AsOwner(r.outer, r.view.Rules), r.outerSession, r.view.Name, r.definitionIn,
		func(columns *schema.Schema, rows batches, p progress) error {
			if !sameColumns(columns.Fields, r.view.Schema.Fields) {
				return r.retype(v, columns, rows, p)
			}
			if err := r.write(r.view.Name, change{added: rows}, true); err != nil {
				return err
			}
			return r.record(r.view, p)
		})
}
