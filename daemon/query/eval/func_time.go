package eval

import (
	"cmp"
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

var zonedMicros = &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"}

// now binds now() as a constant.
func (b *Binder) now(e *expr.Expr) (Node, error) {
	if b.Now.IsZero() {
		return nil, fault.Errorf(fault.Unsupported, "%s is not deterministic, and is not allowed here", e).
			WithHint("use a literal: TIMESTAMP '2006-01-02 15:04:05'")
	}
	return intOf(b.Now.UnixMicro(), zonedMicros), nil
}

// date binds date(x).
func (b *Binder) date(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	return b.Cast(x, date)
}

// momentArgument binds argument i of e as a date, or a timestamp in microseconds, and returns the zone of its calendar.
func (b *Binder) momentArgument(e *expr.Expr, i int) (Node, *time.Location, error) {
	x, err := b.operand(e.Args[i])
	if err != nil {
		return nil, nil, err
	}

	switch t := x.Typ(); {
	case FamilyOf(t) != Timestamps || isNanos(t) || IsNull(x):
		return nil, nil, unsupported(e, "needs a date, or a timestamp without nanoseconds")
	case t.ID() == arrow.DATE32:
		return x, time.UTC, nil
	case schema.IsZoned(t):
		x, err = b.Cast(x, zonedMicros)
		return x, b.zone(), err
	}
	x, err = b.Cast(x, micros)
	return x, time.UTC, err
}

// timestampArgument is like momentArgument, but converts a date to a timestamp.
func (b *Binder) timestampArgument(e *expr.Expr, i int) (Node, *time.Location, error) {
	x, zone, err := b.momentArgument(e, i)
	switch {
	case err != nil || x.Typ().ID() != arrow.DATE32:
		return x, zone, err
	case e.Name == "time_bucket": // its result is a DATE
		return nil, nil, unsupported(e, "does not support a DATE here")
	}
	x, err = b.Cast(x, micros)
	return x, zone, err
}

// timestampMap computes a function of the finite timestamp v. The result also holds for all timestamps in [from,
// until). ok is false if it is out of range.
type timestampMap func(v int64) (result, from, until int64, ok bool)

// timestampFunction returns the node that applies f to x, once for each run of values with the same result. Infinity is
// unchanged.
func (b *Binder) timestampFunction(e *expr.Expr, x Node, moves *drift, g grain, f timestampMap) (Node, error) {
	return b.fold(&funcNode{
		x:       x,
		t:       x.Typ(),
		mayFail: true,
		drift:   moves,
		grain:   g,
		apply: func(x, out *Vec, live Bits) error {
			out.Ints = make([]int64, len(x.Ints))
			var result, from, until int64
			for i, v := range x.Ints {
				if v < from || v >= until {
					ok := true
					result = v
					until = from // an empty run
					if !isInfinite(x.Typ, v) && isLive(x, i, live) {
						result, from, until, ok = f(v)
					}
					if !ok {
						return fault.Errorf(fault.InvalidArgument, "%s is out of range for %s", e, TypeText(x.Typ)).
							WithState(fault.OutOfRange)
					}
				}
				out.Ints[i] = result
			}
			return nil
		},
	})
}

// Buckets of days start on a Monday, and buckets of months in a January. These are the origins of TimescaleDB and
// DuckDB.
const (
	originMonday  = 10959 * secondsPerDay // 2000-01-03
	originJanuary = 2000 * 12
)

// bucketOf returns the bounds of the bucket with a positive width that contains a local time. All times are in seconds.
func (i interval) bucketOf(local int64) (start, end int64) {
	if i.months == 0 {
		width := i.days*secondsPerDay + i.micros/microsPerSecond
		start = originMonday + floorDiv(local-originMonday, width)*width
		return start, start + width
	}

	year, month, _ := time.Unix(local, 0).UTC().Date()
	first := originJanuary + floorDiv(int64(year)*12+int64(month-1)-originJanuary, i.months)*i.months
	startOf := func(month int64) int64 { return time.Date(0, time.Month(month+1), 1, 0, 0, 0, 0, time.UTC).Unix() }
	return startOf(first), startOf(first + i.months)
}

// dateTrunc binds date_trunc('unit', x).
func (b *Binder) dateTrunc(e *expr.Expr) (Node, error) {
	name, err := b.textArgument(e, 0)
	if err != nil {
		return nil, err
	}
	unit, ok := unitNamed(name)
	if !ok {
		return nil, unsupported(e, "does not support this unit")
	}
	x, zone, err := b.timestampArgument(e, 1)
	if err != nil {
		return nil, err
	}
	return b.buckets(e, x, unit, zone)
}

// timeBucket binds time_bucket(interval, x). As in DuckDB, its buckets are in UTC.
func (b *Binder) timeBucket(e *expr.Expr) (Node, error) {
	width, ok := intervalOf(e.Args[0])
	if !ok || width.months+width.days+width.micros <= 0 || width.months > maxDriftDays/31 || width.days > maxDriftDays {
		return nil, unsupported(e, "needs a positive INTERVAL constant with one unit")
	}
	x, _, err := b.timestampArgument(e, 1)
	if err != nil {
		return nil, err
	}
	return b.buckets(e, x, width, time.UTC)
}

// buckets returns the node that rounds x down to a multiple of width in local time.
func (b *Binder) buckets(e *expr.Expr, x Node, width interval, zone *time.Location) (Node, error) {
	_, longest := width.span()
	moves := &drift{least: -longest}
	if zone != time.UTC { // the start may have another offset, or be the second occurrence of a local time
		moves = &drift{-longest - microsPerDay, microsPerDay}
	}
	keepsOffset := width.micros > 0 // as in PostgreSQL, a repeated hour is two hours
	g := grainOver(x, cmp.Or(width.micros/microsPerSecond, secondsPerDay), zone)

	return b.timestampFunction(e, x, moves, g, func(v int64) (result, from, until int64, ok bool) {
		sec := floorDiv(v, microsPerSecond)
		offset, since, before := offsetAround(sec, zone)
		start, end := width.bucketOf(sec + offset)
		first := start - offset
		if zone != time.UTC && !keepsOffset {
			first = tzdb.FromLocal(start, zone)
		}

		result, ok = convert.Instant{Seconds: first}.Micros()
		from, fromFits := convert.Instant{Seconds: max(start-offset, since)}.Micros()
		until, untilFits := convert.Instant{Seconds: min(end-offset, before)}.Micros()
		if !fromFits || !untilFits {
			return result, 0, 0, ok
		}
		return result, from, until, ok
	})
}

// offsetAround returns a zone's offset at a time, and a range [from, until) around that time with the same offset, in
// seconds.
func offsetAround(sec int64, zone *time.Location) (offset, from, until int64) {
	from = math.MinInt64
	until = math.MaxInt64
	if zone == time.UTC {
		return 0, from, until
	}

	local := time.Unix(sec, 0).In(zone)
	start, end := local.ZoneBounds()
	if !start.IsZero() {
		from = start.Unix()
	}
	if !end.IsZero() {
		until = end.Unix()
	}
	_, east := local.Zone()
	return int64(east), from, until
}
