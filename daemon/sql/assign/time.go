package assign

import (
	"math"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/schema/tzdb"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

const (
	secondsPerDay = 24 * 60 * 60
	billion       = 1_000_000_000
)

// moment is a date or timestamp since 1970, a time of day, or a duration.
type moment struct {
	seconds  int64
	nanos    int64 // 0 to 999,999,999
	zoned    bool  // seconds are in UTC; otherwise they are wall-clock time
	infinity int64 // 1 or -1 for an infinite date or timestamp
}

func isTemporal(t arrow.DataType) bool {
	return isCalendar(t) || isClock(t) || t.ID() == arrow.DURATION
}
func isCalendar(t arrow.DataType) bool { return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP }
func isClock(t arrow.DataType) bool    { return t.ID() == arrow.TIME32 || t.ID() == arrow.TIME64 }

// infinityOf returns the value that stands for infinity in a date or timestamp type, as in DuckDB.
func infinityOf(t arrow.DataType) int64 {
	return math.MaxInt64 >> (64 - t.(arrow.FixedWidthDataType).BitWidth())
}

// timeConverter returns the converter to a temporal type, or nil.
func timeConverter(a arrow.Array, to arrow.DataType, zone *time.Location) converter {
	var read func(i int) (moment, bool)
	switch from := a.DataType(); {
	case from.ID() == arrow.STRING:
		read = func(i int) (moment, bool) { return parseMoment(a.(*array.String).Value(i), to, zone) }
	case from.ID() == arrow.INTERVAL_MONTH_DAY_NANO && to.ID() == arrow.DURATION:
		read = func(i int) (moment, bool) { return lengthOf(a.(*array.MonthDayNanoInterval).Value(i)) }
	case isCalendar(from) && isCalendar(to), isClock(to) && (isClock(from) || from.ID() == arrow.TIMESTAMP),
		from.ID() == to.ID():
		x := eval.VecOf(a)
		read = func(i int) (moment, bool) { return momentOf(x.Ints[i], from), true }
	default:
		return nil
	}

	return func(out *eval.Vec, i int) (err error) {
		m, ok := read(i)
		if !ok {
			return errSyntax
		}
		if isClock(to) && a.DataType().ID() == arrow.TIMESTAMP {
			m = m.local(zone)
			_, m.seconds = divide(m.seconds, secondsPerDay)
		}
		out.Ints[i], err = m.as(to, zone)
		return err
	}
}

func momentOf(v int64, t arrow.DataType) moment {
	switch {
	case isCalendar(t) && (v == infinityOf(t) || v == -infinityOf(t)):
		return moment{infinity: v / infinityOf(t)}
	case t.ID() == arrow.DATE32:
		return moment{seconds: v * secondsPerDay}
	}
	unit := unitOf(t)
	seconds, rest := divide(v, billion/unit)
	return moment{seconds: seconds, nanos: rest * unit, zoned: schema.IsZoned(t)}
}

// unitOf returns the precision of a timestamp, time or duration type in nanoseconds.
func unitOf(t arrow.DataType) int64 { return int64(t.(arrow.TemporalWithUnit).TimeUnit().Multiplier()) }

// divide returns a / b rounded down, and the non-negative remainder.
func divide(a, b int64) (quotient, rest int64) {
	if a%b < 0 {
		return a/b - 1, a%b + b
	}
	return a / b, a % b
}

// postgresEpoch is 2000-01-01. PostgreSQL rounds timestamps half away from it.
const postgresEpoch = 946_684_800

// as returns m as a value of type t, rounded to its precision. A timestamp becomes the date of its day.
func (m moment) as(t arrow.DataType, zone *time.Location) (int64, error) {
	if m.infinity != 0 {
		return m.infinity * infinityOf(t), inRange(isCalendar(t))
	}
	if !schema.IsZoned(t) {
		m = m.local(zone)
	} else if !m.zoned {
		m.seconds = tzdb.FromLocal(m.seconds, zone)
	}
	if t.ID() == arrow.DATE32 {
		days, _ := divide(m.seconds, secondsPerDay)
		return days, inRange(max(days, -days) < infinityOf(t))
	}

	unit := unitOf(t)
	half := unit / 2
	if m.seconds < 0 || (isCalendar(t) && m.seconds < postgresEpoch) {
		half = (unit - 1) / 2
	}
	v := decimal128.FromI64(m.seconds).Mul(decimal128.FromI64(billion / unit)).
		Add(decimal128.FromI64((m.nanos + half) / unit))
	return int64(v.LowBits()), inRange(v.Abs().Less(decimal128.FromI64(infinityOf(t))))
}

// local returns m as the wall-clock time in a zone.
func (m moment) local(zone *time.Location) moment {
	if m.zoned {
		m.seconds += tzdb.OffsetAt(m.seconds, zone)
		m.zoned = false
	}
	return m
}

// parseMoment parses text for a column of a temporal type.
func parseMoment(text string, to arrow.DataType, zone *time.Location) (m moment, ok bool) {
	if to.ID() == arrow.DURATION {
		return parseDuration(strings.TrimSpace(text), to)
	}
	m.zoned = schema.IsZoned(to)
	m.seconds, m.nanos, m.infinity, ok = eval.ParseInstant(text, to, zone)
	return m, ok
}
