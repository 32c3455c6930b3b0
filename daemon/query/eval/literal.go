package eval

import (
	"encoding/hex"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// literal binds a literal or a parameter.
func (b *Binder) literal(e *expr.Expr) (Node, error) {
	lit := e.Lit
	if lit.Type != "" {
		return b.parameter(e)
	}

	switch lit.Kind {
	case expr.Null:
		return null, nil
	case expr.String:
		return stringOf(lit.Text), nil
	case expr.Number:
		return b.number(e)
	case expr.Bool:
		return b.Cast(stringOf(lit.Text), boolean)
	case expr.Date:
		return b.Cast(stringOf(lit.Text), date)
	case expr.Timestamp:
		text := stringOf(lit.Text)
		return b.Cast(text, preciseType(text, micros))
	case expr.Bytes:
		return blobOf(e)
	}
	return nil, badLiteral(e)
}

func badLiteral(e *expr.Expr) error {
	return fault.Errorf(fault.InvalidArgument, "%.80s is not a valid %.20s literal", e, e.Lit.Kind)
}

func stringOf(text string) *ConstNode {
	return &ConstNode{V: &Vec{Typ: varchar, N: 1, One: true, Strs: []string{text}}, literal: stringLiteral}
}

func intOf(v int64, t arrow.DataType) *ConstNode {
	return &ConstNode{V: &Vec{Typ: t, N: 1, One: true, Ints: []int64{v}}}
}

func blobOf(e *expr.Expr) (Node, error) {
	bytes, err := hex.DecodeString(e.Lit.Text)
	if err != nil {
		return nil, badLiteral(e)
	}
	return &ConstNode{V: &Vec{Typ: arrow.BinaryTypes.Binary, N: 1, One: true, Strs: []string{string(bytes)}}}, nil
}

// number binds a numeric literal. An integer is the first of INTEGER, BIGINT and HUGEINT that holds it. With a point,
// it is a decimal of the digits as written. With an exponent, or a point and more than 38 digits, it is a DOUBLE.
func (b *Binder) number(e *expr.Expr) (Node, error) {
	text := e.Lit.Text
	n, ok := convert.ScanNumeral(text)
	digits := len(n.Whole) + len(n.Fraction)
	switch {
	case !ok:
		return nil, badLiteral(e)
	case n.HasExponent || (n.HasPoint && digits > MaxDigits):
		return b.Cast(stringOf(text), double)
	case n.HasPoint:
		return b.Cast(stringOf(text), DecimalType(int32(digits), int32(len(n.Fraction))))
	}

	for _, t := range []arrow.DataType{integer, bigint, Hugeint} {
		if parsed, err := castFunc(varchar, t, nil)(convert.Text(text)); err == nil {
			v := &Vec{Typ: t, N: 1, One: true}
			v.Alloc(1)
			v.Writer()(0, parsed)
			return &ConstNode{V: v, literal: integerLiteral}, nil
		}
	}
	return nil, fault.Errorf(fault.Unsupported, "%.60s exceeds the range of HUGEINT", text).
		WithHint("for a DOUBLE, write an exponent, as in 1.5e40")
}

// parameter binds a value with a given type, whose text is that of schema.TextOf.
func (b *Binder) parameter(e *expr.Expr) (Node, error) {
	stored, err := schema.ParseType(e.Lit.Type)
	if err != nil || FamilyOf(stored) == Opaque {
		return nil, fault.Errorf(fault.Unsupported, "the node's engine does not support parameters of type %.80s",
			e.Lit.Type)
	}

	t := operandType(stored)
	switch family := FamilyOf(t); {
	case e.Lit.Kind == expr.Null && family == Strings:
		return null, nil
	case e.Lit.Kind == expr.Null:
		return nullOf(t), nil
	case family == Blobs:
		return blobOf(e)
	case family == Timestamps || family == Durations:
		v, err := convert.Rules{Mode: convert.Exact, Dialect: convert.File, Zone: time.UTC}.Parser(t)(e.Lit.Text)
		if err != nil && family == Timestamps { // a constant of DuckDB's
			v, err = castFunc(varchar, t, time.UTC)(convert.Text(e.Lit.Text))
		}
		if err != nil {
			return nil, badLiteral(e)
		}
		return intOf(v.Int(), t), nil
	}
	return b.Cast(stringOf(e.Lit.Text), t)
}
