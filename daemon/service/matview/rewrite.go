package matview

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
)

// viewsOn returns the views that follow a table, and the positions that belong to no view.
func viewsOn(state *catalog.State, source catalog.TableID) (views []*catalog.Snapshot, orphans []catalog.MovePosition) {
	for _, p := range state.TableStore.PositionsWith(source, readerPrefix) {
		id, _ := strconv.ParseInt(strings.TrimPrefix(p.Name, readerPrefix), 10, 64) // no table has id 0
		view, err := state.TableByID(catalog.TableID(id))
		if err == nil && view.Options.View != nil && progressOf(state, view).Source == source {
			views = append(views, view)
		} else {
			orphans = append(orphans, catalog.MovePosition{Table: source, Name: p.Name, From: p.Value})
		}
	}
	return views, orphans
}

// Rewrite returns a plan with the same result as plain that reads the state of an additive view, and that view. It
// returns nil if no view can answer the query, or if plain is cheaper. The plan's memory is reserved until ctx ends.
// evict cancels ctx.
func (s *Service) Rewrite(
	ctx context.Context, sess session.Session, state *catalog.State, plain *scan.Plan, evict func(error),
) (*scan.Plan, *catalog.Snapshot) {
	source := plain.Snapshot()
	if !plain.IsGrouped() || plain.IsRestricted() || plain.IsLocal() {
		return nil, nil
	}
	views, _ := viewsOn(state, source.ID)
	if views == nil {
		return nil, nil
	}
	q := plain.Resolved()
	rows := int64(0)
	for seg := range plain.Opened {
		rows += seg.Rows
	}
	if q.Except != (expr.At{}) || q.Segments != nil || q.Stored != 0 || (rows == 0 && len(q.GroupBy) == 0) {
		return nil, nil
	}

	w := s.begin(ctx, sess, state, evict)
	for _, c := range w.candidatesFor(views, q, rows) {
		if p, err := c.plan(plain, *q); err == nil && p.Schema().Equal(plain.Schema()) {
			return p, c.view
		}
	}
	return nil, nil
}

// candidate is a view that may answer a query.
type candidate struct {
	*work
	view, table *catalog.Snapshot // table has the state
}

// candidatesFor returns the views with a smaller state than the rows that a query reads, smallest first.
func (w *work) candidatesFor(views []*catalog.Snapshot, q *expr.Query, rows int64) (all []candidate) {
	const fewRows = 1 << 16
	for _, view := range views {
		if v := view.Options.View; v.IsAdditive() && v.State != nil && zoneName(v.TimeZone) == zoneName(q.TimeZone) {
			if t, err := w.stateTable(view); err == nil && t.Commit.TotalRows <= max(rows, fewRows) {
				all = append(all, candidate{w, view, t})
			}
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Compare(a.table.Commit.TotalRows, b.table.Commit.TotalRows)
	})
	return all
}

// plan returns the rollup of the stored state, of the newer commits, and of the source rows in the buckets that the
// query's filter cuts.
func (c candidate) plan(plain *scan.Plan, q expr.Query) (*scan.Plan, error) {
	in, err := inputsOf(c.catalog, c.view)
	if err != nil {
		return nil, err
	}
	d, err := c.analyze(c.view.Options.View, in)
	if err != nil || !d.fits(c.view) || d.source.restriction != nil || d.source.Schema != plain.Snapshot().Schema {
		return nil, errNeedsAllRows
	}
	r := newRollup(d, plain)
	out := r.query(q)
	f := r.filter(c.ctx, q, d.query.Where)
	hidesColumn := func(item expr.Item) bool { return d.state.columns.Index(ident.Fold(item.Name)) >= 0 }
	if r.failed || slices.ContainsFunc(q.Select, hidesColumn) {
		return nil, errNeedsAllRows
	}

	all, err := c.currentState(d, plain.Snapshot())
	if err != nil || c.hasIrregularBuckets(r, all) {
		return nil, errNeedsAllRows
	}
	out.Where = allOf(f.onKeys, f.whole)
	if f.cut != nil {
		all, err = c.withCutBuckets(all, d.state, plain.Snapshot(), q, f.cut)
		out.Where = expr.New(expr.Or, out.Where, expr.New(expr.Not, expr.New(expr.IsNull, expr.Col(cutColumn.Name))))
	}
	if err != nil {
		return nil, err
	}
	return c.work.plan(all, out)
}

