package matview

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// CheckBinds returns the error that the owner of a view or materialized view gets for its query in the transaction of
// ctx, without running it. It checks no privilege of the caller, who may not be allowed to see the error.
func (s *Service) CheckBinds(ctx context.Context, sess session.Session, name string) error {
	state := s.Engine.Catalog.ViewIn(ctx)
	if v, isView := state.Namespace.View(name); isView {
		_, err := s.Columns(s.AsOwner(ctx, v.Rules), sess, wire.Statement{SQL: sql.CurrentQuery(v.Query, v.Sources)})
		return err
	}
	view, err := state.Table(name)
	if err != nil {
		return err
	}
	v := view.Options.View
	if v == nil {
		return tablekind.NotMaterializedError(name)
	}
	if !v.Incremental && !v.IsAdditive() {
		_, err := s.Columns(s.AsOwner(ctx, view.Rules), sess, statementOf(v))
		return err
	}

	in, err := inputsOf(state, view)
	if err != nil {
		return err
	}
	ctx, evict := context.WithCancelCause(ctx)
	defer evict(nil)
	_, err = s.begin(ctx, sess, state, evict).analyze(v, in)
	return err
}

// retypeFor gives a view the column types and the mode that its query has now.
func (r *refresh) retypeFor(analyzed *definition) error {
	d, err := r.withAllSides(analyzed)
	if isNotIncremental(err) {
		return r.retypeByQuery(analyzed)
	}
	if err != nil {
		return err
	}

	v := *r.view.Options.View
	d.describe(&v)
	p := d.inputs.progress(nil, r.Engine.Catalog.Now())
	if hasUncommitted(r.outer, d.inputs) {
		p = progress{Time: p.Time}
	}
	return r.retype(&v, d.columns, r.scan(d.source, d.query, d.columns), p)
}

// retypeByQuery gives a view the mode of d, and the columns and rows of its whole query.
func (r *refresh) retypeByQuery(d *definition) error {
	var next wire.Materialized
	define := func(state *catalog.State) (*wire.Materialized, error) {
		stored, err := r.definitionIn(state)
		if err != nil {
			return nil, err
		}
		next = *stored
		d.describe(&next)
		return &next, nil
	}
	return r.withResult(r.AsOwner(r.outer, r.view.Rules), r.outerSession, r.view.Name, define,
		func(columns *schema.Schema, rows batches, p progress) error { return r.retype(&next, columns, rows, p) })
}

// retype changes the view's column types and mode in place, and replaces its rows. The state gets its new columns only
// with the commit, so it is filled afterwards.
func (r *refresh) retype(v *wire.Materialized, columns *schema.Schema, rows batches, p progress) error {
	_, err := r.Engine.Catalog.Change(r.ctx, catalog.Command{Change: &catalog.RetypeView{
		Name:        r.view.Name,
		Fields:      columns.Fields,
		Mode:        v.Mode,
		Reason:      v.Reason,
		State:       v.State,
		StateSortBy: v.StateSortBy,
	}})
	if err != nil {
		return err
	}

	r.isRetyped = true
	if err := r.write(r.view.Name, change{added: rows}, true); err != nil {
		return err
	}
	return r.record(r.view, p)
}
