package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// CheckValues returns an error for the first value that Arrow allows and its column type does not, at any depth:
// invalid JSON, or an interval with a fraction of a microsecond. a must be valid and canonical.
func CheckValues(a arrow.Array) error {
	if !holds(a.DataType(), func(t arrow.DataType) bool { return IsJSON(t) || IsInterval(t) }) {
		return nil
	}
	for _, l := range Leaves(a, true) {
		for i := range l.Count() {
			if err := checkValue(l, l.Row(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkValue(l Leaf, row int) error {
	if IsJSON(l.Type) {
		return CheckJSON(BytesAt(l.Values, row))
	}
	if a, ok := l.Values.(*array.MonthDayNanoInterval); ok && a.Value(row).Nanoseconds%1000 != 0 {
		return fmt.Errorf("the interval %s has a fraction of a microsecond; DURATION_NS holds nanoseconds",
			TextOf(a)(nil, row))
	}
	return nil
}

// FitsPrecision reports whether v has at most precision digits. Arrow's own check accepts -2^127, whose absolute
// value overflows.
func FitsPrecision(v decimal128.Num, precision int32) bool {
	return v.Abs().Sign() >= 0 && v.FitsInPrecision(precision)
}
