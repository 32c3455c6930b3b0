package infer

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The value of a column is its type. It is nil for a computed column, which is described only if it is compared.
type (
	typedColumns = bind.Relation[arrow.DataType]
	typeScope    = bind.Scope[arrow.DataType]
)

// Visit implements bind.Visitor. It keeps track of the WITH queries, which a probe must repeat.
func (f *finder) Visit(n syntax.Node, s *typeScope) typedColumns {
	switch n := n.(type) {
	case *syntax.Query:
		defer func(outer syntax.With) { f.with = outer }(f.with)
		f.with.Recursive = f.with.Recursive || (n.With != nil && n.With.Recursive)
	case *syntax.CTE:
		if !f.with.Recursive { // it is not visible within itself
			result := f.binder.Bind(n, s)
			f.with.CTEs = append(f.with.CTEs, n)
			return result
		}
		f.with.CTEs = append(f.with.CTEs, n)
	}
	return f.binder.Bind(n, s)
}

// Table implements bind.Visitor.
func (f *finder) Table(ref *syntax.TableRef) (columns typedColumns) {
	if !f.needsColumns {
		return bind.Unknown[arrow.DataType]()
	}
	table := &syntax.TableRef{Role: syntax.Source, Path: ref.Path, IsString: ref.IsString, AsOf: ref.AsOf}
	table.Reader = ref.Reader
	for _, field := range f.describe(syntax.NewQuery(syntax.SelectAll(table))) {
		columns = append(columns, bind.Column[arrow.DataType]{Name: field.Name, Value: field.Type})
	}
	if columns == nil {
		return bind.Unknown[arrow.DataType]()
	}
	return columns
}

// Value implements bind.Visitor.
func (f *finder) Value(x syntax.Expr, s *typeScope) arrow.DataType {
	f.Clause(x, s)
	return f.columnType(x, s)
}

// Combine implements bind.Visitor. Only DuckDB knows the common type of two columns.
func (f *finder) Combine(*syntax.SetOp, arrow.DataType, bind.Column[arrow.DataType]) arrow.DataType {
	return nil
}

// columnType returns the type of an expression that certainly names a table's column, or nil.
func (f *finder) columnType(x syntax.Expr, s *typeScope) arrow.DataType {
	column, isColumn := syntax.Unparen(x).(*syntax.ColumnRef)
	if !isColumn || !f.binder.SpendOn(s) {
		return nil
	}
	t, _ := s.Resolve(column.Path, func(t arrow.DataType) bool { return t != nil && !arrow.IsNested(t.ID()) })
	return t
}

// typeOf returns the type of an expression, or nil. A constant has none, because it is no column.
func (f *finder) typeOf(x syntax.Expr, s *typeScope) arrow.DataType {
	t, isKnown := f.operands[x]
	if isKnown {
		return t
	}
	t = f.columnType(x, s)
	if t == nil && (syntax.Has[*syntax.ColumnRef](x) || syntax.Has[*syntax.Cast](x)) {
		t = f.probe(x, s)
	}
	f.operands[x] = t
	return t
}

// probe describes an expression in each SELECT around it, from the inside out.
func (f *finder) probe(x syntax.Expr, s *typeScope) arrow.DataType {
	column, isColumn := syntax.Unparen(x).(*syntax.ColumnRef)
	for ; s != nil && !f.hasFailed(); s = s.Outer {
		if s.Select == nil {
			continue
		}
		if t := f.columnType(x, s); t != nil { // unknown columns further inside have hidden it
			return t
		}
		if t := f.probeIn(s.Select, x); t != nil {
			return t
		}
		if !isColumn || len(column.Path) > 1 {
			continue
		}
		if item := s.Aliased(column.Path[0].Name); item != nil {
			return f.probeIn(s.Select, item.X)
		}
	}
	return nil
}

// probeIn returns the type of an expression over the FROM clause of a SELECT, or nil.
func (f *finder) probeIn(s *syntax.Select, x syntax.Expr) arrow.DataType {
	query := syntax.NewQuery(&syntax.Select{Items: []*syntax.SelectItem{{X: x}}, From: s.From})
	if len(f.with.CTEs) > 0 {
		query.With = &f.with
	}
	if fields := f.describe(query); len(fields) == 1 {
		return fields[0].Type
	}
	return nil
}

// The limits of an inference. Each probe may be as long as the statement.
const (
	maxProbes     = 500     // distinct ones
	maxProbeBytes = 8 << 20 // of all, including the repeated ones
	maxSteps      = 50_000_000
)

// describe returns the columns of a query, or nil.
func (f *finder) describe(query *syntax.Query) []schema.Field {
	if f.hasFailed() {
		return nil
	}
	query.Limit = &syntax.Limit{Count: syntax.NewInt(0)}
	text := syntax.Format(syntax.CloneWith(query, withoutParameter))
	f.probeBytes += len(text)
	if f.probeBytes > maxProbeBytes || len(f.described) > maxProbes {
		f.failWithLimit()
		return nil
	}
	fields, isKnown := f.described[text]
	if isKnown {
		return fields
	}
	fields, f.err = f.catalog.Describe(text)
	f.described[text] = fields
	return fields
}

func (f *finder) failWithLimit() {
	f.err = fault.Errorf(fault.LimitExceeded, "parameters are compared with too many or too long expressions").
		WithHint("divide the statement, or cast the parameters")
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
