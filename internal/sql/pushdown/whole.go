package pushdown

import (
	"context"
	"errors"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ErrNeedsDuckDB is the error of Whole for a statement whose syntax or names the engine does not know.
var ErrNeedsDuckDB = errors.New("the statement needs DuckDB")

// maxTextBytes limits a statement with its views for Whole. It also ends a cycle of views.
const maxTextBytes = 64 << 10

// Resolve returns a statement with its tables and views, for Whole. It leaves out the names that find does not know,
// and references to other versions.
func Resolve(statement syntax.Stmt, find func(name string) (wire.TableInfo, bool)) *Text {
	left := maxTextBytes
	return resolve(statement, find, &left)
}

func resolve(tree syntax.Stmt, find func(string) (wire.TableInfo, bool), left *int) *Text {
	t := &Text{Sources: map[*syntax.TableRef]Source{}}
	*left -= len(tree.Pos().Input())
	if *left < 0 {
		return t
	}

	t.Tree = tree
	for _, ref := range syntax.Tables(t.Tree) {
		if *left < 0 {
			break
		}
		info, found := find(naming.JoinName(ref.Schema(), ref.Name()))
		switch {
		case !found || ref.Database() != "" || ref.AsOf != nil || ref.Role != syntax.Source:
		case info.View != nil && info.View.Stopped != nil:
		case info.View != nil:
			view := resolve(syntax.First(info.View.Query).Tree(), find, left)
			view.Columns = info.View.Columns
			t.Sources[ref] = Source{View: view}
		default:
			t.Sources[ref] = Source{Table: &Table{Info: info}}
		}
	}
	return t
}

// nested is a query as it was written, before a relation around it has changed or merged it.
type nested struct {
	r       relation
	columns columnList
}

// Whole returns one query for a statement, which may have an EXPLAIN, with its small sides, or one query for each
// branch of a UNION ALL. DuckDB does not see the statement, so every part must be valid, even a column that nothing
// reads. After any error, DuckDB must decide.
func (p *Planner) Whole(ctx context.Context, t *Text) (queries []*expr.Query, err error) {
	p.begin(ctx)
	outermost := t.branches()
	var planned []nested
	var included []*block
	for _, b := range outermost {
		p.whole = b
		r, columns := p.subquery(b)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if r == nil || (len(outermost) > 1 && !r.summarizes()) {
			return nil, ErrNeedsDuckDB
		}
		planned = append(planned, nested{*r, columns})
		included = append(included, r.blocks...)
	}
	if planned == nil || !t.isCoveredBy(included) {
		return nil, ErrNeedsDuckDB
	}
	for _, n := range p.nested {
		if err := p.check(ctx, n); err != nil {
			return nil, err
		}
	}

	for _, n := range planned {
		q, err := p.lower(ctx, &n.r, itemsOf(n.columns), true)
		if err != nil {
			return nil, err
		}
		q.Subquery = false
		p.setSession(q)
		queries = append(queries, q)
	}
	if len(queries) > 1 {
		err = p.checkBranches(ctx, queries)
	}
	return queries, err
}

// isCoveredBy reports whether blocks includes every SELECT of the text and of the views that it reads.
func (t *Text) isCoveredBy(blocks []*block) bool {
	t.prepare()
	if !all(t.blocks, func(b *block) bool { return slices.Contains(blocks, b) }) {
		return false
	}
	for with := range syntax.All[*syntax.With](t.Tree) {
		if !t.isPlainWith(with) {
			return false
		}
	}
	for _, source := range t.Sources {
		if source.View != nil && !source.View.isCoveredBy(blocks) {
			return false
		}
	}
	return true
}

// isPlainWith reports whether a WITH clause is a list of name AS (SELECT …) with different names.
func (t *Text) isPlainWith(with *syntax.With) bool {
	seen := map[string]bool{}
	for _, cte := range with.CTEs {
		name := ident.Fold(cte.Name.Name)
		if seen[name] || len(cte.Columns) > 0 || cte.Materialized != "" || t.blockOf(cte.Body) == nil {
			return false
		}
		seen[name] = true
	}
	return !with.Recursive
}

// check has the engine bind all columns of a subquery, without reading rows.
func (p *Planner) check(ctx context.Context, n nested) error {
	if hasDuplicateNames(n.columns) {
		return ErrNeedsDuckDB
	}
	if n.r.isPlain() && all(n.columns, func(c column) bool { return isColumn(c.Value.expr) }) {
		return nil
	}

	dry := Planner{Scan: p.Scan, TimeZone: p.TimeZone, Now: p.Now, SchemaOnly: true, ByKeys: p.ByKeys, Root: p.Root}
	q, err := dry.lower(ctx, &n.r, itemsOf(n.columns), true)
	if err == nil {
		_, err = dry.readAll(ctx, q)
	}
	return err
}

func itemsOf(columns columnList) (items []expr.Item) {
	for _, c := range columns {
		items = append(items, expr.Item{Expr: c.Value.expr, Name: c.Name})
	}
	return items
}
