package matview

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
)

// definition is a view's query as the node's engine runs it: over one source, whose changes it can follow.
type definition struct {
	inputs  *inputs
	source  relation
	plan    *scan.Plan     // over no rows
	query   expr.Query     // resolved, without aliases and ORDER BY
	columns *schema.Schema // of the result
	state   *state         // nil: the view has no groups, or is not additive

	mode, reason string
}

// notIncremental is the error for a query that needs the mode wire.Full. Its text is the reason.
type notIncremental string

func (n notIncremental) Error() string { return string(n) }

func statementOf(v *wire.Materialized) wire.Statement {
	return wire.Statement{SQL: v.Query, TimeZone: v.TimeZone, ExactDecimals: v.ExactDecimals}
}

// analyze returns the definition of a view with these inputs. It reads the small sides of joins.
func (w *work) analyze(v *wire.Materialized, in *inputs) (*definition, error) {
	if in.volatile != "" {
		return nil, notIncremental(in.volatile)
	}
	d := &definition{inputs: in}
	parsed, err := sql.ParseStatement(statementOf(v))
	if err != nil {
		return nil, err
	}

	q := parsed.Query
	isSingle := q != nil && len(in.tables) == 1 && in.match(q.Table) == in.tables[0].Name
	if !isSingle {
		q, err = w.planJoins(v, in, parsed.Refusal)
	}
	if err == nil {
		err = d.bind(w, q, v)
	}
	if err != nil {
		return nil, err
	}
	return d, d.chooseMode(isSingle)
}

// planJoins turns a query with joins, subqueries or views into a query over its largest table. refusal, if not nil, is
// the error of the plain parser.
func (w *work) planJoins(v *wire.Materialized, in *inputs, refusal error) (*expr.Query, error) {
	sides := map[string]bool{}
	planner := &pushdown.Planner{TimeZone: v.TimeZone, ExactDecimals: v.ExactDecimals, Now: time.Now(), Alone: true}
	planner.Scan = func(
		ctx context.Context, q *expr.Query,
	) (*arrow.Schema, iter.Seq2[arrow.RecordBatch, error], error) {
		t, err := access.Resolve(in.reader, in.catalog, q.Table, expr.At{}, access.Select)
		if err != nil {
			return nil, nil, err
		}
		p, err := w.plan(in.relation(t), *q)
		if err != nil {
			return nil, nil, err
		}
		return p.Schema(), func(yield func(arrow.RecordBatch, error) bool) {
			sides[t.Name] = sides[t.Name] || q.Limit == nil || *q.Limit > 0
			rows, err := w.collect(p.Run(ctx, w.Engine.Readers))
			if err != nil {
				yield(nil, err)
			}
			each(rows)(yield)
		}, nil
	}

	queries, err := planner.Whole(
		w.ctx, pushdown.Resolve(v.Query, func(name string) (wire.TableInfo, bool) { return w.lookUp(in, name) }), 0,
	)
	switch {
	case err != nil && (w.ctx.Err() != nil || fault.IsCode(err, fault.Unavailable)):
		return nil, err
	case err != nil || len(queries) != 1:
		reason := "the query needs tarn-sqld, as for windows, unions and joins of large tables"
		if refusal != nil && len(in.tables) == 1 {
			reason = "the query needs tarn-sqld: " + fault.FromError(refusal).Message
		}
		return nil, notIncremental(reason)
	case sides[queries[0].Table]:
		return nil, notIncremental(fmt.Sprintf("the query reads table %q more than once", queries[0].Table))
	}
	return queries[0], nil
}

func (w *work) lookUp(in *inputs, name string) (wire.TableInfo, bool) {
	name = in.match(name)
	if v, isView := access.View(in.reader, in.catalog, name); isView {
		return wire.TableInfo{Name: name, View: v}, true
	}
	t, err := access.Resolve(in.reader, in.catalog, name, expr.At{}, access.Select)
	if err != nil {
		return wire.TableInfo{}, false
	}
	info := w.Describe(t)
	info.Version = 0 // tells it from a version that the query names
	return info, true
}

// bind resolves the query, and derives the view's columns.
func (d *definition) bind(w *work, q *expr.Query, v *wire.Materialized) error {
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

	var err error
	d.plan, err = w.plan(relation{Snapshot: d.source.WithSegments(nil), restriction: d.source.restriction}, *q)
	if err != nil {
		return notIncremental("the node's engine cannot run the query: " + fault.FromError(err).Message)
	}
	d.query = *d.plan.Resolved()
	d.query.OrderBy = nil
	for i := range d.query.Select {
		d.query.Select[i].Name = "" // it could hide a column
	}
	fields, err := statement.FieldsOf(d.plan.Schema())
	if err == nil {
		d.columns, err = named(fields, v)
	}
	return err
}

// named returns the columns of a view, given the columns of its query.
func named(fields []schema.Field, v *wire.Materialized) (*schema.Schema, error) {
	names := v.Columns
	if len(names) > len(fields) {
		return nil, fault.Errorf(fault.InvalidArgument, "the view names %d columns, but its query has %d",
			len(names), len(fields))
	}
	if err := checkPositions(fields, v); err != nil {
		return nil, err
	}
	for i := range fields {
		fields[i].ID = int32(i + 1)
		if i < len(names) {
			fields[i].Name = names[i]
		}
	}
	return &schema.Schema{ID: 1, Fields: fields}, nil
}

// checkPositions rejects a query whose * has moved a column under another name of the view's column list, and so under
// other privileges and masks.
func checkPositions(fields []schema.Field, v *wire.Materialized) error {
	for i, f := range fields {
		old := slices.Index(v.QueryColumns, f.Name)
		hasMoved := old >= 0 && (i >= len(v.QueryColumns) || v.QueryColumns[i] != f.Name)
		if hasMoved && min(i, old) < len(v.Columns) {
			return fault.Errorf(fault.SchemaMismatch, "the column list of the view no longer matches its query, "+
				"whose column %q has moved from position %d to %d", f.Name, old+1, i+1).
				WithHint("run CREATE OR REPLACE MATERIALIZED VIEW, and name the columns in its query instead of *")
		}
	}
	return nil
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
	case len(d.keyColumns()) == 0:
		return notIncremental(why + ", and the select list contains no GROUP BY key")
	default:
		d.mode = wire.ByGroup
		d.reason = why
	}
	return nil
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

// fits reports whether a view was created with this definition's mode and columns.
func (d *definition) fits(view *catalog.Snapshot) bool {
	v := view.Options.View
	return v.Mode == d.mode && sameColumns(view.Schema.Fields, d.columns.Fields) &&
		sameColumns(v.State, d.state.fields())
}

func sameColumns(a, b []schema.Field) bool {
	return slices.EqualFunc(a, b, func(a, b schema.Field) bool {
		return a.Name == b.Name && arrow.TypeEqual(a.Type, b.Type)
	})
}
