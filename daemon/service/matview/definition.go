package matview

import (
	"cmp"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
)

// definition is a view's query as the node's engine runs it: over one source, whose changes it can follow.
type definition struct {
	view    *wire.Materialized
	inputs  *inputs
	source  relation
	plan    *scan.Plan     // over no rows
	query   expr.Query     // resolved, without aliases and ORDER BY
	columns *schema.Schema // of the result
	state   *state         // nil unless the view is additive and has groups, or is the total of a join

	mode, reason string

	// Only a query with joins has these.
	isReduced bool                      // its sides may have only the keys of its joinScope
	links     map[string]*pushdown.Link // from the source, by table name; an entry may be nil
}

// notIncremental is the error for a query that needs the mode wire.Full. Its text is the reason.
type notIncremental string

func (n notIncremental) Error() string { return string(n) }

func isNotIncremental(err error) bool {
	_, is := errors.AsType[notIncremental](err)
	return is
}

func statementOf(v *wire.Materialized) wire.Statement {
	return wire.Statement{
		SQL:           sql.CurrentQuery(v.Query, v.Sources),
		TimeZone:      v.TimeZone,
		ExactDecimals: v.ExactDecimals,
	}
}

// analyze returns the definition of a view with these inputs. It reads no rows, so the small sides of joins are empty;
// see joins.go.
func (w *work) analyze(v *wire.Materialized, in *inputs) (*definition, error) {
	if in.volatile != "" {
		return nil, notIncremental(in.volatile)
	}
	plain := statementOf(v)
	var projection []sql.ProjectedColumn
	plain.SQL, projection = sql.CutProjection(plain.SQL)
	parsed, err := sql.ParseStatement(plain)
	if err != nil {
		return nil, err
	}

	q := parsed.Query
	if isSingle := q != nil && len(in.tables) == 1 && in.match(q.Table) == in.tables[0].Name; !isSingle {
		d, err := w.analyzeJoins(v, in)
		if errors.Is(err, errNeedsDuckDB) && parsed.Refusal != nil && !in.hasJoins() {
			return nil, notIncremental("the query needs tarn-sqld: " + fault.FromError(parsed.Refusal).Message)
		}
		return d, err
	}
	d := &definition{view: v, inputs: in}
	if err := d.bind(w, q, projection); err != nil {
		return nil, err
	}
	return d, d.chooseMode(true)
}

// bind resolves the query, and derives the view's columns. The query reads its table through projection, unless that
// is nil.
func (d *definition) bind(w *work, q *expr.Query, projection []sql.ProjectedColumn) error {
	i := slices.IndexFunc(d.inputs.tables, func(t *catalog.Snapshot) bool { return t.Name == d.inputs.match(q.Table) })
	switch {
	case i < 0 || q.At.IsPinned() || q.At.Since != 0:
		return notIncremental("the query reads an older version")
	case q.Limit != nil || q.Offset != 0:
		return notIncremental("the query has LIMIT or OFFSET")
	case d.inputs.tables[i].Options.Bucket != nil:
		return notIncremental("the query reads a bucket")
	}
	d.source = d.inputs.relation(d.inputs.tables[i])

	result, err := d.planOver(w, q, projection)
	if err != nil {
		return notIncremental("the node's engine cannot run the query: " + fault.FromError(err).Message)
	}
	if d.plan.Reads(mvcc.LoadField) {
		return notIncremental("the query reads a hidden column")
	}
	d.query = *d.plan.Resolved()
	d.query.OrderBy = nil
	for i := range d.query.Select {
		d.query.Select[i].Name = "" // it could hide a column
	}
	fields, err := resultset.FieldsOf(result)
	if err == nil {
		d.columns, err = named(fields, d.view)
	}
	return err
}

// planOver sets the plan, whose expressions have the source's current column names. It returns the query's columns.
func (d *definition) planOver(
	w *work, q *expr.Query, projection []sql.ProjectedColumn,
) (result *arrow.Schema, err error) {
	if projection != nil {
		q, result, err = w.inlineProjection(d.source.Snapshot, q, projection)
		if err != nil {
			return nil, err
		}
	}
	d.plan, err = w.plan(relation{Snapshot: d.source.WithSegments(nil), restriction: d.source.restriction}, *q)
	if err != nil {
		return nil, err
	}
	return cmp.Or(result, d.plan.Schema()), nil
}

// inlineProjection turns a query of a table's projection into a query of the table, so that a view keeps its mode when
// a column is renamed. It also returns the result schema, because the new query has other column names.
func (w *work) inlineProjection(
	t *catalog.Snapshot, q *expr.Query, projection []sql.ProjectedColumn,
) (*expr.Query, *arrow.Schema, error) {
	projected := &schema.Schema{ID: 1}
	current := map[string]string{}
	for i, c := range projection {
		at := t.Schema.Index(c.Column)
		if at < 0 {
			return nil, nil, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q", t.Name, c.Column)
		}
		f := t.Schema.Fields[at]
		current[c.As] = f.Name
		projected.Fields = append(projected.Fields, schema.Field{
			ID:       int32(i + 1),
			Name:     c.As,
			Type:     f.Type,
			Nullable: true,
		})
	}
	if err := projected.Validate(); err != nil {
		return nil, nil, err
	}
	p, err := w.plan(inMemory(projected, nil), *q)
	if err != nil {
		return nil, nil, err
	}

	rename := func(e *expr.Expr) *expr.Expr {
		if e.Op == expr.Column {
			return expr.Col(cmp.Or(current[e.Name], e.Name))
		}
		return e
	}
	q = p.Resolved()
	for i, item := range q.Select {
		q.Select[i] = expr.Item{Expr: expr.Rewrite(item.Expr, rename)}
	}
	for i, key := range q.GroupBy {
		q.GroupBy[i] = expr.Rewrite(key, rename)
	}
	q.Where = expr.Rewrite(q.Where, rename)
	q.Having = expr.Rewrite(q.Having, rename)
	q.OrderBy = nil
	return q, p.Schema(), nil
}

