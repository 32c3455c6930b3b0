package postgres

import (
	"cmp"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// write is the outline of an INSERT, UPDATE, DELETE or MERGE, for type inference. DuckDB sees tables as read-only
// views, so it gets the expressions as a query:
//
//	UPDATE orders o SET total = $1, qty = qty + $2 FROM lines l WHERE l.id = $3
//	SELECT (qty + $2), (l.id = $3) FROM orders o, lines l         -- and $1 is assigned to total
type write struct {
	with        string // common table expressions
	target      string // with its alias
	others      string // the rest of the FROM clause
	assigned    []assigned
	expressions []string
}

// assigned is a parameter that is a column's whole new value.
type assigned struct {
	parameter int
	column    string // "": see position
	position  int
}

func outlineWrite(st syntax.Statement) *write {
	with, st := cut(st, "insert", "update", "delete", "merge")
	st, returning := cut(st, "returning")
	w := &write{with: with.String()}
	for _, item := range items(skip(returning, 1)) {
		if item.Parameters() > 0 {
			w.expressions = append(w.expressions, item.String())
		}
	}

	switch st.Word(0) {
	case "INSERT":
		w.insert(st)
	case "UPDATE":
		target, rest := cut(st.From(1), "set")
		w.target = target.String()
		w.clauses(rest)
	case "DELETE":
		target, rest := cut(skip(st, 2), "using", "where")
		w.target = target.String()
		w.clauses(rest)
	case "MERGE":
		w.merge(skip(st, 2))
	}
	return w
}

func (w *write) query() syntax.Statement {
	return syntax.First(
		w.with + " SELECT " + cmp.Or(strings.Join(w.expressions, ", "), "1") + " FROM " + w.target + w.others,
	)
}

// expression adds an expression that may be empty. Even one without parameters matters, because DuckDB binds a common
// table expression only if it is used.
func (w *write) expression(e syntax.Statement) {
	if len(e.Tokens) > 0 {
		w.expressions = append(w.expressions, "("+e.String()+")")
	}
}

// clauses reads the clauses SET, FROM, USING and WHERE.
func (w *write) clauses(st syntax.Statement) {
	if st.Is(0, "set") {
		var list syntax.Statement
		list, st = cut(st.From(1), "from", "where")
		for _, item := range items(list) {
			columns, values := cut(item, "=")
			w.set(columns, skip(values, 1))
		}
	}

	tables, condition := cut(st, "where")
	if len(tables.Tokens) > 1 {
		w.others = ", " + tables.From(1).String()
	}
	w.expression(skip(condition, 1))
}

// set reads column = value and (columns) = [ROW] (values).
func (w *write) set(columns, values syntax.Statement) {
	open := find(values, "(")
	switch {
	case !columns.IsSymbol(0, "("):
		w.row(names(columns), []syntax.Statement{values})
	case !values.Is(open+1, "select"):
		w.row(names(inside(columns, 0)), items(inside(values, open)))
	}
}

// row reads the values for the given columns, or for all columns of the table.
func (w *write) row(columns []string, values []syntax.Statement) {
	for i, v := range values {
		if !w.assign(columns, i, v) && v.Parameters() > 0 {
			w.expression(v)
		}
	}
}

// assign records value number i of a row, and reports whether it is a parameter, with at most an alias.
func (w *write) assign(columns []string, i int, v syntax.Statement) bool {
	if len(v.Tokens) == 0 || v.Tokens[0].Index() == 0 || (len(v.Tokens) > 1 && !v.Is(1, "as")) {
		return false
	}
	a := assigned{parameter: v.Tokens[0].Index(), position: i}
	if i < len(columns) {
		a.column = columns[i]
	}
	w.assigned = append(w.assigned, a)
	return true
}

// insert reads INSERT [OR …] INTO | OVERWRITE [TABLE] table [AS alias] [(columns)] rows [ON CONFLICT … DO UPDATE …].
func (w *write) insert(st syntax.Statement) {
	_, st = cut(st, "into", "overwrite")
	for st.Is(0, "into") || st.Is(0, "overwrite") || st.Is(0, "table") {
		st = st.From(1)
	}
	target, rest := cut(st, "(", "values", "select", "with", "from", "by")
	w.target = target.String()

	end := 0
	for end < len(rest.Tokens) && !rest.Is(end, "on", "conflict") {
		end++
	}
	w.rows(rest.Until(end))

	_, update := cut(rest.From(end), "set")
	update = syntax.First(update.String())
	for i, t := range update.Tokens {
		if t.Name() == "excluded" && update.IsSymbol(i+1, ".") { // which has the table's columns
			update.Replace(i, 2, "")
		}
	}
	w.clauses(syntax.First(update.String()))
}

// rows reads [(columns)] VALUES …, or [(columns)] query.
func (w *write) rows(st syntax.Statement) {
	var columns []string
	if st.IsSymbol(0, "(") && !st.Is(1, "select") && !st.Is(1, "with") {
		columns = names(inside(st, 0))
		st = skip(st, st.Closing(0)+1)
	}

	_, source := cut(st, "values", "select", "with", "from", "(")
	if source.Is(0, "values") {
		for _, row := range items(source.From(1)) {
			w.row(columns, items(inside(row, 0)))
		}
		return
	}

	if len(source.Tokens) > 0 {
		w.expressions = append(w.expressions, "EXISTS ("+source.String()+")")
	}
	if list, _ := cut(source, "from", "where", "union"); list.Is(0, "select") && !st.Is(0, "by", "name") {
		for i, v := range items(list.From(1)) {
			w.assign(columns, i, v)
		}
	}
}

// merge reads target USING source ON condition, and the WHEN clauses.
func (w *write) merge(st syntax.Statement) {
	target, st := cut(st, "using")
	source, st := cut(st, "when")
	w.target = target.String()
	w.others = " JOIN " + skip(source, 1).String()

	for len(st.Tokens) > 0 {
		var when syntax.Statement
		when, st = cut(st.From(1), "when")
		match, action := cut(when, "then")
		_, condition := cut(match, "and")
		w.expression(skip(condition, 1))
		if action.Is(1, "insert") {
			w.rows(action.From(2))
		} else {
			w.clauses(skip(action, 2))
		}
	}
}
