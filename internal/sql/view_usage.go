package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// columnUsage tells which columns of its tables a query may read:
//
//	SELECT o.id, name FROM o JOIN c USING (k) UNION SELECT * FROM d     o: id, name, k     c: name, k     d: all
//
// In case of doubt a column counts as read. So a scope has all tables of its SELECT, even the later ones, and a name
// counts for each table that is visible. Views store the result, so it must not change within a protocol version.
type columnUsage struct {
	binder    *bind.Binder[*syntax.TableRef] // only counts steps
	tables    []*syntax.TableRef
	scopes    map[*syntax.TableRef]*usageScope // of the tables
	mentions  map[columnMention]bool
	wholeRows map[*usageScope]bool // see readsWholeRows
}

// usageScope has a gap for each name of a table, because the tree does not show the columns.
type usageScope = bind.Scope[*syntax.TableRef]

// columnMention is a name or a * with the name before its dot, if any, in lower case.
type columnMention struct {
	scope           *usageScope
	qualifier, name string
	isLast          bool // it ends a path, and so may mean a whole row
}

// maxUsageSteps bounds the time. Beyond it, all columns count as read, and all tables have namesakes.
const maxUsageSteps = 10_000_000

func newColumnUsage(query syntax.Node) *columnUsage {
	u := &columnUsage{
		binder:    bind.New[*syntax.TableRef](nil, maxUsageSteps),
		tables:    syntax.Tables(query),
		scopes:    map[*syntax.TableRef]*usageScope{},
		mentions:  map[columnMention]bool{},
		wholeRows: map[*usageScope]bool{},
	}
	u.visit(query, &usageScope{})

	for _, t := range u.tables {
		for _, name := range []string{qualifierOf(t), fullNameAlias(t)} {
			gap := bind.Column[*syntax.TableRef]{Source: &bind.Source{Name: name}, IsGap: true, Value: t}
			u.scopes[t].Columns = append(u.scopes[t].Columns, gap)
		}
	}
	return u
}

func (u *columnUsage) visit(n syntax.Node, scope *usageScope) {
	if readsWholeRows(n) {
		u.wholeRows[scope] = true
	}
	u.noteNames(n, scope)

	switch n := n.(type) {
	case *syntax.Query:
		u.visitQuery(n, scope)
		return
	case *syntax.SetOp:
		u.visitOperand(n.Left, scope)
		u.visitOperand(n.Right, scope)
		return
	case *syntax.TableRef:
		u.scopes[n] = scope
	}
	for child := range syntax.Children(n) {
		if _, isQuery := child.(*syntax.Query); isQuery {
			u.visit(child, &usageScope{Outer: scope})
		} else if !isCountStar(n, child) {
			u.visit(child, scope)
		}
	}
}

// visitOperand visits an operand of a set operation. A chain of them adds only one scope, so that lookups stay short.
func (u *columnUsage) visitOperand(operand syntax.QueryBody, scope *usageScope) {
	if _, isChain := operand.(*syntax.SetOp); !isChain {
		scope = &usageScope{Outer: scope}
	}
	u.visit(operand, scope)
}

// visitQuery visits a query and its body in one scope, because (SELECT a FROM t) ORDER BY b reads t.b. It skips sort
// keys that are aliases of the select list. Only there does an alias take precedence over a table's column.
func (u *columnUsage) visitQuery(q *syntax.Query, scope *usageScope) {
	aliases := map[string]bool{}
	if body, ok := q.Body.(*syntax.Select); ok {
		for _, item := range body.Items {
			aliases[ident.Fold(item.Alias.Name)] = true
		}
	}
	for child := range syntax.Children(q) {
		if key, ok := child.(*syntax.OrderItem); ok {
			name, isName := key.X.(*syntax.ColumnRef)
			if isName && len(name.Path) == 1 && aliases[ident.Fold(name.Path[0].Name)] {
				continue
			}
		}
		u.visit(child, scope)
	}
}

// isCountStar reports whether a node is the * in count(*).
func isCountStar(parent, n syntax.Node) bool {
	call, isCall := parent.(*syntax.Call)
	star, isStar := n.(*syntax.Star)
	return isCall && isStar && call.Name.Is("count") && len(star.Table) == 0 && len(star.Replace) == 0
}

