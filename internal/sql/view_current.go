package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// CurrentQuery returns a query that means now what a view's query meant when it was created. After the table r was
// renamed to s, and its column qty to quantity:
//
//	SELECT sum(qty) FROM r
//	SELECT sum(qty) FROM (SELECT "quantity" AS "qty" FROM "s") AS "r"
//
// Only table references are replaced, so no expression has to be understood. A reference stays as it is unless a change
// concerns it. The result of a stopped view is only for display; see CheckNotStopped.
func CurrentQuery(query string, sources wire.ViewSources) string {
	changed := map[string]wire.ViewSource{}
	for _, source := range sources {
		if source.Current != source.Name || source.Altered != nil {
			changed[source.Name] = source
		}
	}
	if len(changed) == 0 {
		return query
	}

	tree, ok := syntax.First(query).Tree().(*syntax.Query)
	if !ok {
		return "" // no view is created without a query, and the old text could read the wrong columns
	}
	return syntax.Format(newSourceEditor(tree, changed).edit(tree))
}

// CurrentView returns a view as queries and clients get it: with its CurrentQuery, and without its sources and rules.
func CurrentView(stored *wire.View) *wire.View {
	v := *stored
	v.Query = CurrentQuery(v.Query, v.Sources)
	if v.Query != stored.Query && slices.ContainsFunc(v.Output, IsGeneratedName) {
		v.Columns = v.Output
	}
	if err := CheckNotStopped(v.Name, v.Sources); err != nil {
		v.Stopped = fault.FromError(err)
	}
	v.Sources = nil
	v.Rules = nil
	return &v
}

// CurrentMaterialized is CurrentView for the definition of a materialized view, which may be nil.
func CurrentMaterialized(stored *wire.Materialized) *wire.Materialized {
	if stored == nil {
		return nil
	}
	v := *stored
	v.Query = CurrentQuery(v.Query, v.Sources)
	v.Sources = nil
	return &v
}

// IsGeneratedName reports whether a column name may be the text of an expression, which CurrentQuery can change.
func IsGeneratedName(name string) bool { return strings.ContainsAny(name, "(. ") }

// sourceEditor is one call of CurrentQuery.
type sourceEditor struct {
	changed   map[*syntax.TableRef]changedSource // the references to replace
	fullNames map[string]bool                    // see FullNameAliases
	withNames map[string]bool                    // of the WITH queries, in lower case

	aliases map[string]string // that the editor has added, by table name in lower case
	with    []*syntax.CTE     // the projections for table functions, which accept only a name
}

// changedSource is what a table reference has to read now.
type changedSource struct {
	name       string
	projection []ProjectedColumn // nil: the columns are read as they are
}

// ProjectedColumn is an item of a select list that only renames a column.
type ProjectedColumn struct{ Column, As string }

func newSourceEditor(query *syntax.Query, sources map[string]wire.ViewSource) *sourceEditor {
	usage := newColumnUsage(query)
	e := &sourceEditor{
		changed:   map[*syntax.TableRef]changedSource{},
		fullNames: usage.fullNameAliases(),
		withNames: map[string]bool{},
		aliases:   map[string]string{},
	}
	for cte := range syntax.All[*syntax.CTE](query) {
		e.withNames[ident.Fold(cte.Name.Name)] = true
	}

	mentioned := map[string]bool{}
	for m := range usage.mentions {
		mentioned[m.name] = true
	}
	projections := map[string][]ProjectedColumn{}
	for name, source := range sources {
		projections[name] = projectionOf(source, mentioned)
	}
	for _, t := range usage.tables {
		source := sources[sourceName(t)]
		projection := projections[source.Name]
		if readsOldVersion(t) {
			projection = nil
		}
		if projection != nil || source.Current != source.Name {
			e.changed[t] = changedSource{source.Current, projection}
		}
	}
	return e
}

// projectionOf returns the select list that gives a source its original columns, or nil if it needs none. mentioned has
// the names in the query's expressions, in lower case.
func projectionOf(source wire.ViewSource, mentioned map[string]bool) (projection []ProjectedColumn) {
	if len(source.Altered) == 0 {
		return nil
	}
	isNeeded := source.ReadsAll
	kept := map[string]bool{}
	for _, c := range source.Columns {
		kept[c.Name] = c.Current == c.Name
		if c.IsRead {
			current := cmp.Or(c.Current, c.Name)
			projection = append(projection, ProjectedColumn{current, c.Name})
			isNeeded = isNeeded || current != c.Name
		}
	}

	// A new name could hide an alias or a column of another table.
	captures := func(name string) bool { return !kept[name] && mentioned[ident.Fold(name)] }
	if !isNeeded && !slices.ContainsFunc(source.Altered, captures) {
		return nil
	}
	if projection == nil {
		return []ProjectedColumn{{source.Altered[0], "unread column"}}
	}
	return projection
}

// edit changes a query in place, and returns its new root.
func (e *sourceEditor) edit(query *syntax.Query) *syntax.Query {
	query = syntax.Rewrite(query, e.replaceReference)
	syntax.Inspect(query, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.ColumnRef:
			n.Path = e.requalify(n.Path, 3)
		case *syntax.Call:
			n.Name = e.requalify(n.Name, 3)
		case *syntax.Star:
			n.Table = e.requalify(n.Table, 2)
		}
		return true
	})
	if e.with == nil {
		return query
	}
	return &syntax.Query{With: &syntax.With{CTEs: e.with}, Body: syntax.SelectAll(&syntax.DerivedTable{Query: query})}
}

