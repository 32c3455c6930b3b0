package dialect

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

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
	return b
}

// realIn translates IN with one value, which PostgreSQL reads as =. Several values become reals there too.
func realIn(t *translator, in *syntax.In) syntax.Node {
	if len(in.List) == 1 {
		in.List[0] = t.besideReal(in.X, in.List[0])
	}
	return in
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
		return internalTypeName(x.Type) == "numeric"
	case *syntax.ColumnRef:
		return true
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

// isReal reports whether an expression is evidently a real.
func (t *translator) isReal(x syntax.Expr) bool {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.ColumnRef:
		_, column := t.scope().find(x)
		return column.isReal
	case *syntax.Unary:
		return x.Op != "NOT" && t.isReal(x.X)
	case *syntax.Binary:
		return strings.Contains("+ - * /", x.Op) && t.isReal(x.Right) && t.isReal(x.Left)
	case *syntax.Cast:
		return internalTypeName(x.Type) == "float4"
	case *syntax.Call:
		keepsType := choiceFunctions[x.Name.Last().Folded()] || x.Name.Is("abs")
		return keepsType && len(x.Args) > 0 && t.isReal(x.Args[0])
	}
	return false
}
