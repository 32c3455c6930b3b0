package pgfunc

import (
	"errors"
	"math"
	"time"

	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

const (
	microsPerSecond = 1_000_000
	secondsPerDay   = 86_400
	microsPerDay    = secondsPerDay * microsPerSecond

	// maxYear limits years in both directions, so that the difference of two timestamps fits into 64 bits.
	maxYear = 100_000
)

var errTimestampRange = errors.New("timestamp out of range")

func isInfinite[T Timestamp | TimestampTZ](t T) bool {
	return t == math.MaxInt64 || t == -math.MaxInt64
}

func isInRange(t time.Time) bool { return -maxYear < t.Year() && t.Year() < maxYear }

func dateBin[T Timestamp | TimestampTZ](stride Interval, source, origin T) (T, error) {
	width := T(stride.Days)*microsPerDay + T(stride.Micros)
	switch {
	case isInfinite(source):
		return source, nil
	case stride.Months != 0:
		return 0, unsupported("timestamps cannot be binned into intervals containing months or years")
	case !isInRange(time.UnixMicro(int64(source))), !isInRange(time.UnixMicro(int64(origin))),
		!isInRange(time.Unix(int64(stride.Days)*secondsPerDay, 0)):
		return 0, errTimestampRange
	case width <= 0:
		return 0, errors.New("stride must be greater than zero")
	}
	rest := (source - origin) % width
	if rest < 0 {
		rest += width
	}
	return source - rest, nil
}

// addInterval adds the months, then the days and then the time. DuckDB reverses this order for negative intervals.
func addInterval(zone *time.Location, start TimestampTZ, span Interval) (TimestampTZ, error) {
	if isInfinite(start) {
		return start, nil
	}
	t := time.UnixMicro(int64(start)).In(zone)
	if span.Months != 0 {
		month := t.Month() + time.Month(span.Months)
		t = onDay(t, month, min(t.Day(), daysIn(t.Year(), month)))
	}
	if span.Days != 0 {
		t = onDay(t, t.Month(), t.Day()+int(span.Days))
	}
	if !isInRange(t) {
		return 0, errTimestampRange
	}
	return TimestampTZ(t.UnixMicro() + span.Micros), nil
}

func subtractInterval(zone *time.Location, start TimestampTZ, span Interval) (TimestampTZ, error) {
	return addInterval(zone, start, Interval{-span.Months, -span.Days, -span.Micros})
}

func subtractTimes(a, b Time) Interval { return Interval{Micros: int64(a - b)} }

// roundTime rounds microseconds half away from zero, to 0 to 6 fractional digits of a second.
func roundTime(t Time, digits int32) Time {
	unit := Time(math.Pow10(6 - int(min(max(digits, 0), 6))))
	half := unit / 2
	if t < 0 {
		half = -half
	}
	return (t + half) / unit * unit
}

// roundTimestamp is like roundTime. PostgreSQL rounds half away from the year 2000.
func roundTimestamp(t TimestampTZ, digits int32) (TimestampTZ, error) {
	const epoch = 946_684_800 * microsPerSecond
	switch {
	case isInfinite(t):
		return t, nil
	case !isInRange(time.UnixMicro(int64(t))):
		return 0, errTimestampRange
	}
	return epoch + TimestampTZ(roundTime(Time(t-epoch), digits)), nil
}

func daysIn(year int, month time.Month) int { return midnight(year, month+1, 0).Day() }

func midnight(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// onDay returns the same local time on another day. The month and the day may overflow.
func onDay(t time.Time, month time.Month, day int) time.Time {
	local := time.Date(t.Year(), month, day, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
	return fromLocal(local, t.Location())
}

// fromLocal takes a time in UTC for a local time. Unlike time.Date, it resolves transitions as PostgreSQL does.
func fromLocal(local time.Time, zone *time.Location) time.Time {
	return time.Unix(tzdb.FromLocal(local.Unix(), zone), int64(local.Nanosecond())).In(zone)
}
