package lake

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// errPushdown means that DuckDB does not accept the statement over its fragments, or the probe of a top-N. It must plan
// the statement as written.
var errPushdown = errors.New("the rewritten statement differs from the original")

// A statement with fragments is planned twice, which takes some milliseconds for each table that it reads. So the
// largest table of a fragment needs rowsPerTable rows for each table reference beyond freeTables.
const (
	freeTables   = 8
	rowsPerTable = 100_000
)

// pushDown runs the parts of a statement that reduce many rows on the nodes, and edits the statement and its views to
// read their results. plan returns the scans of the statement as written, or nil if it is unavailable. It reports
// whether there is such a part, or a path that the nodes read alone.
func (e *Engine) pushDown(ctx context.Context, a *Answer, plan func() duck.PlannedScans) (bool, error) {
	r := a.relations
	var views []*pushdown.Text
	for _, v := range r.views {
		views = append(views, v.rewrite.text)
	}

	written := a.rewrite.withExplain()
	a.rewrite.text.Parameters = r.parameters
	a.planner = &pushdown.Planner{
		Scan:     e.start,
		Database: a.conn,
		TimeZone: r.zone,
		Now:      r.now,
		DryRun:   a.rewrite.explain != nil && !a.rewrite.explain.Analyze,
	}
	a.planner.Describe = sync.OnceFunc(func() { r.describeTables(plan(), r.analyze(written)) })
	a.planner.MinRows = int64(len(r.tables)-freeTables) * rowsPerTable
	a.planner.Run(ctx, a.rewrite.text, views)
	if a.planner.Refusal != nil {
		return false, a.planner.Refusal
	}
	if hasPaths := r.readPaths(a.rewrite); !hasPaths && len(a.planner.Fragments) == 0 {
		return false, nil
	}

	var err error
	a.columns, err = a.conn.Describe(syntax.Format(written))
	if err == nil {
		err = r.addFragments(a.planner.Fragments)
	}
	if err != nil {
		return false, errPushdown
	}
	return true, nil
}

// start runs a query on the nodes.
func (e *Engine) start(ctx context.Context, q *expr.Query) (*arrow.Schema, iter.Seq2[arrow.RecordBatch, error], error) {
	result, err := e.node.Query(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	return result.Schema(), result.Batches(), nil
}

// describeTables tells the planner what DuckDB's plan and the analysis know about each table.
func (r *relations) describeTables(plan duck.PlannedScans, found *analysis) {
	for _, t := range r.tables {
		t.source.Unused = plan != nil && plan[t.name] == nil
		t.source.Implied = t.plannedConditions(plan)
	}
	for _, c := range found.constraints {
		if c.joinsIntegers() && len(c.keys.table.source.Implied) > 0 {
			rows := &c.rows.table.source
			rows.Partners = append(rows.Partners, &c.keys.table.source)
		}
	}
}

// addFragments registers fragments as tables, and redefines the views that read them.
func (r *relations) addFragments(fragments []*pushdown.Fragment) error {
	for _, f := range fragments {
		t := &table{name: f.Name, columns: f.Schema, fragment: f, rows: f.Rows}
		t.info = wire.TableInfo{Name: f.Name, Rows: maxKeys}
		for _, field := range f.Schema.Fields() {
			t.info.Schema.Fields = append(t.info.Schema.Fields, schema.Field{Name: field.Name, Type: field.Type})
		}

		scan := func(request duck.Scan) batchSeq {
			return r.scans.watch(project(f.Scan, request.Columns))
		}
		err := r.conn.AddTable(f.Name, duck.Table{Schema: f.Schema, Rows: t.estimate, Scan: scan})
		if err != nil {
			return err
		}
		r.tables[ident.Fold(f.Name)] = t
	}

	for _, v := range r.views {
		if v.rewrite.text.Changed {
			if err := r.installView(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// isPushed reports whether fragments cover all tables that the statement reads.
func (r *relations) isPushed() bool {
	for _, t := range r.tables {
		if t.fragment == nil && !t.source.Unused && !t.source.Pushed {
			return false
		}
	}
	return true
}

// keepsTypes reports whether the prepared statement has the column types of the statement as written.
func (a *Answer) keepsTypes() bool {
	columns, err := a.statement.Columns()
	return err == nil &&
		slices.EqualFunc(columns, a.columns, func(x, y duck.Column) bool {
			return x.Cast == y.Cast && arrow.TypeEqual(x.Type, y.Type)
		})
}
