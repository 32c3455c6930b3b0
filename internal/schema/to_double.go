package schema

import "github.com/apache/arrow-go/v18/arrow"

// DoubleDigits is the number of significant digits with which every decimal number is exact in a DOUBLE: the nearest
// float prints as that number.
const DoubleDigits = 15

// IsFractionToDouble reports whether from is a decimal with digits after the point, and to is DOUBLE.
func IsFractionToDouble(from, to arrow.DataType) bool {
	d, isDecimal := from.(*arrow.Decimal128Type)
	return isDecimal && d.Scale > 0 && to != nil && to.ID() == arrow.FLOAT64
}

// RoundsToDouble reports whether a change of a column's type is one for which a node may check each live value, because
// zone maps may not suffice: decimals with a fraction, or exact numbers within a nested type, become DOUBLE, and all
// other values convert. A stored value that was not checked, as in a deleted row, reads as the nearest float.
func RoundsToDouble(from, to arrow.DataType) bool {
	if !arrow.IsNested(from.ID()) {
		return IsFractionToDouble(from, to)
	}
	if Evolves(from, to) != SomeValues {
		return false
	}
	for _, c := range TypeChanges("", from, to) {
		isSafe := c.From == nil || Evolves(c.From, c.To) == AllValues
		if !isSafe && c.To.ID() != arrow.FLOAT64 {
			return false
		}
	}
	return true
}