// readsWholeRows reports whether a node may read columns of its scope without their names, or under other names.
func readsWholeRows(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Star:
		return len(n.Table) == 0
	case *syntax.Call:
		return n.Name.Last().Is("columns")
	case *syntax.TableRef:
		return n.Role != syntax.Source || len(n.Alias.Columns) > 0
	case *syntax.JoinedTable:
		return n.Natural
	case *syntax.ParenTable:
		return n.Alias.Name != ""
	case *syntax.Pivot:
		return true
	}
	return false
}

// readsOnlyByName reports whether opaque syntax is known to read only columns that it names, and to add no columns to
// its query. Any other kind, also a future one, may read all columns that are visible to it.
func readsOnlyByName(o *syntax.Opaque) bool {
	switch o.Kind {
	case syntax.OpaqueStruct, syntax.OpaqueMap, syntax.OpaqueComprehension, syntax.OpaqueSlice, syntax.OpaqueFactorial,
		syntax.OpaqueFrame, syntax.OpaqueSample:
		return true
	}
	return false
}

// noteNames records the names in a node that may be columns.
func (u *columnUsage) noteNames(n syntax.Node, scope *usageScope) {
	switch n := n.(type) {
	case *syntax.ColumnRef:
		u.notePath(scope, syntax.Names(n.Path)...)
	case *syntax.Call:
		u.notePath(scope, receiverPath(n)...)
	case *syntax.Star:
		if len(n.Table) > 0 {
			u.notePath(scope, append(syntax.Names(n.Table), "*")...)
		}
	case *syntax.JoinedTable:
		for _, column := range n.Using {
			u.notePath(scope, column.Name)
		}
	case *syntax.Opaque:
		if !readsOnlyByName(n) {
			u.notePath(scope, "*") // which also reaches the outer scopes
		}
	case *syntax.Verbatim: // the parser has not interpreted these words
		for _, name := range n.Names() {
			u.notePath(scope, name)
		}
	}
}

// receiverPath returns the qualifiers of a function's name. They may be a column, because x.f() is f(x).
func receiverPath(call *syntax.Call) []string { return syntax.Names(call.Name[:len(call.Name)-1]) }

func (u *columnUsage) notePath(scope *usageScope, path ...string) {
	var m columnMention
	for i, name := range path {
		m = columnMention{scope: scope, qualifier: m.name, name: ident.Fold(name), isLast: i == len(path)-1}
		u.mentions[m] = true
	}
}

// markReads sets ReadsAll and IsRead in the sources of the query.
func (u *columnUsage) markReads(sources wire.ViewSources) {
	columns := map[sourceColumn]bool{} // whether the query may name them
	for _, source := range sources {
		for _, c := range source.Columns {
			columns[sourceColumn{source.Name, ident.Fold(c.Name)}] = false
		}
	}
	readsAll := map[string]bool{}
	for _, t := range u.tables {
		readsAll[sourceName(t)] = readsAll[sourceName(t)] || u.wholeRows[u.scopes[t]]
	}

	for m := range u.mentions {
		if !u.binder.SpendOn(m.scope) {
			break
		}
		for gap := range m.scope.Visible("") {
			column := sourceColumn{sourceName(gap.Value), m.name}
			_, exists := columns[column]
			isNamed := m.qualifier == "" || ident.Equal(m.qualifier, gap.Source.Name)
			if isNamed && exists {
				columns[column] = true
			}

			hidesRow := exists && m.name == qualifierOf(gap.Value)
			isRow := m.isLast && ident.Equal(m.name, gap.Source.Name) && !hidesRow
			if isRow || (isNamed && m.name == "*") {
				readsAll[column.source] = true
			}
		}
	}

	for i, source := range sources {
		sources[i].ReadsAll = readsAll[source.Name] || !u.binder.Spend(0)
		for j, c := range source.Columns {
			source.Columns[j].IsRead = sources[i].ReadsAll || columns[sourceColumn{source.Name, ident.Fold(c.Name)}]
		}
	}
}

// sourceColumn is a ViewSource.Name with a folded column name.
type sourceColumn struct{ source, name string }

// sourceName returns the name of a table reference in the catalog's notation.
func sourceName(t *syntax.TableRef) string { return naming.JoinName(t.Schema(), t.Name()) }

func qualifierOf(t *syntax.TableRef) string { return ident.Fold(cmp.Or(t.Alias.Name, t.Name())) }
