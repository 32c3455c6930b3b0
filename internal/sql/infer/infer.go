// Package infer finds the types of a statement's parameters:
//
//	UPDATE orders SET day = $1 WHERE paid > $2 AND id = ANY($3)
//	-- $1 is assigned to a DATE; $2 and $3 are compared with a TIMESTAMP and a BIGINT[]
//
// The binder finds the type of a column. Any other operand is described with a query of its own, so the inference works
// with the node's engine alone. See docs/internals/protocol.md#parameters.
package infer

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Catalog has the types of columns and expressions. Its errors end the inference. An invalid or forbidden statement is
// no such error, because its execution reports that.
type Catalog struct {
	// Columns returns the columns of a table that is written, or nil if it is unknown.
	Columns func(table *syntax.TableRef) (*schema.Schema, error)

	// Describe returns the columns of a query, or nil if it is invalid. A type that no parameter can have is nil.
	Describe func(query string) ([]schema.Field, error)
}

// Parameter is the type of a parameter. Type is nil for wire.UseUnknown and wire.UseConflicting.
type Parameter struct {
	Type arrow.DataType
	Use  wire.ParameterUse
}

// Parameters returns the types of $1 to $count, and destroys the tree. It fails with fault.LimitExceeded if the
// parameters are compared with too many or too long expressions.
func Parameters(ctx context.Context, tree syntax.Stmt, count int, catalog Catalog) ([]Parameter, error) {
	f := &finder{
		ctx:       ctx,
		catalog:   catalog,
		found:     make([]Parameter, count),
		operands:  map[syntax.Expr]arrow.DataType{},
		described: map[string][]schema.Field{},
	}
	tree = syntax.Rewrite(tree, f.splitWrite)

	f.binder = bind.New(f, maxSteps)
	f.binder.Declare(tree)
	f.needsColumns = comparesParameter(tree)
	f.Clause(tree, nil)
	if !f.binder.Spend(0) {
		f.failWithLimit()
	}
	return f.found, f.err
}

// finder is the state of an inference.
type finder struct {
	ctx     context.Context
	catalog Catalog
	found   []Parameter
	err     error

	binder       *bind.Binder[arrow.DataType]
	needsColumns bool
	with         syntax.With // the visible WITH queries

	operands   map[syntax.Expr]arrow.DataType
	described  map[string][]schema.Field // by query
	probeBytes int
}

// hasFailed reports whether the inference must end.
func (f *finder) hasFailed() bool {
	if f.err == nil {
		f.err = f.ctx.Err()
	}
	return f.err != nil
}

// splitWrite types the assignments of a write, and returns a query with its other expressions. It keeps other nodes.
func (f *finder) splitWrite(n syntax.Node) syntax.Node {
	switch n.(type) {
	case *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge:
		w := SplitWrite(n.(syntax.Stmt))
		f.assign(w)
		return w.Query()
	}
	return n
}

// comparesParameter reports whether a comparison has a parameter. Otherwise no table needs to be described.
func comparesParameter(tree syntax.Node) (found bool) {
	syntax.Inspect(tree, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.Binary, *syntax.Between, *syntax.In, *syntax.Quantified, *syntax.Case:
			found = found || syntax.Has[*syntax.Param](n)
			return false
		}
		return !found
	})
	return found
}

// Clause implements bind.ClauseVisitor.
func (f *finder) Clause(part syntax.Node, s *typeScope) {
	syntax.Inspect(part, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			f.Visit(n, s)
			return false
		case *syntax.AsOf:
			if n.Unit == "TIMESTAMP" { // the times of commits have nanoseconds
				f.expect(n.Value, Parameter{arrow.FixedWidthTypes.Timestamp_ns, wire.UseCompared})
			}
		case syntax.Expr:
			f.visitExpression(n, s)
		}
		return !f.hasFailed()
	})
}

func (f *finder) assign(w *Write) {
	if len(w.Assignments) == 0 || f.hasFailed() {
		return
	}
	table, err := f.catalog.Columns(w.Target)
	if err != nil || table == nil {
		f.err = err
		return
	}
	names := table.Names()
	for _, a := range w.Assignments {
		if f.hasFailed() {
			return
		}
		if i := a.Column(names); i >= 0 {
			f.expect(a.Value, Parameter{table.Fields[i].Type, wire.UseAssigned})
		}
	}
}

var arrayComparisons = map[string]bool{"@>": true, "<@": true, "&&": true}

