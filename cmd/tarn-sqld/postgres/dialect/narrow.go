package dialect

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// NarrowNumerics repairs a translated statement that the node has refused with wire.ImplicitRounding. A sum and a
// quotient both have 38 digits, so their common type would drop a part of the quotient's fraction. It keeps all of it
// if each alternative has at most 18 digits before the point:
//
//	coalesce(total, mean)   →   coalesce(pg_narrow(total), pg_narrow(mean))
//
// A larger value is then an error. That is why Translate does not narrow all statements.
func NarrowNumerics[N syntax.Node](translated N) N {
	return rewrite.Apply(&rewrite.Cursor{}, syntax.Clone(translated), rewrite.On(narrowAlternatives))
}

// NarrowComputed is NarrowNumerics for a task or a check, which nothing can send again when it runs. It applies only if
// the tree computes numbers.
func NarrowComputed[N syntax.Node](translated N) N {
	for c := range syntax.All[*syntax.Call](translated) {
		if c.Name.Is(pgmath.Multiply, pgmath.Divide) ||
			expr.PostgresAggregates[expr.Op(rewrite.FunctionName(c))] != "" {
			return NarrowNumerics(translated)
		}
	}
	return translated
}

func narrowCheck(_ *translator, c *syntax.Check) syntax.Node { return NarrowComputed(c) }

func narrowAlternatives(at *rewrite.Cursor, n syntax.Node) syntax.Node {
	switch n := n.(type) {
	case *syntax.When:
		n.Result = narrowed(n.Result)
	case *syntax.Case:
		n.Else = narrowed(n.Else)
	case *syntax.Array:
		narrowAll(n.Elements)
	case *syntax.Call:
		if n.Name.Is("coalesce", "greatest", "least") {
			narrowAll(n.Args)
		}
	case *syntax.Row:
		if rewrite.Is[*syntax.Values](at.Parent()) {
			narrowAll(n.Values)
		}
	case *syntax.In:
		if n.Query != nil {
			n.X = narrowed(n.X)
			narrowColumns(n.Query)
		}
	case *syntax.Quantified:
		if n.Query != nil {
			n.X = narrowed(n.X)
			narrowColumns(n.Query)
		}
	case *syntax.SetOp:
		narrowColumns(n.Left)
		narrowColumns(n.Right)
	}
	return n
}

func narrowAll(list []syntax.Expr) {
	for i, x := range list {
		list[i] = narrowed(x)
	}
}

// narrowed leaves out the expressions that take their type from the context. x may be nil.
func narrowed(x syntax.Expr) syntax.Expr {
	switch syntax.Unparen(x).(type) {
	case nil, *syntax.Literal, *syntax.Param, *syntax.Default, *syntax.Array, *syntax.Row:
		return x
	}
	return wrapOnce(pgmath.Narrow, x)
}

// narrowColumns narrows the result of a query that is combined or compared with other values.
func narrowColumns(body syntax.QueryBody) {
	switch body := body.(type) {
	case *syntax.Query:
		narrowColumns(body.Body)
	case *syntax.Select:
		for _, item := range body.Items {
			if column, ok := syntax.Unparen(item.X).(*syntax.ColumnRef); ok && item.Alias.Name == "" {
				item.Alias = syntax.QuotedIdent(column.Path.Last().Name)
			}
			if isStar(item.X) {
				item.X = syntax.NewCall("columns", item.X)
			}
			item.X = narrowed(item.X)
		}
	}
}
