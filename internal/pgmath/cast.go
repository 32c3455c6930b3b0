package pgmath

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
)

// adjustedType returns the result type of a function that changes only the type of a number.
func adjustedType(name string, t arrow.DataType) arrow.DataType {
	switch {
	case name == Fractional && isExact(t) && !isDecimal(t):
		return asDecimal(t)
	case name == Epoch && convert.IsNumber(t):
		return decimalType(22, 6)
	case name == Float && convert.IsNumber(t):
		return double
	case name == Narrow && isDecimal(t):
		d := asDecimal(t)
		return decimalType(min(d.Precision, maxDigits-MaxScale+d.Scale), d.Scale)
	}
	return t
}

// castFunction returns the CAST between two types of numbers, or from any type to itself.
func castFunction(from, to arrow.DataType) Function {
	f := Function{Type: to, IsCast: true}
	if from == to {
		return f
	}

	cast := convert.Rules{Mode: convert.Cast, Dialect: convert.DuckDB}.Func(from, to)
	f.Apply = func(x, _ convert.Value) (convert.Value, error) {
		v, err := cast(x)
		if err != nil {
			return v, ErrOverflow
		}
		return v, nil
	}
	return f
}

func bindNumeric(from arrow.DataType) (Function, error) {
	from = typeOr(from, integer)
	if isExact(from) {
		return castFunction(from, adjustedType(Fractional, from)), nil
	}
	return parsingCast(from, decimalType(maxDigits, MaxScale), false)
}

func bindCast(from, to arrow.DataType) (Function, error) {
	from = typeOr(from, integer)
	switch {
	case !isDecimal(to):
		return Function{}, ErrTypes
	case isExact(from):
		return castFunction(from, to), nil
	}
	return parsingCast(from, asDecimal(to), true)
}

// numerals has the text that PostgreSQL converts to a numeric. That of a float has only its reliable digits.
var numerals = map[arrow.Type]func(convert.Value) string{
	arrow.STRING:  func(v convert.Value) string { return strings.TrimSpace(v.Text()) },
	arrow.FLOAT32: func(v convert.Value) string { return strconv.FormatFloat(v.Float(), 'g', 6, 64) },
	arrow.FLOAT64: func(v convert.Value) string { return strconv.FormatFloat(v.Float(), 'g', 15, 64) },
}

func parsingCast(from arrow.DataType, to *arrow.Decimal128Type, mayRound bool) (Function, error) {
	numeral := numerals[from.ID()]
	if numeral == nil {
		return Function{}, ErrTypes
	}

	parse := convert.Rules{Mode: convert.Assign, Dialect: convert.PostgreSQL}.Parser(to)
	return Function{Type: to, Apply: func(x, _ convert.Value) (convert.Value, error) {
		text := numeral(x)
		v, err := parse(text)
		switch {
		case err != nil:
			return v, convert.Misfit(text, to, err)
		case !mayRound && convert.ExceedsScale(text, int(to.Scale)):
			return v, fault.Errorf(fault.InvalidArgument,
				"cannot cast %.60s to numeric without rounding; give a precision and scale, as in numeric(38,30)",
				text).
				WithState(fault.InvalidValue)
		}
		return v, nil
	}}, nil
}
