package sql

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parameter lowers $n to a literal with the parameter's value and type.
func (l *lowerer) parameter(x *syntax.Param) *expr.Expr {
	a := l.parameterValue(x)
	value := parameterLiteral(a)
	if value == nil && l.inDistance {
		value = vectorValue(a)
	}
	switch {
	case l.generic:
		value = placeholder
	case value == nil:
		return l.fail(Lacks("a parameter of type " + schema.TypeText(a.DataType())))
	}
	return &expr.Expr{Op: expr.Literal, Name: parameterName(x), Lit: value}
}

// parameterLiteral is like valueOf, but a string has no type, like a string literal.
func parameterLiteral(a arrow.Array) *expr.Value {
	value := valueOf(a, 0)
	if value != nil && value.Kind == expr.Typed && a.DataType().ID() == arrow.STRING {
		return &expr.Value{Kind: expr.String, Text: value.Text}
	}
	return value
}

// inParameter lowers x IN $n, whose value is a list. DuckDB calls contains for it, which is the same as IN
// (…) unless the list is empty or has nulls. Outside WHERE, the column name would differ.
func (l *lowerer) inParameter(left *expr.Expr, x *syntax.Param) *expr.Expr {
	a := l.parameterValue(x)
	operands := []*expr.Expr{left}
	if list, ok := a.(*array.List); ok && list.IsValid(0) && l.inWhere {
		for from, to := list.ValueOffsets(0); from < to; from++ {
			value := valueOf(list.ListValues(), int(from))
			if value == nil || value.Kind == expr.Null || len(operands) > expr.MaxNodes/2 {
				operands = operands[:1]
				break
			}
			operands = append(operands, &expr.Expr{Op: expr.Literal, Lit: value})
		}
	}

	if len(operands) == 1 {
		l.fail(Lacks("IN with this parameter"))
	}
	return expr.New(expr.In, operands...)
}

func parameterName(x *syntax.Param) string { return "$" + strconv.Itoa(x.Index) }

func (l *lowerer) parameterValue(x *syntax.Param) arrow.Array {
	l.readParameter = true
	if 1 <= x.Index && x.Index <= len(l.values) {
		return l.values[x.Index-1]
	}

	if !l.generic && l.err == nil {
		l.fail(l.errorAt(x, "parameter %s has no value", parameterName(x)))
	}
	return array.NewNull(1)
}

// valueOf returns an array element as a typed constant of the engine, or nil for a nested type.
func valueOf(a arrow.Array, i int) *expr.Value {
	if a.DataType().ID() == arrow.NULL {
		return &expr.Value{Kind: expr.Null}
	}
	text := schema.TextOf(a)
	switch {
	case text == nil:
		return nil
	case a.IsNull(i):
		return &expr.Value{Kind: expr.Null, Type: schema.TypeText(a.DataType())}
	}
	return &expr.Value{Kind: expr.Typed, Type: schema.TypeText(a.DataType()), Text: string(text(nil, i))}
}
