package eval

import (
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/schema/tzdb"
)

// instant is a point in time since 1970, a time of day since midnight, or a duration. Seconds and nanoseconds are
// separate fields, so that no year overflows.
type instant struct {
	sec  int64
	nsec int64 // 0 … 999,999,999
}

const secondsPerDay = 24 * 60 * 60

// infinity returns the value that stands for infinity in a date or timestamp type. Its negation is -infinity.
func infinity(t arrow.DataType) int64 {
	if t.ID() == arrow.DATE32 {
		return math.MaxInt32
	}
	return math.MaxInt64
}

// isInfinite reports whether v, a value of the temporal type t, is infinity or -infinity.
func isInfinite(t arrow.DataType, v int64) bool {
	return (v == infinity(t) || v == -infinity(t)) && FamilyOf(t) == Timestamps
}

// instantIn converts v, a finite value of the temporal type t, to an instant.
func instantIn(t arrow.DataType, v int64) instant {
	if t.ID() == arrow.DATE32 {
		return instant{sec: v * secondsPerDay}
	}
	per := perSecond(t)
	sec := floorDiv(v, per)
	return instant{sec, (v - sec*per) * (1e9 / per)}
}

// in rounds the instant down to a value of the temporal type t, and reports whether that is in range and finite.
func (at instant) in(t arrow.DataType) (int64, bool) {
	if t.ID() == arrow.DATE32 {
		days := floorDiv(at.sec, secondsPerDay)
		return days, -math.MaxInt32 < days && days < math.MaxInt32
	}

	per := perSecond(t)
	fraction := at.nsec / (1e9 / per)
	if at.sec < 0 { // borrow, so that the product overflows only if the sum does
		at.sec++
		fraction -= per
	}
	whole, wholeFits := MulInt(at.sec, per)
	v, fits := AddInt(whole, fraction)
	return v, wholeFits && fits && !isInfinite(t, v)
}

func (at instant) timeOfDay() instant {
	return instant{at.sec - floorDiv(at.sec, secondsPerDay)*secondsPerDay, at.nsec}
}

// convertTime casts v from one temporal type to another. zone converts between timestamps with and without a time zone.
func convertTime(v int64, from, to arrow.DataType, zone *time.Location) (int64, bool) {
	if isInfinite(from, v) {
		return v / infinity(from) * infinity(to), FamilyOf(to) == Timestamps
	}

	at := instantIn(from, v)
	if schema.IsZoned(from) && !schema.IsZoned(to) { // DuckDB rounds the local time
		at.sec += tzdb.OffsetAt(at.sec, zone)
	}
	at = at.roundedFor(from, to)
	switch {
	case schema.IsZoned(to) && !schema.IsZoned(from):
		at.sec = tzdb.FromLocal(at.sec, zone)
	case FamilyOf(from) == Timestamps && FamilyOf(to) == Times:
		at = at.timeOfDay()
	}

	if from.ID() == arrow.DATE32 {
		if _, fits := at.in(micros); !fits { // DuckDB converts through TIMESTAMP
			return 0, false
		}
	}
	return at.in(to)
}

// roundedFor rounds an instant half away from 1970 to the unit of the type to. On the way to a date, DuckDB rounds a
// TIMESTAMP_NS to microseconds.
func (at instant) roundedFor(from, to arrow.DataType) instant {
	if to.ID() == arrow.DATE32 && !schema.IsZoned(from) {
		to = micros
	}
	if from.ID() == arrow.DATE32 || to.ID() == arrow.DATE32 || perSecond(to) >= perSecond(from) {
		return at
	}

	unit := 1e9 / perSecond(to)
	nsec := at.nsec + unit/2
	if at.sec < 0 {
		nsec--
	}
	nsec -= nsec % unit
	return instant{at.sec + nsec/1e9, nsec % 1e9}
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
