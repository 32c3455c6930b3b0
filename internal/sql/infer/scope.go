package infer

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// scope has the names that an expression may use. It is immutable, and nil outside all queries.
type scope struct {
	with    *syntax.With     // all visible common table expressions; nil: none
	selects []*syntax.Select // from the outside in
}

func (s *scope) copy() *scope {
	if s == nil {
		return &scope{}
	}
	return new(*s)
}

// within returns the scope of the expressions in a SELECT.
func (s *scope) within(query *syntax.Select) *scope {
	inner := s.copy()
	inner.selects = append(slices.Clip(inner.selects), query)
	return inner
}

// after returns the scope with one more common table expression.
func (s *scope) after(cte *syntax.CTE, isRecursive bool) *scope {
	next := s.copy()
	with := syntax.With{}
	if next.with != nil {
		with = *next.with
	}
	with.CTEs = append(slices.Clip(with.CTEs), cte)
	with.Recursive = with.Recursive || isRecursive
	next.with = &with
	return next
}

// typeOf returns the type of an expression, or nil. A constant has none, because it is no column.
func (f *finder) typeOf(x syntax.Expr, s *scope) arrow.DataType {
	isConstant := !syntax.Has[*syntax.ColumnRef](x) && !syntax.Has[*syntax.Cast](x)
	if s == nil || isConstant {
		return nil
	}
	for _, level := range slices.Backward(s.selects) {
		for _, from := range sourcesOf(x, level.From) {
			if t := f.describe(s.with, x, from); t != nil {
				return t
			}
		}
		if item := aliased(x, level.Items); item != nil {
			return f.describe(s.with, item.X, level.From)
		}
	}
	return nil
}

// sourcesOf returns the FROM clauses in which to look for x. The single tables of a column come first, because a join
// may need DuckDB, and a table function may be invalid without its parameters.
func sourcesOf(x syntax.Expr, from []syntax.FromItem) (sources [][]syntax.FromItem) {
	column, isColumn := syntax.Unparen(x).(*syntax.ColumnRef)
	if !isColumn {
		return append(sources, from)
	}
	qualifier := column.Path.Qualifier(1)
	for _, item := range from {
		syntax.Inspect(item, func(n syntax.Node) bool {
			table, isTable := n.(*syntax.TableRef)
			if isTable && (qualifier.Name == "" || qualifier.Is(table.Alias.Name) || qualifier.Is(table.Name())) {
				sources = append(sources, []syntax.FromItem{table})
			}
			_, isQuery := n.(*syntax.Query)
			return !isQuery
		})
	}
	return append(sources, from)
}

// aliased returns the select item that x names, or nil.
func aliased(x syntax.Expr, items []*syntax.SelectItem) *syntax.SelectItem {
	column, isColumn := syntax.Unparen(x).(*syntax.ColumnRef)
	for _, item := range items {
		if isColumn && item.Alias.Name != "" && column.Path.Is(item.Alias.Name) {
			return item
		}
	}
	return nil
}

// maxProbes limits the queries of an inference, each of which may be as long as the statement.
const maxProbes = 500

// describe returns the type of SELECT x FROM …, or nil.
func (f *finder) describe(with *syntax.With, x syntax.Expr, from []syntax.FromItem) arrow.DataType {
	probe := &syntax.Query{
		With:  with,
		Body:  &syntax.Select{Items: []*syntax.SelectItem{{X: x}}, From: from},
		Limit: &syntax.Limit{Count: syntax.NewInt(0)},
	}
	text := syntax.Format(syntax.CloneWith(probe, withoutParameter))
	t, isKnown := f.described[text]
	if isKnown || f.err != nil {
		return t
	}
	if len(f.described) == maxProbes {
		f.err = fault.Errorf(fault.LimitExceeded, "parameters are compared with more than %d expressions", maxProbes).
			WithHint("divide the statement, or pass the values as strings")
		return nil
	}
	t, f.err = f.catalog.Describe(text)
	f.described[text] = t
	return t
}

// withoutParameter returns the form of a node in a probe, or nil for a plain copy.
func withoutParameter(n syntax.Node) syntax.Node {
	switch n := n.(type) {
	case *syntax.Param:
		return syntax.NewNull()
	case *syntax.TableRef:
		if n.AsOf != nil && syntax.Has[*syntax.Param](n.AsOf) {
			current := *n
			current.AsOf = nil
			return &current
		}
	}
	return nil
}
