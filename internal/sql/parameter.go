package sql

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// parameter parses $n into a literal with the parameter's value and type.
func (p *parser) parameter() node {
	name, a := p.parameterValue()
	value := parameterLiteral(a)
	if value == nil && p.inDistance {
		value = vectorValue(a)
	}
	switch {
	case p.generic:
		value = placeholder
	case value == nil:
		p.fail(Lacks("a parameter of type " + schema.TypeText(a.DataType())))
		return p.nothing()
	}
	return node{e: &expr.Expr{Op: expr.Literal, Name: name, Lit: value}}
}

// parameterLiteral is like valueOf, but a string has no type, like a string literal.
func parameterLiteral(a arrow.Array) *expr.Value {
	value := valueOf(a, 0)
	if value != nil && value.Kind == expr.Typed && a.DataType().ID() == arrow.STRING {
		return &expr.Value{Kind: expr.String, Text: value.Text}
	}
	return value
}

// inParameter parses the $n of x IN $n, whose value is a list. DuckDB calls contains for it, which is the same as IN
// (…) unless the list is empty or has nulls. Outside WHERE, the column name would differ.
func (p *parser) inParameter(left node) node {
	_, a := p.parameterValue()
	operands := []node{left}
	if list, ok := a.(*array.List); ok && list.IsValid(0) && p.inWhere {
		for from, to := list.ValueOffsets(0); from < to; from++ {
			value := valueOf(list.ListValues(), int(from))
			if value == nil || value.Kind == expr.Null || len(operands) > expr.MaxNodes/2 {
				operands = operands[:1]
				break
			}
			operands = append(operands, node{e: &expr.Expr{Op: expr.Literal, Lit: value}})
		}
	}

	if len(operands) == 1 {
		p.fail(Lacks("IN with this parameter"))
	}
	return p.build(expr.In, operands...)
}

// parameterValue consumes $n, and returns its canonical name and its value.
func (p *parser) parameterValue() (string, arrow.Array) {
	t := p.next()
	n, _ := strconv.Atoi(t.text[1:])
	name := "$" + strconv.Itoa(n)
	p.readParameter = true
	if n <= len(p.values) {
		return name, p.values[n-1]
	}
	if !p.generic {
		p.fail(errorAt(p.text, t.start, t.end, "parameter %s has no value", t.text))
	}
	return name, array.NewNull(1)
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