func (f *finder) visitExpression(x syntax.Expr, s *typeScope) {
	switch x := x.(type) {
	case *syntax.Cast:
		if takesType(x.X) {
			to, _ := schema.ParseType(syntax.Format(x.Type)) // nil for a type that only DuckDB has
			f.expect(x.X, Parameter{to, wire.UseCompared})
		}
	case *syntax.Binary:
		if x.IsComparison() || arrayComparisons[x.Op] {
			f.compare(s, x.Left, x.Right)
		}
	case *syntax.Between:
		f.compare(s, x.X, x.Low, x.High)
	case *syntax.In:
		f.compare(s, x.X, x.List...)
		f.compareWithSet(s, x.X, x.Array, x.Query)
	case *syntax.Quantified:
		f.compareWithSet(s, x.X, x.Array, x.Query)
	case *syntax.Case:
		for _, when := range x.Whens {
			f.compare(s, x.X, when.Condition)
		}
	}
}

// compare handles the comparisons of x, which may be nil, with other operands.
func (f *finder) compare(s *typeScope, x syntax.Expr, others ...syntax.Expr) {
	if x == nil {
		return
	}
	row, isRow := syntax.Unparen(x).(*syntax.Row)
	isOpen := takesType(x)
	for _, other := range others {
		otherRow, isOtherRow := syntax.Unparen(other).(*syntax.Row)
		switch {
		case f.hasFailed():
			return
		case isRow && isOtherRow:
			for i := range min(len(row.Values), len(otherRow.Values)) {
				f.compare(s, row.Values[i], otherRow.Values[i])
			}
		case takesType(other):
			f.expect(other, Parameter{f.typeOf(x, s), wire.UseCompared})
		case isOpen:
			f.expect(x, Parameter{f.typeOf(other, s), wire.UseCompared})
		}
	}
}

// compareWithSet handles the comparison of x with the elements of an array or the rows of a query. Both may be nil.
func (f *finder) compareWithSet(s *typeScope, x, array syntax.Expr, query *syntax.Query) {
	switch {
	case query != nil:
		f.compare(s, x, &syntax.Subquery{Query: query})
	case array == nil:
	case takesType(array):
		f.expect(array, Parameter{listOf(f.typeOf(x, s)), wire.UseCompared})
	case takesType(x):
		f.expect(x, Parameter{elementOf(f.typeOf(array, s)), wire.UseCompared})
	}
}

// takesType reports whether a parameter within x gets its type from the context of x.
func takesType(x syntax.Expr) (takes bool) {
	passType(x, arrow.Null, func(*syntax.Param, arrow.DataType) { takes = true })
	return takes
}

// expect records the type that its context gives x. It may be nil.
func (f *finder) expect(x syntax.Expr, expected Parameter) {
	passType(x, expected.Type, func(p *syntax.Param, t arrow.DataType) {
		if p.Index >= 1 && p.Index <= len(f.found) && !f.hasFailed() {
			f.found[p.Index-1] = f.found[p.Index-1].and(Parameter{t, expected.Use})
		}
	})
}

// and combines two uses of a parameter.
func (p Parameter) and(next Parameter) Parameter {
	switch {
	case p.Use == wire.UseUnknown:
		return next
	case p.Use == wire.UseConflicting || !arrow.TypeEqual(schema.SQLType(p.Type, ""), schema.SQLType(next.Type, "")):
		return Parameter{Use: wire.UseConflicting}
	case next.Use == wire.UseAssigned:
		return next
	}
	return p
}

// passType calls found for the parameters that are the result of x, or its elements, if x has a type. Each part of
// arrow.Null has that type too.
func passType(x syntax.Expr, t arrow.DataType, found func(*syntax.Param, arrow.DataType)) {
	if t == nil {
		return
	}
	var results []syntax.Expr
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Param:
		found(x, t)
	case *syntax.Array:
		results = x.Elements
		t = elementOf(t)
	case *syntax.Case:
		for _, when := range x.Whens {
			results = append(results, when.Result)
		}
		if x.Else != nil {
			results = append(results, x.Else)
		}
	case *syntax.Call:
		if x.Name.Is("coalesce", "ifnull", "nullif", "greatest", "least") {
			results = x.Args
		}
		if x.Name.Is("unnest") && len(x.Args) == 1 {
			results = x.Args
			t = listOf(t)
		}
	}
	for _, result := range results {
		passType(result, t, found)
	}
}

func listOf(element arrow.DataType) arrow.DataType {
	if element == nil || element == arrow.Null {
		return element
	}
	return arrow.ListOf(element)
}

func elementOf(t arrow.DataType) arrow.DataType {
	if list, ok := t.(*arrow.ListType); ok {
		return list.Elem()
	}
	if t == arrow.Null {
		return t
	}
	return nil
}
