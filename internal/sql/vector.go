package sql

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// The engine has no list values, except for the constant in a call of a distance function. That constant is one
// literal, whose text has all elements: [0.1,-2,3e-4].

// distanceArguments reads the arguments of a distance function; see expr.IsDistance.
func (p *parser) distanceArguments(name string) []node {
	defer func(was bool) { p.inDistance = was }(p.inDistance)
	p.inDistance = true
	return p.arguments(name)
}

// vectorLiteral reads a list of numbers: [1, 2] or ARRAY[1, 2].
func (p *parser) vectorLiteral() node {
	prefix := "list_value("
	suffix := ")"
	if p.accept("ARRAY") {
		prefix = "(ARRAY["
		suffix = "])"
	}
	p.expect("[")

	var elements []string
	for len(elements) == 0 || p.accept(",") {
		sign := ""
		if p.accept("-") {
			sign = "-"
		}
		if p.at(0).kind != number {
			p.fail(Lacks("a list whose elements are not numbers"))
			return p.nothing()
		}
		elements = append(elements, sign+p.next().text)
	}
	p.expect("]")

	text := strings.Join(elements, ", ")
	value := &expr.Value{Kind: expr.Typed, Type: "DOUBLE[]", Text: "[" + text + "]"}
	return p.spell(node{e: &expr.Expr{Op: expr.Literal, Lit: value}}, prefix+text, suffix)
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
