package sql

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// columnUsage tells which columns of its tables a query may read:
//
//	SELECT o.id, name FROM o JOIN c USING (k) UNION SELECT * FROM d     o: id, name, k     c: name, k     d: all
//
// In case of doubt a column counts as read. The nodes are numbered in the order of the visit, so that a scope is a
// range of numbers, and the usage takes linear time to build.
type columnUsage struct {
	tables   []*syntax.TableRef
	numbers  map[*syntax.TableRef]int
	scopes   map[*syntax.TableRef]*usageScope
	mentions map[columnMention][]int // ascending node numbers
	rows     map[string][]int        // the names that end a path, and so may mean a whole row
	prefixes map[columnMention]bool  // the mentions that another name follows, such as s.t in s.t.a
	visited  int                     // the number of the current node
}

// columnMention is a name or a * with the name before its dot, if any, in lower case.
type columnMention struct{ qualifier, name string }

// usageScope is the range of the nodes of one SELECT with its subqueries. Only there can its tables' columns be named.
type usageScope struct {
	start, end int
	readsAll   bool
}

func newColumnUsage(query syntax.Node) *columnUsage {
	u := &columnUsage{
		tables:   syntax.Tables(query),
		numbers:  map[*syntax.TableRef]int{},
		scopes:   map[*syntax.TableRef]*usageScope{},
		mentions: map[columnMention][]int{},
		rows:     map[string][]int{},
		prefixes: map[columnMention]bool{},
	}
	u.visitScope(query)
	return u
}

// visitScope visits a query, or an operand of a set operation, in a new scope.
func (u *columnUsage) visitScope(n syntax.Node) {
	scope := &usageScope{start: u.visited + 1}
	u.visit(n, scope)
	scope.end = u.visited + 1
}

func (u *columnUsage) visit(n syntax.Node, scope *usageScope) {
	u.visited++
	scope.readsAll = scope.readsAll || readsWholeRows(n)
	u.noteNames(n)

	switch n := n.(type) {
	case *syntax.Query:
		u.visitQuery(n, scope)
		return
	case *syntax.SetOp:
		u.visitScope(n.Left)
		u.visitScope(n.Right)
		return
	case *syntax.TableRef:
		u.numbers[n] = u.visited
		u.scopes[n] = scope
	}
	for child := range syntax.Children(n) {
		if _, isQuery := child.(*syntax.Query); isQuery {
			u.visitScope(child)
		} else if !isCountStar(n, child) {
			u.visit(child, scope)
		}
	}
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
	return isCall && isStar && call.Name.Is("count") && len(star.Table) == 0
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
func (u *columnUsage) noteNames(n syntax.Node) {
	switch n := n.(type) {
	case *syntax.ColumnRef:
		u.notePath(syntax.Names(n.Path)...)
	case *syntax.Call:
		u.notePath(receiverPath(n)...)
	case *syntax.Star:
		if len(n.Table) > 0 {
			u.notePath(append(syntax.Names(n.Table), "*")...)
		}
	case *syntax.JoinedTable:
		for _, column := range n.Using {
			u.notePath(column.Name)
		}
	case *syntax.Opaque:
		if !readsOnlyByName(n) {
			u.notePath("*") // which also reaches the outer scopes
		}
	case *syntax.Verbatim: // the parser has not interpreted these words
		for _, name := range n.Names() {
			u.notePath(name)
		}
	}
}

// receiverPath returns the qualifiers of a function's name. They may be a column, because x.f() is f(x).
func receiverPath(call *syntax.Call) []string { return syntax.Names(call.Name[:len(call.Name)-1]) }

func (u *columnUsage) notePath(path ...string) {
	var m columnMention
	for i, name := range path {
		m = columnMention{qualifier: m.name, name: ident.Fold(name)}
		u.mentions[m] = append(u.mentions[m], u.visited)
		if i+1 < len(path) {
			u.prefixes[m] = true
		} else {
			u.rows[m.name] = append(u.rows[m.name], u.visited)
		}
	}
}

// names reports whether the query may name a column of a table reference.
func (u *columnUsage) names(t *syntax.TableRef, column string) bool {
	return slices.ContainsFunc(append(qualifiersOf(t), ""), func(qualifier string) bool {
		return u.countInScope(t, u.mentions[columnMention{qualifier, ident.Fold(column)}]) > 0
	})
}

// readsAll reports whether the query depends on the whole list of the columns of a table reference.
func (u *columnUsage) readsAll(t *syntax.TableRef, columns []string) bool {
	namesRow := func(qualifier string) bool {
		hidesRow := func(column string) bool {
			return qualifier == qualifierOf(t) && ident.Equal(column, qualifier)
		}
		return u.countInScope(t, u.rows[qualifier]) > 0 && !slices.ContainsFunc(columns, hidesRow)
	}
	return u.scopes[t].readsAll || u.names(t, "*") || slices.ContainsFunc(qualifiersOf(t), namesRow)
}

// countInScope returns at how many of some ascending node numbers the columns of a table reference are visible.
func (u *columnUsage) countInScope(t *syntax.TableRef, numbers []int) int {
	start, _ := slices.BinarySearch(numbers, u.scopes[t].start)
	end, _ := slices.BinarySearch(numbers, u.scopes[t].end)
	return end - start
}

// sourceName returns the name of a table reference in the catalog's notation.
func sourceName(t *syntax.TableRef) string { return wire.JoinName(t.Schema(), t.Name()) }

func qualifierOf(t *syntax.TableRef) string { return ident.Fold(cmp.Or(t.Alias.Name, t.Name())) }

// qualifiersOf returns all names, in lower case, under which a query may find the columns of a table reference.
func qualifiersOf(t *syntax.TableRef) []string {
	return []string{qualifierOf(t), ident.Fold(fullNameAlias(t))}
}
