package pgmath

import (
	"math"
	"math/big"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// bindOperator resolves an operator as PostgreSQL does: floats take precedence over numerics, and those over integers.
func bindOperator(name string, x, y arrow.DataType) (Function, error) {
	switch {
	case isInterval(x) || isInterval(y):
		return intervalOperator(name, x, y)
	case !convert.IsNumber(x) || !convert.IsNumber(y):
		return Function{}, ErrTypes
	case isFloat(x) || isFloat(y):
		return floatOperator(name, x, y), nil
	case isInteger(x) && isInteger(y) && name != Div:
		return integerOperator(name, max(integerBits[x.ID()], integerBits[y.ID()])), nil
	case name == Multiply:
		return decimalProduct(asDecimal(x), asDecimal(y)), nil
	case name == Divide:
		return decimalQuotient(asDecimal(x), asDecimal(y)), nil
	}
	return truncatedDivision(name, asDecimal(x), asDecimal(y)), nil
}

func integerOperator(name string, bits int) Function {
	most := int64(math.MaxInt64) >> (64 - bits)
	least := -most - 1
	f := Function{Type: integerTypes[bits]}
	if name == Multiply {
		f.Apply = func(x, y convert.Value) (convert.Value, error) {
			product := x.Decimal().Mul(y.Decimal())
			v := convert.Decimal(product)
			if !isInt64(product) || v.Int() < least || v.Int() > most {
				return v, ErrOverflow
			}
			return v, nil
		}
		return f
	}

	isModulo := name == Modulo
	f.Apply = func(x, y convert.Value) (convert.Value, error) {
		switch {
		case y.Int() == 0:
			return x, ErrDivisionByZero
		case isModulo:
			return convert.Int(x.Int() % y.Int()), nil
		case x.Int() == least && y.Int() == -1:
			return x, ErrOverflow
		}
		return convert.Int(x.Int() / y.Int()), nil
	}
	return f
}

// floatOperators include two that PostgreSQL has only for numerics, because Tarn computes some numerics as floats.
var floatOperators = map[string]func(x, y float64) float64{
	Multiply: func(x, y float64) float64 { return x * y },
	Divide:   func(x, y float64) float64 { return x / y },
	Modulo:   math.Mod,
	Div:      func(x, y float64) float64 { return math.Trunc(x / y) },
}

func floatOperator(name string, xType, yType arrow.DataType) Function {
	f := Function{Type: double}
	isReal := xType.ID() == arrow.FLOAT32 && yType.ID() == arrow.FLOAT32
	if isReal {
		f.Type = xType
	}

	operator := floatOperators[name]
	divides := name != Multiply
	xFloat := floatReader(xType)
	yFloat := floatReader(yType)
	f.Apply = func(xValue, yValue convert.Value) (convert.Value, error) {
		x := xFloat(xValue)
		y := yFloat(yValue)
		result := operator(x, y)
		if isReal {
			result = float64(float32(result))
		}
		return convert.Float(result), CheckFloat(x, y, result, divides)
	}
	return f
}

// CheckFloat returns PostgreSQL's error for the IEEE 754 result of a product or a division. A finite result has none.
func CheckFloat(x, y, result float64, divides bool) error {
	switch {
	case divides && y == 0 && !math.IsNaN(x):
		return ErrDivisionByZero
	case math.IsInf(result, 0) && !math.IsInf(x, 0) && !math.IsInf(y, 0):
		return ErrOverflow
	}
	return nil
}

// floatReader returns the conversion of a number to a float.
func floatReader(t arrow.DataType) func(convert.Value) float64 {
	if isFloat(t) {
		return convert.Value.Float
	}
	scale := asDecimal(t).Scale
	return func(v convert.Value) float64 { return convert.DecimalFloat(v.Decimal(), scale) }
}

// decimalProduct is exact, unless a factor has a long fraction, as a quotient has. The product is then rounded, so that
// it keeps 20 digits before the point, and fits a column of numeric without a precision.
func decimalProduct(x, y *arrow.Decimal128Type) Function {
	t := decimalType(x.Precision+y.Precision, x.Scale+y.Scale)
	if x.Precision+y.Precision > maxDigits && max(x.Scale, y.Scale) >= QuotientScale {
		t.Scale = min(t.Scale, max(schema.PlainNumericScale, x.Scale, y.Scale))
	}

	dropped := x.Scale + y.Scale - t.Scale
	divisor := tenTo(dropped)
	return Function{Type: t, Apply: func(x, y convert.Value) (convert.Value, error) {
		if dropped == 0 && isInt64(x.Decimal()) && isInt64(y.Decimal()) { // 2^126 has 38 digits
			return convert.Decimal(x.Decimal().Mul(y.Decimal())), nil
		}
		return multiplyDivide(x.Decimal(), y.Decimal(), divisor)
	}}
}

func decimalQuotient(x, y *arrow.Decimal128Type) Function {
	t := decimalType(maxDigits, max(QuotientScale, x.Scale, y.Scale))
	shift := t.Scale - x.Scale + y.Scale
	return Function{Type: t, Apply: func(x, y convert.Value) (convert.Value, error) {
		switch {
		case y.Decimal().Sign() == 0:
			return x, ErrDivisionByZero
		case shift > maxDigits:
			return roundedQuotient(shifted(x.Decimal().BigInt(), shift), y.Decimal().BigInt())
		}
		return multiplyDivide(x.Decimal(), tenTo(shift), y.Decimal())
	}}
}

// truncatedDivision returns Div or Modulo of numerics. A remainder is no larger than either operand.
func truncatedDivision(name string, xType, yType *arrow.Decimal128Type) Function {
	scale := max(xType.Scale, yType.Scale)
	t := decimalType(maxDigits, 0)
	operator := (*big.Int).Quo
	if name == Modulo {
		t = decimalType(min(xType.Precision-xType.Scale, yType.Precision-yType.Scale)+scale, scale)
		operator = (*big.Int).Rem
	}

	return Function{Type: t, Apply: func(x, y convert.Value) (convert.Value, error) {
		if y.Decimal().Sign() == 0 {
			return x, ErrDivisionByZero
		}
		dividend := shifted(x.Decimal().BigInt(), scale-xType.Scale)
		divisor := shifted(y.Decimal().BigInt(), scale-yType.Scale)
		return fromBig(operator(dividend, dividend, divisor))
	}}
}
