package eval

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// Dates and times as text. Seconds and nanoseconds are separate fields, so that no year overflows.

// instant is a point in time since 1970, a time of day since midnight, or a duration.
type instant struct {
	sec  int64
	nsec int64 // 0 … 999,999,999
}

const secondsPerDay = 24 * 60 * 60

// parseTimestamp parses a date, optionally followed by a time of day and an offset from UTC.
// Without an offset, the time is in UTC.
func parseTimestamp(text string) (instant, error) {
	s := strings.TrimSuffix(strings.TrimSpace(text), " UTC")
	t, err := schema.ParseTimestamp([]byte(s), schema.LiteralSyntax)
	switch {
	case errors.Is(err, schema.ErrTimeSyntax):
		return instant{}, fmt.Errorf("%q is not a date or timestamp such as 2006-01-02, 2006-01-02 15:04:05.999 or 2006-01-02T15:04:05Z", text)
	case err != nil:
		return instant{}, fmt.Errorf("%q is not a valid date or time: %w", text, err)
	}
	return instant{t.Unix(), t.Clock.Nanos}, nil
}

// parseTimeOfDay parses a time such as 15:04:05, with an optional fraction.
func parseTimeOfDay(text string) (instant, error) {
	if c, err := schema.ParseClock([]byte(strings.TrimSpace(text)), schema.LiteralSyntax); err == nil {
		return instant{c.Seconds, c.Nanos}, nil
	}
	return instant{}, fmt.Errorf("%q is not a time of day such as 15:04:05.999", text)
}

// parseDuration parses a duration in Go syntax, such as 1h30m or 250ms.
func parseDuration(text string) (instant, error) {
	d, err := time.ParseDuration(strings.TrimSpace(text))
	if err != nil {
		return instant{}, fmt.Errorf("%q is not a duration such as 1h30m or 250ms", text)
	}
	sec := floorDiv(int64(d), int64(time.Second))
	return instant{sec, int64(d) - sec*int64(time.Second)}, nil
}

// parseInstant parses text as a value of the temporal type t.
func parseInstant(t arrow.DataType, text string) (instant, error) {
	switch t.ID() {
	case arrow.TIME32, arrow.TIME64:
		return parseTimeOfDay(text)
	case arrow.DURATION:
		return parseDuration(text)
	}
	return parseTimestamp(text)
}

// number returns the instant as an exact number of seconds.
func (at instant) number() Number {
	n, _ := ParseNumber(fmt.Sprintf("%d", at.sec))
	n.Digits.Mul(n.Digits, bigBillion).Add(n.Digits, bigInt(at.nsec))
	n.Exp = -9
	return n
}

// instantIn converts v, a value of the temporal type t, to an instant.
func instantIn(t arrow.DataType, v int64) instant {
	if t.ID() == arrow.DATE32 {
		return instant{sec: v * secondsPerDay}
	}
	unit, _ := unitOf(t)
	per := perSecond(unit)
	sec := floorDiv(v, per)
	return instant{sec, (v - sec*per) * (1e9 / per)}
}

// perSecond returns the number of time units per second.
func perSecond(u arrow.TimeUnit) int64 {
	return [...]int64{arrow.Second: 1, arrow.Millisecond: 1e3, arrow.Microsecond: 1e6, arrow.Nanosecond: 1e9}[u]
}

// floorDiv returns a / b, rounded down.
func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}

// zoneOf returns the time zone of t, which is UTC for types without one. Text and date parts
// are in that zone.
func zoneOf(t arrow.DataType) (*time.Location, error) {
	ts, ok := t.(*arrow.TimestampType)
	if !ok || ts.TimeZone == "" {
		return time.UTC, nil
	}
	return ts.GetZone()
}

// temporalText formats the value v of the temporal type t.
func temporalText(t arrow.DataType, v int64, zone *time.Location) string {
	at := instantIn(t, v)
	clock := time.Unix(at.sec, at.nsec).In(zone)
	switch t.ID() {
	case arrow.DATE32:
		return clock.Format("2006-01-02")
	case arrow.TIME32, arrow.TIME64:
		return clock.Format("15:04:05.999999999")
	case arrow.DURATION:
		return time.Duration(at.sec*1e9 + at.nsec).String()
	}

	text := clock.Format("2006-01-02 15:04:05.999999999")
	if t.(*arrow.TimestampType).TimeZone != "" {
		text += strings.TrimSuffix(clock.Format("-07:00"), ":00") // as in DuckDB
	}

	return text
}
