package schema

import "github.com/apache/arrow-go/v18/arrow"

// The type that stores PostgreSQL's numeric without a precision. It holds every BIGINT. Nobody chooses this precision
// for its own sake, so the type itself marks such values, also in views, results and copies of a table.
const (
	PlainNumericPrecision = 37
	PlainNumericScale     = 18
)

// IsPlainNumeric reports whether t stores numeric without a precision. An assignment to it never rounds.
func IsPlainNumeric(t arrow.DataType) bool {
	d, isDecimal := t.(*arrow.Decimal128Type)
	return isDecimal && d.Precision == PlainNumericPrecision && d.Scale == PlainNumericScale
}
