package matview

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// ReplaceOutdated replaces an additive view, and the additive views that it reads, if their queries now have other
// columns. A read calls it first, because the job may be late. It reports whether the view is gone from the newest
// catalog state, so that the read must start again.
//
// A transaction's snapshot cannot change, and neither can a second site. There Pending decides, as it does after a
// permanent failure.
func (s *Service) ReplaceOutdated(ctx context.Context, view *catalog.Snapshot) (bool, error) {
	state := s.Engine.Catalog.View()
	if replica.TransactionOf(ctx) != nil || state.Following() != nil {
		return false, nil
	}
	for _, t := range withSources(state, view) {
		if !s.isOutdated(ctx, t.ID) {
			continue
		}
		if err := s.replaceOnce(ctx, t); fault.IsCode(err, fault.Unavailable) {
			return false, fault.Errorf(fault.Unavailable,
				"materialized view %q cannot be rebuilt for its new columns now: %w", view.Name, err)
		}
	}
	_, err := s.Engine.Catalog.View().TableByID(view.ID)
	return err != nil, nil
}

// replaceOutdatedInputs is ReplaceOutdated for the inputs of a query, which then runs in a transaction. The query
// reports any error.
func (s *Service) replaceOutdatedInputs(ctx, reader context.Context, query string) {
	in := newInputs(reader, s.Engine.Catalog.View())
	if in.add(query, []string{""}) == nil {
		for _, t := range in.tables {
			_, _ = s.ReplaceOutdated(ctx, t)
		}
	}
}

// isOutdated reports whether a table is a populated additive view whose query now has other columns.
func (s *Service) isOutdated(ctx context.Context, id catalog.TableID) bool {
	state := s.Engine.Catalog.View()
	view, err := state.TableByID(id)
	if err != nil || !view.Options.View.IsAdditive() {
		return false
	}
	p := progressOf(state, view)
	in, err := inputsOf(state, view)
	if err != nil || p.IsUnpopulated || len(in.tables) != 1 || in.areAsIn(p) {
		return false
	}
	ctx, evict := context.WithCancelCause(ctx)
	defer evict(nil)
	d, err := s.begin(ctx, state, evict).analyze(view.Options.View, in)
	return err == nil && !sameColumns(view.Schema.Fields, d.columns.Fields)
}

// replaceOnce replaces an outdated view. The concurrent reads of this node wait for one replacement.
func (s *Service) replaceOnce(ctx context.Context, view *catalog.Snapshot) error {
	entry, _ := s.replacing.LoadOrStore(view.ID, make(chan struct{}, 1))
	slot := entry.(chan struct{})
	select {
	case slot <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() {
		s.replacing.CompareAndDelete(view.ID, slot)
		<-slot
	}()
	if !s.isOutdated(ctx, view.ID) {
		return nil
	}
	// ReplaceOutdated has tried the sources. Trying those that failed again would double the work at each layer.
	return s.refreshLikeJob(ctx, view, refresh{keepsInputs: true})
}

// keepColumns narrows a definition to the columns that an outdated view has, if its query has only gained columns.
func (d *definition) keepColumns(view *catalog.Snapshot) error {
	var kept []int
	for i, f := range view.Schema.Fields {
		at := d.columns.Index(f.Name)
		if at < 0 || !sameColumns(view.Schema.Fields[i:i+1], d.columns.Fields[at:at+1]) {
			return fault.Errorf(fault.VersionNotFound,
				"materialized view %q must be rebuilt, because its column %q has changed in its source",
				view.Name, f.Name).
				WithHint("run REFRESH MATERIALIZED VIEW %s, or start the transaction again", view.Name)
		}
		kept = append(kept, at)
	}
	d.query.Select = pick(d.query.Select, kept)
	return nil
}
