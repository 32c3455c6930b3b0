package pgmath

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

const (
	// QuotientScale is the least scale of a quotient, an average or a variance of exact numbers.
	QuotientScale = 16

	// MaxScale is the scale of a float or a text that is cast to numeric, and the largest that Narrow leaves room for.
	MaxScale = 20

	maxDigits = 38
)

var (
	// IntervalType is the type of intervals. Their values have the 128 bits of DuckDB: months, days and microseconds.
	IntervalType = arrow.FixedWidthTypes.MonthDayNanoInterval

	// Other stands for any type that is not a number, an interval or text.
	Other arrow.DataType = arrow.StructOf()

	smallint = arrow.PrimitiveTypes.Int16
	integer  = arrow.PrimitiveTypes.Int32
	bigint   = arrow.PrimitiveTypes.Int64
	double   = arrow.PrimitiveTypes.Float64
)

// integerBits has the width of each integer type on the PostgreSQL port. UBIGINT and HUGEINT are numerics there.
var integerBits = map[arrow.Type]int{
	arrow.INT8: 16, arrow.UINT8: 16, arrow.INT16: 16,
	arrow.UINT16: 32, arrow.INT32: 32,
	arrow.UINT32: 64, arrow.INT64: 64,
}

var integerTypes = map[int]arrow.DataType{16: smallint, 32: integer, 64: bigint}

func isInteger(t arrow.DataType) bool  { return integerBits[t.ID()] > 0 }
func isFloat(t arrow.DataType) bool    { return arrow.IsFloating(t.ID()) }
func isExact(t arrow.DataType) bool    { return convert.IsNumber(t) && !isFloat(t) }
func isDecimal(t arrow.DataType) bool  { return t.ID() == arrow.DECIMAL128 && t != convert.Hugeint }
func isInterval(t arrow.DataType) bool { return t.ID() == IntervalType.ID() }

func decimalType(precision, scale int32) *arrow.Decimal128Type {
	return &arrow.Decimal128Type{Precision: min(precision, maxDigits), Scale: scale}
}

// asDecimal returns the decimal type with the digits of an exact type.
func asDecimal(t arrow.DataType) *arrow.Decimal128Type {
	if d, ok := t.(*arrow.Decimal128Type); ok {
		return decimalType(d.Precision, d.Scale)
	}
	switch integerBits[t.ID()] {
	case 16:
		return decimalType(5, 0)
	case 32:
		return decimalType(10, 0)
	case 64:
		return decimalType(19, 0)
	}
	return decimalType(20, 0)
}

// AggregateType returns the type of one of expr.PostgresAggregates, or nil if it does not accept the argument.
func AggregateType(op expr.Op, argument arrow.DataType) arrow.DataType {
	switch {
	case isInterval(argument) && (op == expr.PgSum || op == expr.PgAvg):
		return argument
	case isFloat(argument):
		return double
	case !isExact(argument):
		return nil
	case op != expr.PgSum:
		return decimalType(maxDigits, max(QuotientScale, asDecimal(argument).Scale))
	case isInteger(argument) && integerBits[argument.ID()] < 64:
		return bigint
	}
	return decimalType(maxDigits, asDecimal(argument).Scale)
}