func (e *sourceEditor) replaceReference(n syntax.Node) syntax.Node {
	isChanged := func(t *syntax.TableRef) bool {
		_, ok := e.changed[t]
		return ok
	}
	switch n := n.(type) {
	case *syntax.TableRef:
		if isChanged(n) && n.Role == syntax.Source {
			return e.fromItem(n)
		}
		if isChanged(n) && n.Role == syntax.Argument {
			return e.argument(n)
		}
	case *syntax.TableQuery:
		if isChanged(n.Table) {
			return syntax.SelectAll(e.fromItem(n.Table))
		}
	case *syntax.Describe:
		if isChanged(n.Table) {
			return &syntax.Describe{Verb: n.Verb, Query: syntax.NewQuery(syntax.SelectAll(e.fromItem(n.Table)))}
		}
	}
	return n
}

// fromItem returns the replacement for a table reference in FROM.
func (e *sourceEditor) fromItem(t *syntax.TableRef) syntax.FromItem {
	alias := t.Alias
	if alias.Name == "" {
		alias.Ident = syntax.QuotedIdent(e.addAlias(t))
	}
	table := e.currentTable(t)
	if projection := e.changed[t].projection; projection != nil {
		return &syntax.DerivedTable{Query: projectionQuery(projection, table), Alias: alias, Sample: t.Sample}
	}
	table.Alias = alias
	table.Sample = t.Sample
	return table
}

// argument returns the replacement for the table in a call such as query_table('t').
func (e *sourceEditor) argument(t *syntax.TableRef) syntax.Expr {
	table := e.currentTable(t)
	projection := e.changed[t].projection
	if projection == nil {
		return syntax.NewString(syntax.Format(table))
	}
	name := fmt.Sprint("tarn_view_source_", len(e.with)+1)
	e.with = append(e.with, &syntax.CTE{Name: syntax.NewIdent(name), Body: projectionQuery(projection, table)})
	return syntax.NewString(name)
}

// currentTable returns a reference to the same version under the table's current name, which no WITH query can hide.
func (e *sourceEditor) currentTable(t *syntax.TableRef) *syntax.TableRef {
	in, name := wire.SplitName(e.changed[t].name)
	if e.withNames[ident.Fold(name)] {
		in = cmp.Or(in, wire.DefaultSchema)
	}
	table := syntax.NewTable(in, name)
	for i := range table.Path {
		table.Path[i].Quoted = true
	}
	table.AsOf = t.AsOf
	return table
}

// addAlias returns the alias under which the query finds the columns of a table reference.
func (e *sourceEditor) addAlias(t *syntax.TableRef) string {
	name := ident.Fold(sourceName(t))
	e.aliases[name] = t.Name()
	if e.fullNames[name] {
		e.aliases[name] = fullNameAlias(t)
	}
	return e.aliases[name]
}

// requalify turns shop.orders.id into orders.id, if that table has got an alias. A path with fewer than minLength names
// has no schema.
func (e *sourceEditor) requalify(path syntax.Path, minLength int) syntax.Path {
	if len(path) < minLength {
		return path
	}
	alias := e.aliases[ident.Fold(naming.JoinName(path[0].Name, path[1].Name))]
	if alias == "" {
		return path
	}
	return append(syntax.Path{syntax.QuotedIdent(alias)}, path[2:]...)
}

// projectionQuery returns a query such as SELECT "a", "b" AS "c" FROM table.
func projectionQuery(projection []ProjectedColumn, table *syntax.TableRef) *syntax.Query {
	body := &syntax.Select{From: []syntax.FromItem{table}}
	for _, c := range projection {
		item := &syntax.SelectItem{X: &syntax.ColumnRef{Path: syntax.Path{syntax.QuotedIdent(c.Column)}}}
		if c.As != c.Column {
			item.Alias = syntax.QuotedIdent(c.As)
		}
		body.Items = append(body.Items, item)
	}
	return syntax.NewQuery(body)
}

// CutProjection takes the subquery that CurrentQuery adds out of a query of one table, and returns its select list. It
// returns the query and nil if there is no such subquery.
func CutProjection(query string) (string, []ProjectedColumn) {
	tree := syntax.First(query).Tree()
	tables := syntax.Tables(tree)
	if len(tables) != 1 || tables[0].Alias.Name != "" || tables[0].AsOf != nil {
		return query, nil
	}
	table := tables[0]

	for outer := range syntax.All[*syntax.Select](tree) {
		if len(outer.From) != 1 {
			continue
		}
		subquery, ok := outer.From[0].(*syntax.DerivedTable)
		if !ok || subquery.Sample != nil {
			continue
		}
		if projection := projectionIn(subquery.Query, table); projection != nil {
			table.Alias = subquery.Alias
			outer.From[0] = table
			return syntax.Format(tree), projection
		}
	}
	return query, nil
}

// projectionIn is the inverse of projectionQuery. It returns nil for any other query.
func projectionIn(q *syntax.Query, table *syntax.TableRef) (projection []ProjectedColumn) {
	body, ok := q.Body.(*syntax.Select)
	if !ok || !slices.Contains(body.From, syntax.FromItem(table)) {
		return nil
	}
	for _, item := range body.Items {
		column, ok := item.X.(*syntax.ColumnRef)
		if !ok {
			return nil
		}
		name := column.Path.Last().Name
		projection = append(projection, ProjectedColumn{name, cmp.Or(item.Alias.Name, name)})
	}
	if syntax.Canonical(q) != syntax.Canonical(projectionQuery(projection, table)) {
		return nil
	}
	return projection
}
