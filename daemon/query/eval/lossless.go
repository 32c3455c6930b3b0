package eval

import (
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// DuckDB's casts from VARCHAR drop nanoseconds, and an offset that the type lacks. For string literals and parameters,
// Tarn keeps both, here and in tarn-sqld:
//
//	TIMESTAMP '2024-01-01 01:00:00+02'        is 2023-12-31 23:00:00
//	ts = '2024-01-01 01:00:00.000000001'      compares as TIMESTAMP_NS

// preciseType returns the variant of t with nanoseconds if t has microseconds and the string literal n needs more, or
// else t.
func preciseType(n Node, t arrow.DataType) arrow.DataType {
	unit, _ := unitOf(t)
	if literalKindOf(n) != stringLiteral || unit != arrow.Microsecond || t.ID() == arrow.DURATION {
		return t
	}

	clock, ok := parseTime(n.(*ConstNode).V.Strs[0])
	switch timestamp, isTimestamp := t.(*arrow.TimestampType); {
	case !ok || clock.nsec%1000 == 0:
		return t
	case isTimestamp:
		return &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: timestamp.TimeZone}
	}
	return arrow.FixedWidthTypes.Time64ns
}

// hasOffset reports whether text has an offset from UTC, or another suffix, that a cast to t would drop.
func hasOffset(text string, t arrow.DataType) bool {
	if FamilyOf(t) != Times && (t.ID() != arrow.TIMESTAMP || schema.IsZoned(t)) {
		return false
	}

	s := timeScanner{rest: text}
	s.clock()
	if !s.failed {
		return !isUTC(s.rest)
	}
	parsed, ok := parseTimestamp(text)
	return ok && (parsed.offset != 0 || !isUTC(parsed.zone))
}

func isUTC(suffix string) bool {
	name := strings.Trim(suffix, spaces+"+-0:")
	return name == "" || name == "Z" || name == "UTC"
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

// ParseInstant parses text for the date, time or timestamp type t without rounding it, and applies its offset. A
// timestamp with a time zone is in zone, unless the text has an offset. infinite is 1 for infinity and -1 for
// -infinity.
func ParseInstant(text string, t arrow.DataType, zone *time.Location) (seconds, nanos, infinite int64, ok bool) {
	if FamilyOf(t) == Times {
		at, ok := parseTime(text)
		return at.sec, at.nsec, 0, ok && !hasOffset(text, t)
	}

	parsed, ok := parseTimestamp(strings.TrimRight(text, spaces))
	if t.ID() == arrow.DATE32 {
		return parsed.days * secondsPerDay, 0, parsed.infinite, ok
	}
	if !schema.IsZoned(t) {
		zone = nil
	}
	at, known := parsed.utc(zone)
	return at.sec, at.nsec, parsed.infinite, ok && known
}
