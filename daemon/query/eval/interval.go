package eval

import (
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// The engine has no values of type INTERVAL. It recognizes constants with one unit where they shift or bucket a
// timestamp:
//
//	ts >= now() - INTERVAL 7 DAY
//	time_bucket(INTERVAL '5 minutes', ts)

const (
	microsPerSecond = 1_000_000
	microsPerDay    = secondsPerDay * microsPerSecond
)

// interval is a constant interval. At most one field is not zero.
type interval struct{ months, days, micros int64 }

// timeUnits are the units of intervals and of date_trunc.
var timeUnits = map[string]interval{
	"year":    {months: 12},
	"quarter": {months: 3},
	"month":   {months: 1},
	"week":    {days: 7},
	"day":     {days: 1},
	"hour":    {micros: 3600 * microsPerSecond},
	"minute":  {micros: 60 * microsPerSecond},
	"second":  {micros: microsPerSecond},
}

// unitNamed returns the length of a unit, whose name may be in the plural and in any case.
func unitNamed(name string) (interval, bool) {
	unit, ok := timeUnits[strings.TrimSuffix(strings.ToLower(name), "s")]
	return unit, ok
}

// intervalOf returns the value of CAST('7 days' AS INTERVAL), which is also how the parser represents INTERVAL 7 DAY.
func intervalOf(e *expr.Expr) (interval, bool) {
	if e.Op != expr.Cast || e.Name != "INTERVAL" || e.Args[0].Op != expr.Literal || e.Args[0].Lit.Kind != expr.String {
		return interval{}, false
	}

	const countBits = 24 // no product overflows
	number, name, _ := strings.Cut(e.Args[0].Lit.Text, " ")
	count, err := strconv.ParseInt(number, 10, countBits)
	unit, ok := unitNamed(name)
	return unit.times(count), ok && err == nil && number[0] != '+'
}

func (i interval) times(n int64) interval { return interval{i.months * n, i.days * n, i.micros * n} }

// span returns bounds on the interval's length in microseconds, in any month and time zone.
func (i interval) span() (shortest, longest int64) {
	// the last day of a month is clamped, and a zone's offset may change by a day
	const calendarSlack = 3 * microsPerDay
	if i.months == 0 && i.days == 0 {
		return i.micros, i.micros
	}
	a := (28*i.months + i.days) * microsPerDay
	b := (31*i.months + i.days) * microsPerDay
	return min(a, b) - calendarSlack, max(a, b) + calendarSlack
}

// shift binds timestamp + interval, interval + timestamp and timestamp - interval. ok is false for other arithmetic.
func (b *Binder) shift(e *expr.Expr) (_ Node, ok bool, _ error) {
	operand := 0
	by, ok := intervalOf(e.Args[1])
	if !ok && e.Op == expr.Add {
		operand = 1
		by, ok = intervalOf(e.Args[0])
	}
	if !ok || (e.Op != expr.Add && e.Op != expr.Sub) {
		return nil, false, nil
	}
	if e.Op == expr.Sub {
		by = by.times(-1)
	}

	x, zone, err := b.timestampArgument(e, operand)
	if err != nil {
		return nil, true, err
	}
	var moves *drift
	if max(by.months, -by.months) <= maxDriftDays/31 && max(by.days, -by.days) <= maxDriftDays {
		least, most := by.span()
		moves = &drift{least, most}
	}
	n, err := b.timestampFunction(e, x, moves, grain{}, func(v int64) (result, from, until int64, ok bool) {
		result, ok = by.addTo(convert.InstantOf(micros, v), zone).Micros()
		return result, v, v + 1, ok
	})
	return n, true, err
}

// addTo adds the interval to an instant. Months and days keep the local time of day.
func (i interval) addTo(at convert.Instant, zone *time.Location) convert.Instant {
	switch {
	case i.months != 0:
		at.Seconds = tzdb.FromLocal(addMonths(at.Seconds+tzdb.OffsetAt(at.Seconds, zone), i.months), zone)
	case i.days != 0:
		at.Seconds = addDays(at.Seconds, i.days, zone)
	default:
		at.Seconds += i.micros / microsPerSecond
	}
	return at
}

// addMonths adds months to a local time in seconds. A day that the month lacks becomes its last day.
func addMonths(local, months int64) int64 {
	t := time.Unix(local, 0).UTC()
	first := time.Date(t.Year(), t.Month()+time.Month(months), 1, t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
	day := min(t.Day(), first.AddDate(0, 1, -1).Day())
	return first.Unix() + int64(day-1)*secondsPerDay
}

// addDays adds days to a time in seconds, as ICU's Calendar::add does: it corrects a change of the offset afterwards,
// and takes the later time if the local time does not exist.
func addDays(sec, days int64, zone *time.Location) int64 {
	before := tzdb.OffsetAt(sec, zone)
	sec += days * secondsPerDay
	correction := (before - tzdb.OffsetAt(sec, zone)) % secondsPerDay
	if correction < 0 && (correction+tzdb.OffsetAt(sec+correction, zone)-before)%secondsPerDay != 0 {
		return sec
	}
	return sec + correction
}
