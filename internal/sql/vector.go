package sql

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The engine has no list values, except for the constant in a call of a distance function. That constant is one
// literal, whose text has all elements: [0.1,-2,3e-4].

// distanceArguments lowers the arguments of a distance function; see expr.IsDistance.
func (l *lowerer) distanceArguments(args []syntax.Expr) []*expr.Expr {
	defer func(was bool) { l.inDistance = was }(l.inDistance)
	l.inDistance = true
	return l.list(args)
}

// vector lowers a list of numbers: [1, 2] or ARRAY[1, 2].
func (l *lowerer) vector(x *syntax.Array) *expr.Expr {
	if !l.inDistance || len(x.Elements) == 0 {
		return l.fail(Lacks(featureOf(x)))
	}

	elements := make([]string, len(x.Elements))
	for i, element := range x.Elements {
		text, isNumber := numberText(element)
		if !isNumber {
			return l.fail(Lacks("a list whose elements are not numbers"))
		}
		elements[i] = text
	}

	value := &expr.Value{Kind: expr.Typed, Type: "DOUBLE[]", Text: "[" + strings.Join(elements, ", ") + "]"}
	return &expr.Expr{Op: expr.Literal, Lit: value}
}

// vectorValue returns the first row of a list of numbers as a literal. It returns nil for other types, and for a null
// element.
func vectorValue(a arrow.Array) *expr.Value {
	list, isList := a.(*array.List)
	if !isList {
		return nil
	}
	elements := list.ListValues()
	if id := elements.DataType().ID(); !arrow.IsFloating(id) && !arrow.IsInteger(id) && id != arrow.DECIMAL128 {
		return nil
	}
	if list.IsNull(0) {
		return &expr.Value{Kind: expr.Null, Type: schema.TypeText(a.DataType())}
	}

	appendElement := schema.TextOf(elements)
	if doubles, isDouble := elements.(*array.Float64); isDouble { // rounds once, as a cast to FLOAT does
		appendElement = func(text []byte, i int) []byte {
			return strconv.AppendFloat(text, float64(float32(doubles.Value(i))), 'g', -1, 32)
		}
	}
	var text []byte
	for from, to := list.ValueOffsets(0); from < to; from++ {
		if elements.IsNull(int(from)) {
			return nil
		}
		text = appendElement(append(text, ','), int(from))
	}
	return &expr.Value{
		Kind: expr.Typed,
		Type: schema.TypeText(a.DataType()),
		Text: "[" + strings.TrimPrefix(string(text), ",") + "]",
	}
}
