package infer

import (
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Write has the parts of an INSERT, UPDATE, DELETE or MERGE that type inference needs. DuckDB sees tables as
// read-only views, so it gets the expressions as a query:
//
//	UPDATE orders o SET total = $1, qty = qty + $2 FROM lines l WHERE l.id = $3
//	SELECT qty + $2, l.id = $3 FROM orders o, lines l         -- and $1 is assigned to total
type Write struct {
	Target      *syntax.TableRef
	Assignments []Assignment

	with  *syntax.With
	from  []syntax.FromItem // including the target
	items []*syntax.SelectItem
}

// Assignment is a column's new value that has a parameter.
type Assignment struct {
	Value syntax.Expr

	column   string // "": see position
	position int
}

// Column returns the index of the assigned column among the names of the table's columns, or -1.
func (a Assignment) Column(names []string) int {
	switch {
	case a.column != "":
		return slices.IndexFunc(names, func(name string) bool { return ident.Equal(name, a.column) })
	case a.position < len(names):
		return a.position
	}
	return -1
}

// SplitWrite takes a write apart, and reuses its nodes. It returns nil for other statements.
func SplitWrite(st syntax.Stmt) (w *Write) {
	switch st := st.(type) {
	case *syntax.Insert:
		w = newWrite(st.With, st.Table, st.Returning)
		w.insert(st)
		w.onConflict(st.OnConflict)
	case *syntax.Update:
		w = newWrite(st.With, st.Table, st.Returning)
		w.from = append(w.from, st.From...)
		w.set(st.Set)
		w.expression(st.Where)
	case *syntax.Delete:
		w = newWrite(st.With, st.Table, st.Returning)
		w.from = append(w.from, st.Using...)
		w.expression(st.Where)
	case *syntax.Merge:
		w = newWrite(st.With, st.Table, st.Returning)
		w.merge(st)
	}
	return w
}

func newWrite(with *syntax.With, target *syntax.TableRef, returning []*syntax.SelectItem) *Write {
	target.Role = syntax.Source
	target.Only = false
	w := &Write{with: with, Target: target, from: []syntax.FromItem{target}}
	for _, item := range returning {
		if syntax.Has[*syntax.Param](item) {
			w.expression(item.X)
		}
	}
	return w
}

// Query returns a query with all expressions of the write that are not just a parameter.
func (w *Write) Query() *syntax.Query {
	body := syntax.SelectAll(w.from...)
	if len(w.items) > 0 {
		body.Items = w.items
	}
	return &syntax.Query{With: w.with, Body: body}
}

// expression adds an expression that may be nil. Even one without parameters matters, because DuckDB binds a common
// table expression only if it is used.
func (w *Write) expression(x syntax.Expr) {
	if x != nil {
		w.items = append(w.items, syntax.NewItem(x, ""))
	}
}

// subquery adds a query with any number of columns.
func (w *Write) subquery(q *syntax.Query) {
	w.expression(&syntax.Subquery{Kind: syntax.ExistsSubquery, Query: q})
}

func (w *Write) set(list []*syntax.Assignment) {
	for _, a := range list {
		if a.Columns == nil {
			w.row([]syntax.Ident{a.Column.Last()}, a.Value)
			continue
		}
		switch v := a.Value.(type) {
		case *syntax.Row:
			w.row(a.Columns, v.Values...)
		case *syntax.Subquery:
			w.subquery(v.Query)
		default:
			w.row(a.Columns, v)
		}
	}
}

// row adds the values for the given columns, or for all columns of the table.
func (w *Write) row(columns []syntax.Ident, values ...syntax.Expr) {
	for i, v := range values {
		w.assign(columns, i, v)
		if _, isParameter := v.(*syntax.Param); !isParameter && syntax.Has[*syntax.Param](v) {
			w.expression(v)
		}
	}
}

// assign records value number i of a row.
func (w *Write) assign(columns []syntax.Ident, i int, v syntax.Expr) {
	if !syntax.Has[*syntax.Param](v) {
		return
	}
	a := Assignment{Value: v, position: i}
	if i < len(columns) {
		a.column = columns[i].Name
	}
	w.Assignments = append(w.Assignments, a)
}

func (w *Write) insert(st *syntax.Insert) {
	if st.Source == nil {
		return
	}
	source := st.Source.Unparen()
	if values, ok := source.Body.(*syntax.Values); ok && source.With == nil {
		for _, row := range values.Rows {
			w.row(st.Columns, row.Values...)
		}
		return
	}

	w.subquery(source)
	for i, item := range syntax.FirstItems(source) {
		switch _, isStar := item.X.(*syntax.Star); {
		case st.ByName && item.Alias.Name != "":
			w.assign([]syntax.Ident{item.Alias}, 0, item.X)
		case st.ByName:
		case isStar: // the positions of the later columns are unknown
			return
		default:
			w.assign(st.Columns, i, item.X)
		}
	}
}

func (w *Write) onConflict(c *syntax.OnConflict) {
	if c == nil {
		return
	}
	for column := range syntax.All[*syntax.ColumnRef](c) {
		if len(column.Path) > 1 && column.Path[0].Is("excluded") { // which has the table's columns
			column.Path = column.Path[1:]
		}
	}
	w.set(c.Set)
	w.expression(c.Where)
}

func (w *Write) merge(st *syntax.Merge) {
	w.from[0] = &syntax.JoinedTable{Left: w.Target, Right: st.Source, On: st.On, Using: st.Using}
	for _, when := range st.Whens {
		w.expression(when.Condition)
		w.set(when.Set)
		if when.Values != nil {
			w.row(when.Columns, when.Values.Values...)
		}
	}
}
