package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
)

// DuckDB's casts from VARCHAR drop nanoseconds, and an offset that the type lacks. For string literals and parameters,
// Tarn keeps both, here and in tarn-sqld:
//
//	TIMESTAMP '2024-01-01 01:00:00+02'        is 2023-12-31 23:00:00
//	ts = '2024-01-01 01:00:00.000000001'      compares as TIMESTAMP_NS

// preciseType returns the variant of t with nanoseconds if t has microseconds and the string literal n needs more, or
// else t.
func preciseType(n Node, t arrow.DataType) arrow.DataType {
	if literalKindOf(n) != stringLiteral {
		return t
	}
	return convert.DuckDB.PreciseType(n.(*ConstNode).V.Strs[0], t)
}

// applyOffset casts text with an offset to the timestamp type t, in UTC.
func (b *Binder) applyOffset(text string, t arrow.DataType) (Node, error) {
	if FamilyOf(t) == Times {
		return nil, fault.Errorf(fault.InvalidArgument,
			"%.80q has a time zone or another suffix, which the type TIME would lose", text).
			WithHint("remove the suffix")
	}

	unit, _ := unitOf(t)
	inUTC := Binder{Lazy: b.Lazy}
	zoned, err := inUTC.Cast(stringOf(text), &arrow.TimestampType{Unit: max(unit, arrow.Microsecond), TimeZone: "UTC"})
	if err != nil {
		return nil, err
	}
	return inUTC.Cast(zoned, t)
}