// currentState returns the state at a version of the source. It has no rows for deleted groups, on which an expression
// could fail.
func (c candidate) currentState(d *definition, source *catalog.Snapshot) (all relation, err error) {
	all.Snapshot = c.table
	changes, err := c.deltaSince(d, progressOf(c.catalog, c.view), source)
	switch {
	case err != nil:
	case changes.removed == nil:
		all.overlay.Added, _, err = c.partials(d, changes)
	default:
		_, all.overlay.Added, all.overlay.Deleted, err = c.changedGroups(
			d, c.table, changes, relation{Snapshot: source},
		)
	}
	return all, err
}

// hasIrregularBuckets reports whether the state may have a bucket that cannot be rolled up; see bucket.irregularUntil.
func (c candidate) hasIrregularBuckets(r *rollup, all relation) bool {
	zone := binderFor(c.ctx, &r.session).Zone
	for i, b := range r.buckets {
		until := b.irregularUntil(zone)
		if until.IsZero() {
			continue
		}
		q := r.session
		q.Select = selecting(r.column(i))
		q.Where = expr.New(
			expr.Le, r.column(i), cast(expr.Str(until.AddDate(0, 0, 2).Format(time.DateOnly)), r.types[i]),
		)
		q.Limit = new(int64(1))
		found, err := c.collect(c.scan(all, q, &schema.Schema{Fields: r.columns.Fields[i : i+1]}))
		if err != nil || found != nil {
			return true
		}
	}
	return false
}

// cutColumn is not null in the state rows that were computed for one query, and have passed its filter already.
var cutColumn = schema.Field{Name: "cut", Type: arrow.FixedWidthTypes.Boolean, Nullable: true}

// withCutBuckets adds the state rows for the source rows that match a query's filter and a condition.
func (c candidate) withCutBuckets(
	all relation, s *state, source *catalog.Snapshot, q expr.Query, cut *expr.Expr,
) (_ relation, err error) {
	marked := &schema.Schema{ID: all.Schema.ID + 1, Fields: append(slices.Clip(all.Schema.Fields), cutColumn)}
	marked.Fields[len(marked.Fields)-1].ID = int32(len(marked.Fields))
	t := *all.Snapshot
	t.Schema = marked
	t.Schemas = maps.Clone(t.Schemas)
	t.Schemas[marked.ID] = marked

	for i, batch := range all.overlay.Added {
		nulls := array.MakeArrayOfNull(memory.DefaultAllocator, cutColumn.Type, int(batch.NumRows()))
		all.overlay.Added[i] = array.NewRecordBatch(
			marked.Arrow(), append(slices.Clip(batch.Columns()), nulls), batch.NumRows(),
		)
	}
	partial := s.query(allOf(cut, q.Where))
	partial.Select = append(partial.Select, selecting(expr.Lit(expr.Bool, "true"))...)
	partial.Now = q.Now
	partial.Joins = q.Joins
	rows, err := c.collect(c.scan(relation{Snapshot: source}, partial, marked))
	return relation{
		Snapshot: &t,
		overlay:  scan.Overlay{Added: append(all.overlay.Added, rows...), Deleted: all.overlay.Deleted},
	}, err
}

// filter is a query's WHERE in terms of a state. All fields may be nil.
type filter struct {
	onKeys *expr.Expr // on state rows
	whole  *expr.Expr // on state rows: the buckets that are entirely within the query's time range
	cut    *expr.Expr // on source rows: the buckets at the ends of that range
}

