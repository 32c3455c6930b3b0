package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// nameColumns gives columns without an alias the names that PostgreSQL gives them, because clients read values by
// name, and DuckDB takes the text of the expression:
//
//	SELECT version(), current_user, 1
//	SELECT version() AS "version", current_user AS "current_user", 1 AS "?column?"
func nameColumns(st syntax.Statement, _ Session) {
	if !is(st, 0, "select") {
		return
	}
	for i := 1; i < len(st.Tokens); i++ {
		end := itemEnd(st, i)
		if name := columnName(st, i, end); name != "" {
			st.Tokens[end-1].Text += ` AS "` + name + `"`
		}
		if !is(st, end, ",") {
			return
		}
		i = end
	}
}

// clauses are the keywords that end a SELECT list.
var clauses = []string{"from", "where", "group", "having", "window", "order", "limit", "offset", "fetch", "union", "intersect", "except"}

// itemEnd returns the index after the select item that starts at token i.
func itemEnd(st syntax.Statement, i int) int {
	for ; i < len(st.Tokens); i++ {
		switch t := st.Tokens[i]; {
		case t.IsSymbol("("):
			i = closing(st, i)
		case t.IsSymbol(","), t.Kind == syntax.Word && slices.Contains(clauses, t.Name()):
			return i
		}
	}
	return len(st.Tokens)
}

// columnName returns PostgreSQL's name for a select item that is a function call, a literal or a session keyword, or "".
func columnName(st syntax.Statement, first, end int) string {
	if first >= end {
		return ""
	}
	t := st.Tokens[first]
	switch {
	case is(st, first, "cast") || is(st, first, "trim"):
		return "" // named after its operand, and btrim
	case t.Name() != "" && is(st, first+1, "(") && closing(st, first+1) == end-1:
		return t.Name()
	case end > first+1:
		return ""
	case t.Kind == syntax.Number || t.Kind == syntax.Text || t.Is("null"):
		return "?column?"
	case sessionWord(st, first):
		return t.Name()
	}
	return ""
}
