package matview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// Create creates a view as the caller. c has no fields, and no mode in its View. The notice says how the view is
// maintained.
func (s *Service) Create(
	outer context.Context, outerSession session.Session, c wire.CreateTable, withNoData bool,
) (notice string, _ error) {
	if err := cmp.Or(s.CheckSpace(), access.Authorize(outer, c.Name, access.Alter)); err != nil {
		return "", err
	}
	if naming.IsTemporary(c.Name) {
		return "", fault.Errorf(fault.Unsupported, "a materialized view cannot be temporary")
	}
	v := c.Options.View
	v.TimeZone = zoneName(v.TimeZone)
	s.retypeOutdatedInputs(outer, outer, outerSession, v.Query)
	err := s.Transaction(outer, outerSession, func(ctx context.Context, sess session.Session) error {
		ctx, evict := context.WithCancelCause(ctx)
		defer evict(nil)
		w := s.begin(ctx, sess, s.Engine.Catalog.ViewIn(ctx), evict)
		if _, err := access.Resolve(ctx, w.catalog, c.Name, expr.At{}, access.Describe); err == nil && c.IfNotExists {
			notice = fmt.Sprintf("%q already exists", c.Name)
			return nil
		}
		bind := func(state *catalog.State) (_ *wire.Materialized, err error) {
			v.QueryColumns = nil
			v.Sources, err = sql.BindView(v.Query, access.SourceFinder(ctx, state))
			if err != nil {
				return nil, err
			}
			catalog.IdentifySources(state, v.Sources)
			return v, nil
		}
		if _, err := bind(w.catalog); err != nil {
			return err
		}
		if err := w.chooseMode(c.Name, v); err != nil {
			return err
		}
		if err := w.checkReplace(outer, outerSession, c); err != nil {
			return err
		}
		notice = describeMode(c.Name, v)
		if withNoData {
			return w.createUnpopulated(outer, outerSession, c)
		}
		create := func(columns *schema.Schema, rows batches, p progress) error {
			return w.create(c, columns, rows, p)
		}
		return w.withResult(outer, outerSession, c.Name, bind, create)
	})
	if err == nil && v.State != nil {
		s.fillState(outer, c.Name)
	}
	return notice, err
}

// noteQueryColumns fixes the columns of a new view. It does not change the shared definition of an existing view.
func noteQueryColumns(v *wire.Materialized, fields []schema.Field) {
	if v.QueryColumns == nil {
		v.QueryColumns = (&schema.Schema{Fields: fields}).Names()
	}
}

// chooseMode completes the definition of a new view.
func (w *work) chooseMode(name string, v *wire.Materialized) error {
	in := newInputs(w.ctx, w.catalog)
	if err := in.add(v.Query, []string{name}); err != nil {
		return err
	}
	d, err := w.analyze(v, in)
	reason, isFull := errors.AsType[notIncremental](err)
	switch {
	case isFull && v.Incremental:
		return fault.Errorf(fault.Unsupported, "materialized view %q cannot be INCREMENTAL, because %s", name, reason).
			WithHint("replace INCREMENTAL with REFRESH EVERY 5 MINUTES")
	case isFull:
		v.Mode = wire.Full
		v.Reason = fmt.Sprintf("%.500s", reason)
	case err != nil:
		return err
	default:
		d.describe(v)
		return w.checkViewCount(name, d.source.ID)
	}
	return nil
}

// maxViews limits the additive and by-group views of a table. Each view needs one of the table's positions.
const maxViews = 100

func (w *work) checkViewCount(name string, source catalog.TableID) error {
	views, _ := viewsOn(w.catalog, source)
	if len(views) < maxViews ||
		slices.ContainsFunc(views, func(view *catalog.Snapshot) bool { return view.Name == name }) {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded,
		"the source of materialized view %q has reached the limit of %d incremental materialized views",
		name, maxViews).
		WithHint("SELECT name, source_versions FROM system.materialized_views")
}

// describe records the definition's mode and state in v.
func (d *definition) describe(v *wire.Materialized) {
	v.Mode = d.mode
	v.Reason = fmt.Sprintf("%.500s", d.reason)
	v.State = d.state.fields()
	v.StateSortBy = nil
	if d.state != nil {
		v.StateSortBy = d.state.sortBy()
	}
}