// filter translates the WHERE of a query, which must contain each condition of the view's WHERE.
func (r *rollup) filter(ctx context.Context, q expr.Query, ofView *expr.Expr) (f filter) {
	own := conjuncts(ofView)
	asked := conjuncts(q.Where)
	r.failed = r.failed || slices.ContainsFunc(own, func(e *expr.Expr) bool { return indexOf(asked, e) < 0 })

	var cuts []*expr.Expr
	for _, e := range asked {
		if indexOf(own, e) >= 0 {
			continue
		}
		if onKeys := r.tryTranslate(e); onKeys != nil {
			f.onKeys = allOf(f.onKeys, onKeys)
			continue
		}
		whole, cut := r.timeBound(ctx, e, &q)
		r.failed = r.failed || whole == nil
		f.whole = allOf(f.whole, whole)
		if cut != nil {
			cuts = append(cuts, cut)
		}
	}
	f.cut = expr.AnyOf(cuts)
	return f
}

// timeBound splits the comparison of a column with a constant time at the bucket of that time. whole is nil for any
// other condition.
//
//	ts >= '10:20'   whole: hour > '10:00'   cut: date_trunc('hour', ts) = '10:00'
func (r *rollup) timeBound(ctx context.Context, e *expr.Expr, q *expr.Query) (whole, cut *expr.Expr) {
	if !slices.Contains([]expr.Op{expr.Lt, expr.Le, expr.Gt, expr.Ge}, e.Op) {
		return nil, nil
	}
	if e.Args[1].Op == expr.Column {
		e = expr.New(e.Op.Mirrored(), e.Args[1], e.Args[0])
	}
	finest := -1
	for i, b := range r.buckets {
		if b != nil && e.Args[0].Op == expr.Column && e.Args[0].Name == b.column.Name &&
			(finest < 0 || b.period.divides(r.buckets[finest].period)) {
			finest = i
		}
	}
	constants := binderFor(ctx, q)
	bound, err := constants.Bind(e.Args[1])
	if finest < 0 || err != nil {
		return nil, nil
	}
	b := r.buckets[finest]
	if b.isLocal && schema.IsZoned(bound.Typ()) && !schema.IsZoned(b.column.Type) {
		// the conversion of the column is not monotonic
		return nil, nil
	}

	t := cast(e.Args[1], b.column.Type)
	start := b.of(t)
	before := expr.New(expr.Sub, t, cast(expr.Str("1 microsecond"), arrow.FixedWidthTypes.MonthDayNanoInterval))
	if (e.Op == expr.Ge || e.Op == expr.Lt) &&
		holds(constants,
			allOf(expr.New(expr.Eq, cast(start, b.column.Type), e.Args[1]), expr.New(expr.Lt, b.of(before), start))) {
		return expr.New(e.Op, r.column(finest), start), nil
	}
	strict := expr.Lt
	if e.Op == expr.Ge || e.Op == expr.Gt {
		strict = expr.Gt
	}
	return expr.New(strict, r.column(finest), start), allOf(b.covering(start, start), expr.New(expr.Eq, b.call, start))
}

// binderFor returns a binder for the constant expressions of a query.
func binderFor(ctx context.Context, q *expr.Query) *eval.Binder {
	zone, _ := schema.LoadZone(q.TimeZone) // the query was planned with it
	return &eval.Binder{
		Ctx:    ctx,
		Zone:   zone,
		Now:    q.Now,
		Column: func(string) (*eval.ColNode, error) { return nil, errNeedsAllRows },
	}
}

// holds reports whether a constant condition is true.
func holds(b *eval.Binder, condition *expr.Expr) bool {
	n, err := b.Condition(condition)
	if err != nil {
		return false
	}
	value, err := n.Eval(&eval.Batch{Ctx: b.Ctx, N: 1}, nil)
	return err == nil && value.Truth().Has(0)
}
