package lake

import (
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// analysis has what the syntax tree says about the rows that a statement needs, beyond the filters that DuckDB gives to
// its scans. It reads the trees that DuckDB gets, in which each table reference names a relation.
//
// Each finding holds for any content of the tables, so findings and filters can be combined. Syntax that the analysis
// does not know has unknown columns, and so yields no finding.
type analysis struct {
	relations *relations
	statement syntax.Stmt
	views     map[string]*syntax.Query // by folded name
	binder    *bind.Binder[tracedColumn]

	constraints []keyConstraint
	edges       []joinEdge
	topNs       []topN
	hasJoin     bool

	uses    map[string]int // references to each relation, by folded name
	cteUses map[*syntax.CTE]int
	results map[*syntax.Query]columnList // of views and WITH queries, which are analyzed once

	// The scopes of each EXISTS without which the outer row is discarded. Its conditions filter that row too.
	semiJoins map[*nameScope]bool

	// The position of the current node.
	view         string         // "": the statement
	withs        []*syntax.With // the visible WITH queries, outermost first
	inExpression bool
}

// analyze analyzes a statement, and the views as DuckDB knows them. It works on copies, because an edit may have put
// one node in several places.
func (r *relations) analyze(statement syntax.Stmt) *analysis {
	a := &analysis{
		relations: r,
		statement: syntax.Clone(statement),
		views:     map[string]*syntax.Query{},
		uses:      map[string]int{},
		cteUses:   map[*syntax.CTE]int{},
		results:   map[*syntax.Query]columnList{},
		semiJoins: map[*nameScope]bool{},
	}
	a.binder = bind.New(a, maxSteps)

	body := a.statement
	if explain, ok := body.(*syntax.ExplainStmt); ok {
		body = explain.Body
	}
	query := a.addText(body)
	for name, v := range r.installed {
		a.views[name] = a.addText(syntax.Clone(v.query))
		if a.views[name] == nil {
			return a
		}
	}

	if query != nil {
		a.query(query, nil)
	}
	return a
}

// addText counts the references of a statement or view. It returns nil if they do not show all scans.
func (a *analysis) addText(tree syntax.Stmt) *syntax.Query {
	query, isQuery := tree.(*syntax.Query)
	if !isQuery {
		return nil
	}
	for n := range syntax.All[syntax.Node](query) {
		if hidesScans(n) {
			return nil
		}
	}

	for _, ref := range syntax.Tables(query) {
		a.uses[ident.Fold(ref.Name())]++
	}
	for _, cte := range syntax.CTEs(query) {
		a.cteUses[cte]++
	}
	a.binder.Declare(query)
	return query
}

// hidesScans reports whether a node may name a table in a string, or make DuckDB run a query in advance.
func hidesScans(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.PivotColumn:
		return n.Values == nil
	case *syntax.Opaque:
		return n.Kind == syntax.OpaquePivot
	case *syntax.TableFunction:
		return isOne(ident.Fold(n.Call.Name.Last().Name), "query_table", "histogram", "histogram_values")
	}
	return false
}

// maxSteps limits the work of the binder, and the constraints.
const maxSteps = 20_000_000

// Visit implements bind.Visitor. It analyzes a node, and returns its columns.
func (a *analysis) Visit(n syntax.Node, outer *nameScope) columnList {
	switch n := n.(type) {
	case *syntax.Query:
		return a.query(n, outer)
	case *syntax.CTE:
		return a.commonTable(n, outer)
	case *syntax.Select:
		result, _ := a.selectBlock(n, a.binder.FromClause(n, outer))
		return result
	case *syntax.SelectItem:
		return a.selectItem(n, outer)
	case *syntax.Values:
		return a.valuesColumns(n)
	case *syntax.Describe, *syntax.Pivot:
		a.subqueries(n, unknownScope())
	case *syntax.TableRef:
		return a.tableRef(n, outer)
	case *syntax.DerivedTable:
		return unprunableIf(a.binder.Bind(n, outer), n.Sample != nil, false)
	case *syntax.TableFunction:
		return unprunableIf(a.binder.Alias(a.functionColumns(n), n.Alias), n.Sample != nil, false)
	case *syntax.JoinedTable:
		return a.join(n, outer)
	case *syntax.ParenTable:
		if inner := a.Visit(n.X, outer); n.Alias.Name == "" && n.Sample == nil {
			return inner
		}
	case *syntax.SetOp, *syntax.TableQuery:
		return a.binder.Bind(n, outer)
	}
	return unknownColumns
}

// query analyzes a query, and returns its result columns. outer may be nil.
func (a *analysis) query(q *syntax.Query, outer *nameScope) columnList {
	if q.With != nil {
		defer func(withs []*syntax.With) { a.withs = withs }(a.withs)
		a.with(q.With, outer)
	}

	var result columnList
	var input *nameScope
	if s, isSelect := q.Body.(*syntax.Select); isSelect {
		result, input = a.selectBlock(s, a.binder.FromClause(s, outer))
	} else {
		result = a.Visit(q.Body, outer)
	}

	if q.Limit == nil {
		return result
	}
	a.findTopN(q, result, input, outer)
	return unprunable(result, false)
}

// with analyzes the queries of a WITH clause, and makes them visible.
func (a *analysis) with(w *syntax.With, outer *nameScope) {
	var scope *nameScope
	if !outer.IsEmpty() {
		scope = unknownScope()
	}

	enclosing := slices.Clip(a.withs)
	for i, cte := range w.CTEs {
		a.binder.Define(scope, cte)
		a.withs = append(enclosing, &syntax.With{Recursive: w.Recursive, CTEs: w.CTEs[:i+1]})
	}
}

