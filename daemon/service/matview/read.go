package matview

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
)

// Sources returns the tables whose newest commits a read of a view adds: the source of an additive view, its source if
// that is an additive view too, and so on. It returns nil for other tables.
func Sources(state *catalog.State, view *catalog.Snapshot) (all []*catalog.Snapshot) {
	for view.Options.View.IsAdditive() && len(all) < maxNesting {
		in, err := inputsOf(state, view)
		if err != nil || len(in.tables) != 1 {
			break // the read reports it
		}
		view = in.tables[0]
		all = append(all, view)
	}
	return all
}

// withSources returns a view and its Sources, each after its own source.
func withSources(state *catalog.State, view *catalog.Snapshot) []*catalog.Snapshot {
	all := Sources(state, view)
	slices.Reverse(all)
	return append(all, view)
}

// NeedsPending reports whether a read of a table's current rows must call Pending: it completes an additive view, and
// fails for a stopped view of any mode.
func NeedsPending(t *catalog.Snapshot) bool {
	v := t.Options.View
	if v == nil {
		return false
	}
	return v.IsAdditive() || v.Sources.Stopped() != "" || v.Sources.Rejection() != ""
}

// SourceVersion returns the expr.At.Source for the current rows of a table, or 0 if these are its stored rows.
func SourceVersion(state *catalog.State, t *catalog.Snapshot) int64 {
	if !NeedsPending(t) {
		return 0
	}
	all := append([]*catalog.Snapshot{t}, Sources(state, t)...)
	return int64(all[len(all)-1].Version)
}

// Pending returns the changes that the newest version of an additive view lacks at a version of its last source; see
// Sources. Their memory is reserved until ctx ends. evict cancels ctx.
func (s *Service) Pending(
	ctx context.Context, sess session.Session, state *catalog.State, view *catalog.Snapshot, version int64,
	evict func(error),
) (scan.Overlay, error) {
	o, err := s.begin(ctx, sess, state, evict).pending(view, catalog.Version(version))
	if err != nil {
		return o, readError(ctx, state, view, err)
	}
	return o, nil
}

// readError returns the error for a reader of a view whose current rows cannot be computed.
func readError(ctx context.Context, state *catalog.State, view *catalog.Snapshot, err error) error {
	code := fault.FromError(err).Code
	if ctx.Err() != nil || code == fault.Unavailable || code == fault.LimitExceeded || code == fault.VersionNotFound {
		return err
	}
	cause := "only its owner can see the cause" // it may quote values
	if access.Caller(ctx, state).Owns(view.Rules) {
		cause = fault.FromError(err).Message
	}
	// The code keeps tarn-sqld from trying again.
	return fault.Errorf(fault.SchemaMismatch, "materialized view %q cannot be refreshed: %s", view.Name, cause).
		WithHint("to read the stored rows, run SELECT * FROM %s AS OF VERSION %d",
			naming.SQLName(view.Name), view.Version)
}

func (w *work) pending(view *catalog.Snapshot, version catalog.Version) (o scan.Overlay, _ error) {
	in, err := inputsOf(w.catalog, view)
	if err != nil {
		return o, err
	}
	if v := view.Options.View; !v.IsAdditive() { // see NeedsPending
		return o, fault.Errorf(fault.SchemaMismatch, "view %q is stopped: %s", view.Name, v.Sources.Rejection())
	}
	source, err := w.sourceAt(view, in, version)
	if err != nil {
		return o, err
	}
	p := progressOf(w.catalog, view)
	isStored := len(source.overlay.Added)+len(source.overlay.Deleted) == 0
	if isStored && in.digest(source.Snapshot) == p.Digest {
		return o, nil
	}

	d, err := w.analyze(view.Options.View, in)
	if err != nil {
		return o, explainStop(view, err)
	}
	if err := d.checkTypes(view); err != nil {
		return o, err
	}
	if changes, err := w.deltaSince(d, p, source.Snapshot); err == nil && isStored && d.fits(view) {
		if c, _, err := w.additive(d, view, changes, source); err == nil {
			if o, err := w.overlayOf(c); err == nil {
				return o, nil
			}
		}
	}

	c := change{added: w.scan(source, d.query, view.Schema)}
	_, c.deleted, err = w.split(view, w.candidates(view, &groups{}))
	if err != nil {
		return o, err
	}
	return w.overlayOf(c)
}

func (w *work) overlayOf(c change) (o scan.Overlay, err error) {
	o.Deleted = c.deleted
	if c.added != nil {
		o.Added, err = w.collect(c.added)
	}
	return o, err
}

// sourceAt returns the source of an additive view at a version of its last source.
func (w *work) sourceAt(view *catalog.Snapshot, in *inputs, version catalog.Version) (source relation, err error) {
	if len(in.tables) != 1 {
		return source, explainStop(view, notIncremental("its table was replaced by a view"))
	}
	source = in.relation(in.tables[0])
	switch {
	case NeedsPending(source.Snapshot):
		source.overlay, err = w.pending(source.Snapshot, version)
		if err != nil { // the source may have another owner
			err = readError(w.ctx, w.catalog, source.Snapshot, err)
		}
	case version != source.Version:
		source.Snapshot, err = w.olderSource(view, source.Snapshot, version)
	}
	return source, err
}

// olderSource returns an older version of a source, with the newest columns. A view does not show versions from before
// its creation.
func (w *work) olderSource(view, source *catalog.Snapshot, version catalog.Version) (*catalog.Snapshot, error) {
	history, err := w.catalog.History(source.Name)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(history, func(c catalog.Commit) bool { return c.Previous() == version })
	older, err := w.catalog.Snapshot(source.Name, expr.At{Version: int64(version)})
	if i < 0 || err != nil || history[i].Time.Before(view.Created) || older.Schema != source.Schema {
		return nil, fault.Errorf(fault.VersionNotFound,
			"materialized view %q is no longer available as of version %d of its source", view.Name, version).
			WithHint("run the query again")
	}
	return older, nil
}
