package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// resultColumnName gives a result column PostgreSQL's name, because DuckDB would name it by the text of its
// translation:
//
//	SELECT count(*), a::text, 1
//	SELECT count(*) AS "count", a::text AS "a", 1 AS "?column?"
func resultColumnName(t *translator, item *syntax.SelectItem) syntax.Node {
	if column, ok := item.X.(*syntax.ColumnRef); ok && !rewrite.IsSessionKeyword(column) {
		return item
	}
	if item.Alias.Name != "" || !t.isNameVisible() || expandsToColumns(item.X) {
		return item
	}
	name, _ := columnName(item.X)
	item.Alias = syntax.QuotedIdent(cmp.Or(name, "?column?"))
	return item
}

// isNameVisible reports whether the name of the current select item is visible to the client, to an outer query or in
// a table.
func (t *translator) isNameVisible() bool {
	switch t.Parent().(type) {
	case *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge:
		return true // RETURNING
	case *syntax.Select:
	default:
		return false
	}

	for n := range t.Ancestors() {
		switch n.(type) {
		case *syntax.Select, *syntax.SetOp, *syntax.Query:
		case *syntax.Subquery, *syntax.In, *syntax.Quantified, *syntax.Insert:
			return false
		default:
			return true
		}
	}
	return true
}

// expandsToColumns reports whether a select item stands for several columns, as * and max(COLUMNS(…)) do.
func expandsToColumns(item syntax.Expr) (expands bool) {
	syntax.Inspect(item, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			return false
		case *syntax.Is: // t.* IS NULL is one column
			return !isStar(n.X) && !isRow(n.X)
		case *syntax.Star:
			expands = true
		case *syntax.Field:
			expands = expands || n.Name.Name == ""
		case *syntax.Call:
			expands = expands || n.Name.Is("columns")
			return !slices.ContainsFunc(n.Args, isStar) // count(*) is one column
		}
		return !expands
	})
	return expands
}

func isStar(x syntax.Expr) bool { return rewrite.Is[*syntax.Star](x) }

// columnName returns PostgreSQL's name for an expression, or "". A weak name gives way to the type of an enclosing
// cast. It follows FigureColname in PostgreSQL's parser.
func columnName(x syntax.Expr) (name string, weak bool) {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.ColumnRef:
		return x.Path.Last().Folded(), false
	case *syntax.Field:
		return x.Name.Folded(), false
	case *syntax.Subscript:
		return columnName(x.X)
	case *syntax.Collate:
		return columnName(x.X)
	case *syntax.Call:
		return callName(x), false
	case *syntax.Cast:
		if x.Style == syntax.CastTry {
			return "try_cast", false
		}
		return strongNameOr(x.X, pgfunc.InternalTypeName(x.Type))
	case *syntax.Case:
		return strongNameOr(x.Else, "case")
	case *syntax.Interval:
		return "interval", true
	case *syntax.Row:
		return "row", false
	case *syntax.Array:
		if x.Keyword {
			return "array", false
		}
	case *syntax.Binary:
		if x.Op == "AT TIME ZONE" {
			return "timezone", false
		}
	case *syntax.Subquery:
		if x.Kind == syntax.ScalarSubquery {
			return firstColumnName(x.Query)
		}
		return strings.ToLower(string(x.Kind)), false
	}
	return "", true
}

func strongNameOr(x syntax.Expr, fallback string) (name string, weak bool) {
	if name, weak := columnName(x); !weak {
		return name, false
	}
	return fallback, true
}

func callName(c *syntax.Call) string {
	name := c.Name.Last().Folded()
	keywords := strings.Join(c.Keywords, " ")
	switch {
	case name != "trim":
		return name
	case strings.HasPrefix(keywords, "LEADING"):
		return "ltrim"
	case strings.HasPrefix(keywords, "TRAILING"):
		return "rtrim"
	}
	return "btrim"
}

func firstColumnName(body syntax.QueryBody) (name string, weak bool) {
	items := syntax.FirstItems(body)
	if len(items) == 0 {
		return "", true
	}
	first := items[0]
	if first.Alias.Name != "" {
		return first.Alias.Folded(), false
	}
	return columnName(first.X)
}
