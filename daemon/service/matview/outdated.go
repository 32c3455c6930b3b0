package matview

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
)

// RetypeOutdated refreshes an additive view, and the additive views that it reads, if their queries now have other
// column types. A read calls it first, because the job may be late. It reports whether one of them has other columns in
// the newest catalog state than in read, the state of view, so that the read must start again.
//
// A transaction's snapshot cannot change, and neither can a second site. There Pending decides, as it does after a
// permanent failure.
func (s *Service) RetypeOutdated(
	ctx context.Context, sess session.Session, read *catalog.State, view *catalog.Snapshot,
) (bool, error) {
	state := s.Engine.Catalog.View()
	if replica.TransactionOf(ctx) != nil || state.Following() != nil {
		return false, nil
	}
	views := withSources(read, view)
	for _, t := range views {
		if !s.isOutdated(ctx, sess, t.ID) {
			continue
		}
		if err := s.retypeOnce(ctx, sess, t); fault.IsCode(err, fault.Unavailable) {
			return false, fault.Errorf(fault.Unavailable,
				"materialized view %q cannot be rebuilt for its new columns now: %w", view.Name, err)
		}
	}
	return slices.ContainsFunc(views, func(t *catalog.Snapshot) bool {
		now, err := s.Engine.Catalog.View().TableByID(t.ID)
		return err != nil || now.Schema.ID != t.Schema.ID
	}), nil
}

// retypeOutdatedInputs is RetypeOutdated for the inputs of a query, which then runs in a transaction. The query
// reports any error.
func (s *Service) retypeOutdatedInputs(ctx, reader context.Context, sess session.Session, query string) {
	in := newInputs(reader, s.Engine.Catalog.View())
	if in.add(query, []string{""}) == nil {
		for _, t := range in.tables {
			_, _ = s.RetypeOutdated(ctx, sess, in.catalog, t)
		}
	}
}

// isOutdated reports whether a table is a populated additive view whose query now has other column types, or
// needs another mode.
func (s *Service) isOutdated(ctx context.Context, sess session.Session, id catalog.TableID) bool {
	state := s.Engine.Catalog.View()
	view, err := state.TableByID(id)
	if err != nil || !view.Options.View.IsAdditive() {
		return false
	}
	p := progressOf(state, view)
	in, err := inputsOf(state, view)
	if err != nil || p.IsUnpopulated {
		return false
	}
	if readsView(view.Options.View) {
		return true
	}
	if len(in.tables) != 1 || in.areAsIn(p) {
		return false
	}
	ctx, evict := context.WithCancelCause(ctx)
	defer evict(nil)
	d, err := s.begin(ctx, sess, state, evict).analyze(view.Options.View, in)
	return err == nil && !sameColumns(view.Schema.Fields, d.columns.Fields)
}

// retypeOnce refreshes an outdated view. The concurrent reads of this node wait for one refresh.
func (s *Service) retypeOnce(ctx context.Context, sess session.Session, view *catalog.Snapshot) error {
	entry, _ := s.retyping.LoadOrStore(view.ID, make(chan struct{}, 1))
	slot := entry.(chan struct{})
	select {
	case slot <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() {
		s.retyping.CompareAndDelete(view.ID, slot)
		<-slot
	}()
	if !s.isOutdated(ctx, sess, view.ID) {
		return nil
	}
	// RetypeOutdated has tried the sources. Trying those that failed again would double the work at each layer.
	return s.refreshLikeJob(ctx, view, refresh{keepsInputs: true})
}

// checkTypes rejects the read of an outdated view.
func (d *definition) checkTypes(view *catalog.Snapshot) error {
	if sameColumns(view.Schema.Fields, d.columns.Fields) {
		return nil
	}
	return fault.Errorf(fault.VersionNotFound,
		"materialized view %q must be rebuilt, because a column of its source has another type", view.Name).
		WithHint("run REFRESH MATERIALIZED VIEW %s, or start the transaction again", naming.SQLName(view.Name))
}
