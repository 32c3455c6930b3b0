package postgres

import "github.com/tarnlake/tarn/internal/sql/syntax"

// writeParts has the parts of an INSERT, UPDATE, DELETE or MERGE that type inference needs. DuckDB sees tables as
// read-only views, so it gets the expressions as a query:
//
//	UPDATE orders o SET total = $1, qty = qty + $2 FROM lines l WHERE l.id = $3
//	SELECT qty + $2, l.id = $3 FROM orders o, lines l         -- and $1 is assigned to total
type writeParts struct {
	with     *syntax.With
	target   *syntax.TableRef
	from     []syntax.FromItem // including the target
	items    []*syntax.SelectItem
	assigned []assigned
}

// assigned is a parameter that is a column's whole new value.
type assigned struct {
	parameter int
	column    string // "": see position
	position  int
}

// splitWrite takes a write apart, and reuses its nodes. It returns nil for other statements.
func splitWrite(st syntax.Stmt) (w *writeParts) {
	switch st := st.(type) {
	case *syntax.Insert:
		w = newWriteParts(st.With, st.Table, st.Returning)
		w.insert(st)
		w.onConflict(st.OnConflict)
	case *syntax.Update:
		w = newWriteParts(st.With, st.Table, st.Returning)
		w.from = append(w.from, st.From...)
		w.set(st.Set)
		w.expression(st.Where)
	case *syntax.Delete:
		w = newWriteParts(st.With, st.Table, st.Returning)
		w.from = append(w.from, st.Using...)
		w.expression(st.Where)
	case *syntax.Merge:
		w = newWriteParts(st.With, st.Table, st.Returning)
		w.merge(st)
	}
	return w
}

func newWriteParts(with *syntax.With, target *syntax.TableRef, returning []*syntax.SelectItem) *writeParts {
	target.Role = syntax.Source
	target.Only = false
	w := &writeParts{with: with, target: target, from: []syntax.FromItem{target}}
	for _, item := range returning {
		if syntax.Has[*syntax.Param](item) {
			w.expression(item.X)
		}
	}
	return w
}

func (w *writeParts) query() *syntax.Query {
	body := syntax.SelectAll(w.from...)
	if len(w.items) > 0 {
		body.Items = w.items
	}
	return &syntax.Query{With: w.with, Body: body}
}

// expression adds an expression that may be nil. Even one without parameters matters, because DuckDB binds a common
// table expression only if it is used.
func (w *writeParts) expression(x syntax.Expr) {
	if x != nil {
		w.items = append(w.items, syntax.NewItem(x, ""))
	}
}

// subquery adds a query with any number of columns.
func (w *writeParts) subquery(q *syntax.Query) {
	w.expression(&syntax.Subquery{Kind: syntax.ExistsSubquery, Query: q})
}

func (w *writeParts) set(list []*syntax.Assignment) {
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
func (w *writeParts) row(columns []syntax.Ident, values ...syntax.Expr) {
	for i, v := range values {
		if !w.assign(columns, i, v) && syntax.Has[*syntax.Param](v) {
			w.expression(v)
		}
	}
}

// assign records value number i of a row, and reports whether it is a parameter.
func (w *writeParts) assign(columns []syntax.Ident, i int, v syntax.Expr) bool {
	p, ok := v.(*syntax.Param)
	if !ok {
		return false
	}
	a := assigned{parameter: p.Index, position: i}
	if i < len(columns) {
		a.column = columns[i].Name
	}
	w.assigned = append(w.assigned, a)
	return true
}

func (w *writeParts) insert(st *syntax.Insert) {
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
	for i, item := range firstItems(source) {
		if _, isStar := item.X.(*syntax.Star); isStar || st.ByName { // the positions of the columns are unknown
			return
		}
		w.assign(st.Columns, i, item.X)
	}
}

// firstItems returns the list of a query's leftmost SELECT, or nil.
func firstItems(body syntax.QueryBody) []*syntax.SelectItem {
	switch body := body.(type) {
	case *syntax.Select:
		return body.Items
	case *syntax.Query:
		return firstItems(body.Body)
	case *syntax.SetOp:
		return firstItems(body.Left)
	}
	return nil
}

func (w *writeParts) onConflict(c *syntax.OnConflict) {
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

func (w *writeParts) merge(st *syntax.Merge) {
	w.from[0] = &syntax.JoinedTable{Left: w.target, Right: st.Source, On: st.On, Using: st.Using}
	for _, when := range st.Whens {
		w.expression(when.Condition)
		w.set(when.Set)
		if when.Values != nil {
			w.row(when.Columns, when.Values.Values...)
		}
	}
}
