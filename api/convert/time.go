package convert

import (
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

const (
	secondsPerDay  = 24 * 60 * 60
	nanosPerMicro  = 1000
	nanosPerSecond = 1_000_000_000
	nanosPerDay    = secondsPerDay * nanosPerSecond

	// postgresEpoch is 2000-01-01, in seconds. PostgreSQL rounds timestamps half away from it.
	postgresEpoch = 946_684_800
)

// Infinity returns the value that stands for infinity in a date or timestamp type, as in DuckDB. Its negation is
// -infinity.
func Infinity(t arrow.DataType) int64 {
	if t.ID() == arrow.DATE32 {
		return math.MaxInt32
	}
	return math.MaxInt64
}

// Instant is a point in time since 1970, a time of day since midnight, or a duration. Seconds and nanoseconds are
// separate fields, so that no year overflows.
type Instant struct {
	Seconds int64
	Nanos   int64 // 0 to 999,999,999
}

// InstantOf returns a finite value of a date, time, timestamp or duration type as an instant.
func InstantOf(t arrow.DataType, v int64) Instant { return timeTypeOf(t).instant(v) }

// Micros returns the instant as a TIMESTAMP, rounded down, and whether that is in range and finite.
func (at Instant) Micros() (int64, bool) {
	v, fits := mulAdd(at.Seconds, nanosPerSecond/nanosPerMicro, at.Nanos/nanosPerMicro)
	return v, fits && v != math.MaxInt64 && v != -math.MaxInt64
}

func (at Instant) timeOfDay() Instant {
	_, at.Seconds = divide(at.Seconds, secondsPerDay)
	return at
}

// timeType describes a date, time, timestamp or duration type.
type timeType struct {
	id        arrow.Type
	unit      int64 // in nanoseconds
	perSecond int64 // 0 for a date
	infinity  int64 // 0 if the type has none
}

func timeTypeOf(of arrow.DataType) timeType {
	t := timeType{id: of.ID(), unit: nanosPerDay}
	if timed, hasUnit := of.(arrow.TemporalWithUnit); hasUnit {
		t.unit = int64(timed.TimeUnit().Multiplier())
		t.perSecond = nanosPerSecond / t.unit
	}
	if isCalendar(of) {
		t.infinity = Infinity(of)
	}
	return t
}

func (t timeType) isInfinite(v int64) bool { return v != 0 && (v == t.infinity || v == -t.infinity) }

func (t timeType) instant(v int64) Instant {
	if t.id == arrow.DATE32 {
		return Instant{Seconds: v * secondsPerDay}
	}
	seconds, rest := divide(v, t.perSecond)
	return Instant{seconds, rest * t.unit}
}

// divide returns a / b rounded down, and the non-negative remainder.
func divide(a, b int64) (quotient, rest int64) {
	if a%b < 0 {
		return a/b - 1, a%b + b
	}
	return a / b, a % b
}

// mulAdd returns a*b+c, and whether the result fits, for b > 0. The product alone need not fit.
func mulAdd(a, b, c int64) (int64, bool) {
	high, low := bits.Mul64(uint64(a), uint64(b))
	low, carry := bits.Add64(low, uint64(c), 0)
	signedHigh := int64(high+carry) - (a>>63)&b + c>>63
	return int64(low), signedHigh == int64(low)>>63
}

// InstantFunc returns the conversion of instants to a date, time, timestamp or duration type. An error is a reason for
// [Misfit].
func (r Rules) InstantFunc(to arrow.DataType) func(Instant) (Value, error) {
	t := timeTypeOf(to)
	return func(at Instant) (Value, error) { return r.fitInstant(at, t) }
}

// fitInstant returns an instant as a value of a type. A date is the day that contains the instant.
func (r Rules) fitInstant(at Instant, t timeType) (Value, error) {
	var v, lost int64
	fits := true
	if t.id == arrow.DATE32 {
		v, lost = divide(at.Seconds, secondsPerDay)
		lost += at.Nanos
	} else {
		fraction := at.Nanos * t.perSecond / nanosPerSecond // a division by a constant is faster
		lost = at.Nanos - fraction*t.unit
		if lost != 0 && r.roundsUp(at, t) {
			fraction++
		}
		v, fits = mulAdd(at.Seconds, t.perSecond, fraction)
	}
	if t.id == arrow.DATE32 || t.id == arrow.TIME32 {
		fits = fits && v == int64(int32(v))
	}

	switch {
	case !fits:
		return Value{}, ErrRange
	case r.Mode == Exact: // an exported infinity is the last instant of its type
		return Int(v), unless(lost == 0, ErrInexact)
	}
	isFinite := t.infinity == 0 || (-t.infinity < v && v < t.infinity)
	return Int(v), unless(isFinite, ErrRange)
}

// roundsUp reports whether an instant between two values of a type becomes the later one.
func (r Rules) roundsUp(at Instant, t timeType) bool {
	switch rest := at.Nanos % t.unit; {
	case r.Mode == Cast && t.unit == nanosPerMicro:
		// DuckDB casts to microseconds before functions such as year, so the value must stay in its second.
		return false
	case 2*rest != t.unit:
		return 2*rest > t.unit
	case r.Dialect == PostgreSQL && t.unit == nanosPerMicro:
		// PostgreSQL reads the fraction as a float.
		return int64(math.RoundToEven(float64(at.Nanos)/nanosPerSecond*1e6)) > at.Nanos/nanosPerMicro
	case r.Mode == Assign && t.id == arrow.TIMESTAMP:
		return at.Seconds >= postgresEpoch
	}
	return at.Seconds >= 0
}

// timeFunc returns the conversion between two date, time or timestamp types, or nil.
func (r Rules) timeFunc(from, to arrow.DataType) Func {
	isSameKind := (isCalendar(from) && isCalendar(to)) || (isClock(from) && isClock(to))
	dropsDate := from.ID() == arrow.TIMESTAMP && isClock(to)
	dropsZone := schema.IsZoned(from) && !schema.IsZoned(to)
	addsZone := schema.IsZoned(to) && !schema.IsZoned(from)
	if !isSameKind && !dropsDate {
		return nil
	}
	changesMeaning := dropsDate || dropsZone || addsZone
	if r.Mode == Exact && changesMeaning {
		return nil
	}

	source := timeTypeOf(from)
	target := timeTypeOf(to)
	zone := r.zone()
	truncates := r.Mode == Cast && source.unit == 1 // the last nanosecond of a year stays in that year
	keepsInfinity := !dropsDate && !(r.isTypeChange && schema.Converts(from, to) == schema.SomeValues)
	return func(v Value) (Value, error) {
		if source.isInfinite(v.Int()) {
			return Int(v.Int() / source.infinity * target.infinity), unless(keepsInfinity, ErrRange)
		}

		at := source.instant(v.Int())
		if truncates {
			at.Nanos -= at.Nanos % target.unit
		}
		if dropsZone {
			at.Seconds += tzdb.OffsetAt(at.Seconds, zone)
		}
		if addsZone {
			at.Seconds = tzdb.FromLocal(at.Seconds, zone)
		}
		if dropsDate {
			at = at.timeOfDay()
		}
		if r.Mode == Cast && source.id == arrow.DATE32 {
			if _, fits := at.Micros(); !fits { // DuckDB converts through TIMESTAMP
				return Value{}, ErrRange
			}
		}
		return r.fitInstant(at, target)
	}
}
