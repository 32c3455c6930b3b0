package dialect

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// PostgreSQL combines a real with another type of number as double precision. DuckDB rounds that number to a real, so
// r = 0.1 would be true:
//
//	r > 0.1   →   r > pg_float(0.1)

// realOperator translates comparisons, sums and differences.
func realOperator(t *translator, b *syntax.Binary) syntax.Node {
	if isComparison(b.Op) || b.Op == "+" || b.Op == "-" {
		b.Right = t.besideReal(b.Left, b.Right)
		b.Left = t.besideReal(b.Right, b.Left)
	}
	return b
}

// realBetween is like realOperator.
func realBetween(t *translator, b *syntax.Between) syntax.Node {
	b.Low = t.besideReal(b.X, b.Low)
	b.High = t.besideReal(b.X, b.High)
	b.X = t.besideReal(b.Low, b.X)
	b.X = t.besideReal(b.High, b.X)
	return b
}

// realIn translates IN with a query or with one value, which PostgreSQL reads as =. Several values become reals there
// too.
func realIn(t *translator, in *syntax.In) syntax.Node {
	if in.Query != nil {
		in.X = t.comparedWithSet(in.X, &syntax.Subquery{Query: in.Query})
	}
	if len(in.List) == 1 {
		in.List[0] = t.besideReal(in.X, in.List[0])
		in.X = t.besideReal(in.List[0], in.X)
	}
	return in
}

// realQuantified is like realIn, for ANY and ALL.
func realQuantified(t *translator, q *syntax.Quantified) syntax.Node {
	switch {
	case !isComparison(q.Op):
	case q.Query != nil:
		q.X = t.comparedWithSet(q.X, &syntax.Subquery{Query: q.Query})
	default:
		q.X = t.comparedWithSet(q.X, q.Array)
	}
	return q
}

// comparedWithSet makes x a double precision if it is a real and the members of a set are exact numbers, or vice versa.
func (t *translator) comparedWithSet(x, set syntax.Expr) syntax.Expr {
	widensX := t.besideReal(set, x) != x
	if widensX || (t.besideReal(x, set) != set && t.numberKind(set) != untypedNumber) {
		return wrapOnce(pgmath.Float, x)
	}
	return x
}

// besideReal makes x a double precision if only the other operand is a real.
func (t *translator) besideReal(other, x syntax.Expr) syntax.Expr {
	if !t.mayExceedReal(x) || !t.isReal(other) || t.isReal(x) {
		return x
	}
	return wrapOnce(pgmath.Float, x)
}

// mayExceedReal reports whether an operand, or its sum with a real, may need more digits than a real has. It saves the
// lookup of the columns for conditions such as id = 5.
func (t *translator) mayExceedReal(x syntax.Expr) bool {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		const realDigits = 7
		isInexact := strings.Contains(x.Value, ".") || len(x.Value) > realDigits
		return x.Kind == syntax.NumberLiteral && (isInexact || t.isVisibleSum())
	case *syntax.Unary:
		return t.mayExceedReal(x.X)
	case *syntax.Param:
		p := t.parameter(x)
		return p != nil && p.DataType().ID() == arrow.DECIMAL128
	case *syntax.Cast:
		return pgfunc.InternalTypeName(x.Type) == "numeric"
	case *syntax.ColumnRef, *syntax.Subquery:
		return true
	case *syntax.Binary:
		shiftsTime := rewrite.Is[*syntax.Interval](x.Right) || rewrite.Is[*syntax.Cast](x.Right)
		return arithmeticOperators[x.Op] && (t.mayExceedReal(x.Right) || (!shiftsTime && t.mayExceedReal(x.Left)))
	case *syntax.Array:
		return slices.ContainsFunc(x.Elements, t.mayExceedReal)
	case *syntax.Case:
		return slices.ContainsFunc(alternativesOf(x), t.mayExceedReal)
	case *syntax.Call:
		name := rewrite.FunctionName(x)
		if len(x.Args) > 0 && (name == "sum" || statistics[name] || keepingFunctions[name]) {
			return t.mayExceedReal(x.Args[0])
		}
		return slices.ContainsFunc(alternativesOf(x), t.mayExceedReal)
	}
	return false
}

// isVisibleSum reports whether the current node is a sum or a difference, except in SET n = n + 1.
func (t *translator) isVisibleSum() bool {
	b, ok := t.Node().(*syntax.Binary)
	if !ok || isComparison(b.Op) {
		return false
	}
	assignment, isAssigned := t.Parent().(*syntax.Assignment)
	column, isColumn := b.Left.(*syntax.ColumnRef)
	return !isAssigned || !isColumn || !assignment.Column.Is(columnKey(column))
}

// isReal reports whether an expression is a real.
func (t *translator) isReal(x syntax.Expr) bool {
	name := rewrite.FunctionName(syntax.Unparen(x))
	if name == "sum" || statistics[name] { // which saves the lookup of a column
		return false
	}
	return t.numberKind(x) == realNumber
}
