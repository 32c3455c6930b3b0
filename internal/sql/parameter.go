package sql

import (
	"fmt"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parameter lowers $n to a literal with the parameter's value and type.
func (l *lowerer) parameter(x *syntax.Param) *expr.Expr {
	a := l.parameterValue(x)
	if text, ok := intervalText(a); ok && !l.generic {
		return castOf(expr.Str(text), "INTERVAL")
	}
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

// quantified lowers x = ANY($n) and x <> ALL($n), which are IN and NOT IN.
func (l *lowerer) quantified(x *syntax.Quantified) *expr.Expr {
	list, isParameter := x.Array.(*syntax.Param)
	isMembership := (x.Op == "=" && !x.All) || (operators[x.Op] == expr.Ne && x.All)
	if !isParameter || !isMembership || !l.inWhere {
		return l.fail(Lacks(featureOf(x)))
	}

	left := l.expr(x.X)
	if !l.generic && isEmptyList(l.parameterValue(list)) { // the result is not null, even for a null
		return negatedIf(x.All, expr.New(expr.And, expr.New(expr.IsNull, left), expr.Lit(expr.Bool, "false")))
	}
	return negatedIf(x.All, l.inParameter(left, list))
}

// isEmptyList reports whether a parameter is a list without elements. For ANY and ALL, DuckDB takes a null for one.
func isEmptyList(a arrow.Array) bool {
	list, isList := a.(*array.List)
	if !isList {
		return a.DataType().ID() == arrow.NULL
	}
	from, to := list.ValueOffsets(0)
	return from == to || list.IsNull(0)
}

// intervalText returns the value of a parameter as a number and a unit, if it is an interval that the engine has.
func intervalText(a arrow.Array) (text string, ok bool) {
	intervals, ok := a.(*array.MonthDayNanoInterval)
	if !ok || a.IsNull(0) {
		return "", false
	}
	v := intervals.Value(0)
	length := time.Duration(v.Nanoseconds)
	switch {
	case v.Days == 0 && length == 0:
		return fmt.Sprint(v.Months, " month"), true
	case v.Months == 0 && length == 0:
		return fmt.Sprint(v.Days, " day"), true
	case v.Months != 0 || v.Days != 0:
		return "", false
	case length%time.Hour == 0:
		return fmt.Sprint(int64(length/time.Hour), " hour"), true
	}
	return fmt.Sprint(int64(length/time.Second), " second"), length%time.Second == 0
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