func (a *analysis) commonTable(cte *syntax.CTE, outer *nameScope) columnList {
	q, isQuery := cte.Body.(*syntax.Query)
	if !isQuery || a.cteUses[cte] == 0 || cte.Key != nil {
		return unknownColumns
	}
	a.results[q] = a.binder.Bind(cte, outer)
	return a.results[q]
}

// Combine implements bind.Visitor.
func (a *analysis) Combine(op *syntax.SetOp, left tracedColumn, right bind.Column[tracedColumn]) tracedColumn {
	if op.Op != "UNION" {
		return tracedColumn{}
	}
	return tracedColumn{lineage: united(left.lineage, right.Value.lineage)}
}

// selectBlock analyzes a SELECT in the scope of its FROM clause. It returns the result, and that scope if the rows may
// be sorted by its columns.
func (a *analysis) selectBlock(s *syntax.Select, scope *nameScope) (columnList, *nameScope) {
	a.hasJoin = a.hasJoin || len(s.From) > 1
	scope.Columns = unprunableIf(scope.Columns, s.Sample != nil, false)
	a.filter(s.Where, scope)

	hasWindow := s.Qualify != nil
	for _, item := range s.Items {
		a.subqueries(item, scope)
		hasWindow = hasWindow || syntax.Has[*syntax.Window](item)
	}
	a.subqueries(s.Having, unknownScope()) // aliases may hide columns here

	// Otherwise, a plain column in the select list is a column of each row, or a key of each group.
	hasSets := slices.ContainsFunc(s.GroupBy, func(x syntax.Expr) bool { return syntax.Has[*syntax.GroupingSet](x) })
	result := a.binder.SelectList(scope)
	if hasWindow || hasSets || s.DistinctOn != nil {
		return unprunable(result, hasSets), nil
	}
	if s.Distinct {
		return result, nil
	}
	return result, scope
}

// subqueries analyzes the queries within a node, whose results filter nothing.
func (a *analysis) subqueries(n syntax.Node, scope *nameScope) {
	defer func(was bool) { a.inExpression = was }(a.inExpression)
	a.inExpression = true
	syntax.Inspect(n, func(n syntax.Node) bool {
		q, isQuery := n.(*syntax.Query)
		if isQuery {
			a.query(q, scope)
		}
		return !isQuery
	})
}

func (a *analysis) selectItem(item *syntax.SelectItem, scope *nameScope) columnList {
	columns := a.binder.Bind(item, scope)
	if len(columns) == 1 && columns[0].Value.lineage != nil { // unnest of constants is one column
		columns[0].IsGap = false
	}
	return columns
}

// Value implements bind.Visitor.
func (a *analysis) Value(x syntax.Expr, scope *nameScope) tracedColumn {
	c := a.column(x, scope)
	if c.lineage == nil {
		c.lineage = a.constantColumn(x)
	}
	return c
}

// column returns the column whose values an expression has, or the zero column.
func (a *analysis) column(x syntax.Expr, scope *nameScope) tracedColumn {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.ColumnRef:
		return a.resolve(x.Path, scope)
	case *syntax.Cast:
		c := a.column(x.X, scope)
		if c.lineage != nil && c.lineage.domain == integerDomain && castDomain(x, 0) == integerDomain {
			return c
		}
	}
	return tracedColumn{}
}

// tableRef returns the columns of a table, view or WITH query. With several references, each may need other rows.
func (a *analysis) tableRef(ref *syntax.TableRef, outer *nameScope) columnList {
	uses := a.uses[ident.Fold(ref.Name())]
	if cte := a.binder.CTE(ref); cte != nil {
		uses = a.cteUses[cte]
	}
	return unprunableIf(a.binder.Bind(ref, outer), uses != 1 || ref.Sample != nil, false)
}

// Table implements bind.Visitor.
func (a *analysis) Table(ref *syntax.TableRef) columnList {
	t, q := a.definition(ref)
	switch known, isAnalyzed := a.results[q]; {
	case t != nil:
		return t.lineages()
	case isAnalyzed:
		return known
	case q != nil:
		return a.viewColumns(ident.Fold(ref.Name()))
	}
	return unknownColumns
}

// definition returns the table or the query that a reference reads. Both are nil for other relations.
func (a *analysis) definition(ref *syntax.TableRef) (*table, *syntax.Query) {
	if cte := a.binder.CTE(ref); cte != nil {
		q, _ := cte.Body.(*syntax.Query)
		return nil, q
	}
	if ref.Database() != "" || !isOne(ident.Fold(ref.Schema()), "", "main") {
		return nil, nil
	}
	name := ident.Fold(ref.Name())
	return a.relations.tables[name], a.views[name]
}

func (a *analysis) viewColumns(name string) columnList {
	defer func(view string, withs []*syntax.With) {
		a.view = view
		a.withs = withs
	}(a.view, a.withs)
	a.view = name
	a.withs = nil

	q := a.views[name]
	a.results[q] = unknownColumns
	a.results[q] = a.query(q, nil).Rename(a.relations.installed[name].columns...)
	return a.results[q]
}

// lineages returns the columns of a table.
func (t *table) lineages() (result columnList) {
	for i, f := range t.columns.Fields() {
		var c tracedColumn
		if d := domainOf(f.Type); d != "" && i < len(t.info.Schema.Fields) && t.isFilterable(i) {
			c.origin = tableColumn{t, i}
			c.lineage = &lineage{domain: d, sources: []tableColumn{c.origin}}
			if t.fragment == nil {
				c.lineage.prunable = c.lineage.sources
			}
		}
		result = append(result, bind.Column[tracedColumn]{Name: f.Name, Value: c})
	}
	return result
}