// named returns the columns of a view, given the columns of its query.
func named(fields []schema.Field, v *wire.Materialized) (*schema.Schema, error) {
	names := v.Columns
	if len(names) > len(fields) {
		return nil, fault.Errorf(fault.InvalidArgument, "the view names %d columns, but its query has %d",
			len(names), len(fields))
	}
	if err := checkQueryColumns(fields, v); err != nil {
		return nil, err
	}
	for i := range fields {
		fields[i].ID = int32(i + 1)
		if i < len(names) {
			fields[i].Name = names[i]
		} else if v.QueryColumns != nil {
			fields[i].Name = v.QueryColumns[i]
		}
	}
	return &schema.Schema{ID: 1, Fields: fields}, nil
}

// checkQueryColumns rejects a result with other columns than the view was created with, which would come under the
// wrong privileges and masks. That needs a source whose columns the catalog does not know, such as a file.
func checkQueryColumns(fields []schema.Field, v *wire.Materialized) error {
	isSame := func(f schema.Field, name string) bool {
		return ident.Equal(f.Name, name) || (sql.IsGeneratedName(f.Name) && sql.IsGeneratedName(name))
	}
	if v.QueryColumns == nil || slices.EqualFunc(fields, v.QueryColumns, isSame) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch, "the query no longer has the columns that the view was created with").
		WithHint("run CREATE OR REPLACE MATERIALIZED VIEW, and name the columns in its query instead of *")
}

func (d *definition) chooseMode(isSingle bool) error {
	why := ""
	if !isSingle {
		why = "the query has a join, a subquery or a view"
	} else if d.plan.IsGrouped() {
		d.state, why = newState(d.plan)
	}

	switch {
	case why == "" && d.state == nil:
		d.mode = wire.Additive
		d.reason = "each row depends on one row of " + d.source.Name
	case why == "":
		d.mode = wire.Additive
		d.reason = "its aggregates can be updated from the changed rows of " + d.source.Name
	case d.inputs.hasJoins() && d.isTotal():
		d.state, why = newState(d.plan)
		if d.state == nil {
			return notIncremental(why + ", and the query has no GROUP BY")
		}
		d.mode = wire.ByGroup
		d.reason = "its aggregates can be updated from the changed rows of a join"
	case d.plan.IsGrouped() && len(d.keyColumns()) == 0:
		return notIncremental(why + ", and the select list contains no GROUP BY key")
	default:
		d.mode = wire.ByGroup
		d.reason = why
	}
	return nil
}

// isTotal reports whether a query aggregates all rows into one, and reads small sides only within its aggregates. Its
// state then determines its result.
func (d *definition) isTotal() bool {
	isTotal := d.plan.IsGrouped() && len(d.query.GroupBy) == 0
	for _, item := range append(selecting(d.query.Having), d.query.Select...) {
		expr.Walk(item.Expr, func(e *expr.Expr) bool {
			isTotal = isTotal && !readsSide(e)
			return !e.Op.IsAggregate()
		})
	}
	return isTotal
}

// keyColumns returns the positions of the view's columns that are the same for all versions of a row, and can be
// compared exactly.
func (d *definition) keyColumns() (positions []int) {
	for i, item := range d.query.Select {
		isKey := slices.ContainsFunc(d.query.GroupBy, func(key *expr.Expr) bool {
			return key.String() == item.Expr.String()
		})
		if isKey && isComparable(d.columns.Fields[i].Type) {
			positions = append(positions, i)
		}
	}
	return positions
}

// isComparable reports whether equal values of a type have equal bytes.
func isComparable(t arrow.DataType) bool { return schema.HasOrder(t) && !arrow.IsFloating(t.ID()) }

// fits reports whether a view has this definition's mode and columns.
func (d *definition) fits(view *catalog.Snapshot) bool {
	v := view.Options.View
	return v.Mode == d.mode && sameColumns(view.Schema.Fields, d.columns.Fields) && d.fitsState(view)
}

// fitsState reports whether a view has this definition's state. That of a join may depend on the root.
func (d *definition) fitsState(view *catalog.Snapshot) bool {
	return sameColumns(view.Options.View.State, d.state.fields())
}

// canApply reports whether a definition with the sides for some changes can apply them to a view. A total needs all
// sides if it cannot subtract the removed rows.
func (d *definition) canApply(view *catalog.Snapshot, changes delta) bool {
	needsAllSides := d.mode == wire.ByGroup && d.state != nil && !d.state.isInvertible && changes.removed != nil
	return d.fitsState(view) && !needsAllSides
}

func sameColumns(a, b []schema.Field) bool {
	return slices.EqualFunc(a, b, func(a, b schema.Field) bool {
		return a.Name == b.Name && arrow.TypeEqual(a.Type, b.Type)
	})
}