func describeMode(name string, v *wire.Materialized) string {
	text := fmt.Sprintf("materialized view %q uses the refresh mode %q, because %s", name, v.Mode, v.Reason)
	switch {
	case v.Every != 0:
		return text + "; it is refreshed every " + span.Text(v.Every)
	case v.Mode == wire.Full:
		return text + "; only REFRESH MATERIALIZED VIEW refreshes it"
	}
	return text
}

// withResult runs a view's query in one catalog state, with the principal and the transaction of ctx. define
// returns the definition for that state.
func (w *work) withResult(
	ctx context.Context, sess session.Session, name string, define func(*catalog.State) (*wire.Materialized, error),
	consume func(*schema.Schema, batches, progress) error,
) error {
	return w.InSnapshot(ctx, sess, func(ctx context.Context, sess session.Session) error {
		in := newInputs(ctx, w.Engine.Catalog.ViewIn(ctx))
		v, err := define(in.catalog)
		if err != nil {
			return err
		}
		in.isExact = v.Mode == wire.Full
		if err := in.addMaterialized(v, []string{name}); err != nil {
			return err
		}
		p := in.progress(w.followedSource(v, in), w.Engine.Catalog.Now())
		switch readsAhead := in.lagsBehind(endOfTime); {
		case hasUncommitted(ctx, in) || (readsAhead && v.Mode == wire.Additive):
			p = progress{Time: p.Time}
		case readsAhead:
			p = in.progress(nil, p.Time)
			p.IsAhead = true
		}

		return w.Query.Stream(ctx, sess, transport.Forwarded{Statement: statementOf(v)},
			func(fields []schema.Field, rows batches) error {
				noteQueryColumns(v, fields)
				columns, err := named(fields, v)
				if err != nil {
					return err
				}
				return consume(columns, rows, p)
			})
	})
}

// followedSource returns the table from whose changes a view can continue after its query has run, or nil.
func (w *work) followedSource(v *wire.Materialized, in *inputs) *catalog.Snapshot {
	if v.Mode == wire.Full || v.State != nil || len(in.tables) == 0 {
		return nil
	}
	if !in.hasJoins() {
		return in.tables[0]
	}
	d, err := w.analyze(v, in)
	if err != nil {
		return nil // the next refresh is complete
	}
	return d.source.Snapshot
}

// newColumns returns the columns of a new view without running its query. ctx belongs to the statement.
func (w *work) newColumns(ctx context.Context, sess session.Session, v *wire.Materialized) (*schema.Schema, error) {
	fields, err := w.Columns(ctx, sess, statementOf(v))
	if err != nil {
		return nil, err
	}
	noteQueryColumns(v, fields)
	return named(fields, v)
}

// checkReplace is Service.CheckReplace for a view whose columns are not known yet. ctx belongs to the statement.
func (w *work) checkReplace(ctx context.Context, sess session.Session, c wire.CreateTable) error {
	old, err := w.catalog.Table(c.Name)
	if !c.Replace || err != nil || len(catalog.ViewsOfColumns(w.catalog, c.Name, old.Schema.Names()...)) == 0 {
		return nil
	}
	columns, err := w.newColumns(ctx, sess, c.Options.View)
	if err != nil {
		return err
	}
	c.Fields = columns.Fields
	return w.CheckReplace(ctx, sess, c)
}

// createUnpopulated commits a new view without running its query. ctx belongs to the statement.
func (w *work) createUnpopulated(ctx context.Context, sess session.Session, c wire.CreateTable) error {
	columns, err := w.newColumns(ctx, sess, c.Options.View)
	if err != nil {
		return err
	}
	return w.create(c, columns, nil, progress{Time: w.Engine.Catalog.Now(), IsUnpopulated: true})
}

// create commits a new view with its rows and its progress.
func (w *work) create(c wire.CreateTable, columns *schema.Schema, rows batches, p progress) error {
	c.Fields = columns.Fields
	v := c.Options.View
	v.Key = sql.GroupKey(v.Query, v.Sources, columns.Names())
	if err := w.CheckCreate(w.ctx, c); err != nil {
		return err
	}
	load, _, err := w.Engine.Ingester().NewTable(w.ctx, c, wire.Sent{})
	if err == nil {
		err = w.commit(load, change{added: rows})
	}
	if err != nil {
		return err
	}

	state := w.Engine.Catalog.ViewIn(w.ctx)
	view, err := state.Table(c.Name)
	if err != nil {
		return err
	}
	if source, err := state.TableByID(p.Source); err != nil || source.Version < p.Version {
		// the query has read a newer state than the transaction
		p.Source = 0
		p.Version = 0
	}
	return w.record(view, p)
}
