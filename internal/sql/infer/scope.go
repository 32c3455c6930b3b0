package infer

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// scope has the names that an expression may use, as a list from the inside out. It is nil outside all queries.
type scope struct {
	outer *scope

	// Each element has either a query or a common table expression.
	query       *syntax.Select
	cte         *syntax.CTE
	isRecursive bool
}

// with returns a clause with all visible common table expressions, or nil.
func (s *scope) with() *syntax.With {
	var with syntax.With
	for ; s != nil; s = s.outer {
		if s.cte != nil {
			with.CTEs = append(with.CTEs, s.cte)
			with.Recursive = with.Recursive || s.isRecursive
		}
	}
	if with.CTEs == nil {
		return nil
	}
	slices.Reverse(with.CTEs)
	return &with
}

// typeOf returns the type of an expression, or nil. A constant has none, because it is no column.
func (f *finder) typeOf(x syntax.Expr, s *scope) arrow.DataType {
	t, isKnown := f.operands[x]
	if !isKnown && (syntax.Has[*syntax.ColumnRef](x) || syntax.Has[*syntax.Cast](x)) {
		t = f.search(x, s)
	}
	f.operands[x] = t
	return t
}

// search describes an expression in each query around it, from the inside out.
func (f *finder) search(x syntax.Expr, s *scope) arrow.DataType {
	with := s.with()
	for ; s != nil && !f.hasFailed(); s = s.outer {
		if s.query == nil {
			continue
		}
		for _, from := range sourcesOf(x, s.query.From) {
			if t := f.describe(with, x, from); t != nil {
				return t
			}
		}
		if item := aliased(x, s.query.Items); item != nil {
			return f.describe(with, item.X, s.query.From)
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

// The limits for the queries of an inference, each of which may be as long as the statement.
const (
	maxProbes     = 500     // distinct ones
	maxProbeBytes = 8 << 20 // of all, including the repeated ones
)

// describe returns the type of SELECT x FROM …, or nil.
func (f *finder) describe(with *syntax.With, x syntax.Expr, from []syntax.FromItem) arrow.DataType {
	if f.hasFailed() {
		return nil
	}
	probe := &syntax.Query{
		With:  with,
		Body:  &syntax.Select{Items: []*syntax.SelectItem{{X: x}}, From: from},
		Limit: &syntax.Limit{Count: syntax.NewInt(0)},
	}
	text := syntax.Format(syntax.CloneWith(probe, withoutParameter))
	f.probeBytes += len(text)
	if f.probeBytes > maxProbeBytes || len(f.described) > maxProbes {
		f.err = fault.Errorf(fault.LimitExceeded, "parameters are compared with too many or too long expressions").
			WithHint("divide the statement, or cast the parameters")
		return nil
	}
	t, isKnown := f.described[text]
	if isKnown {
		return t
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
