package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
)

const secondsPerDay = 24 * 60 * 60

// isInfinite reports whether v, a value of the temporal type t, is infinity or -infinity.
func isInfinite(t arrow.DataType, v int64) bool {
	return (v == convert.Infinity(t) || v == -convert.Infinity(t)) && FamilyOf(t) == Timestamps
}

// perSecond returns the number of values per second in a time, timestamp or duration type.
func perSecond(t arrow.DataType) int64 {
	unit, _ := unitOf(t)
	return [...]int64{arrow.Second: 1, arrow.Millisecond: 1e3, arrow.Microsecond: 1e6, arrow.Nanosecond: 1e9}[unit]
}

func unitOf(t arrow.DataType) (arrow.TimeUnit, bool) {
	switch t := t.(type) {
	case *arrow.Time32Type:
		return t.Unit, true
	case *arrow.Time64Type:
		return t.Unit, true
	case *arrow.TimestampType:
		return t.Unit, true
	case *arrow.DurationType:
		return t.Unit, true
	}
	return 0, false
}

// SameUnit reports whether two types store integers in the same unit, for example both in milliseconds, or both without
// a unit.
func SameUnit(x, y arrow.DataType) bool {
	return perSecond(x) == perSecond(y) && (x.ID() == arrow.DATE32) == (y.ID() == arrow.DATE32)
}

// floorDiv returns a / b, rounded down.
func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}
