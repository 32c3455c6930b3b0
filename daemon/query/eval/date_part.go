package eval

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
)

// datePart computes one part of a local time from the whole periods since 1970.
type datePart struct {
	seconds int64 // of a period
	of      func(periods int64) int64
}

var dateParts = map[string]datePart{
	"second":    {1, modulo(60, 0)},
	"minute":    {60, modulo(60, 0)},
	"hour":      {3600, modulo(24, 0)},
	"dayofweek": {secondsPerDay, modulo(7, 4)}, // 1970 began on a Thursday
	"isodow":    {secondsPerDay, func(days int64) int64 { return modulo(7, 3)(days) + 1 }},
	"day":       ofDate(time.Time.Day),
	"dayofyear": ofDate(time.Time.YearDay),
	"week":      ofDate(func(t time.Time) int { _, week := t.ISOWeek(); return week }),
	"month":     ofDate(func(t time.Time) int { return int(t.Month()) }),
	"quarter":   ofDate(func(t time.Time) int { return int(t.Month()+2) / 3 }),
	"year":      ofDate(time.Time.Year),
}

// yearOfEra counts the years BC from 1, as ICU does for a timestamp with a time zone.
func yearOfEra(t time.Time) int { return max(t.Year(), 1-t.Year()) }

func modulo(n, offset int64) func(int64) int64 {
	return func(v int64) int64 { return v + offset - n*floorDiv(v+offset, n) }
}

func ofDate(part func(time.Time) int) datePart {
	return datePart{secondsPerDay, func(days int64) int64 {
		return int64(part(time.Unix(days*secondsPerDay, 0).UTC()))
	}}
}

// datePart binds a function of dateParts. The parts of infinity are null.
func (b *Binder) datePart(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	t := x.Typ()
	part := dateParts[e.Name]
	if FamilyOf(t) != Timestamps && (FamilyOf(t) != Times || e.Name != "hour") {
		return nil, wrongArgument(e, t, "a date or timestamp", "DATE")
	}

	zone := time.UTC
	switch {
	case IsNull(x): // the type of EXTRACT differs then
		return nil, unsupported(e, "does not support a null constant here")
	case FamilyOf(t) == Times:
		part.of = func(hours int64) int64 { return hours } // up to 24
	case schema.IsZoned(t) && e.Name == "year":
		part = ofDate(yearOfEra)
		zone = b.zone()
	case schema.IsZoned(t):
		zone = b.zone()
	}

	return b.fold(&funcNode{
		x:     x,
		t:     bigint,
		grain: grainOver(x, part.seconds, zone),
		apply: neverFailing(func(x, out *Vec) {
			out.Valid = finiteRows(x)
			out.Ints = convertByTable(periodsOf(x, part.seconds, zone), part.of)
		}),
	})
}

// periodsOf returns the whole periods of the given number of seconds since 1970, in local time.
func periodsOf(x *Vec, seconds int64, zone *time.Location) []int64 {
	if x.Typ.ID() == arrow.DATE32 {
		return Convert(x.Ints, func(days int64) int64 { return days * (secondsPerDay / seconds) })
	}

	out := make([]int64, len(x.Ints))
	per := perSecond(x.Typ)
	var period, from, until int64 // of the current run
	for i, v := range x.Ints {
		if v < from || v >= until {
			period, from, until = periodAround(v, per, seconds, zone)
		}
		out[i] = period
	}
	return out
}

// periodAround returns the local period of v, which counts 1/per seconds, and a range [from, until) with the same
// period. The range is empty or shorter if a bound overflows.
func periodAround(v, per, seconds int64, zone *time.Location) (period, from, until int64) {
	if zone == time.UTC {
		period = floorDiv(v, per*seconds)
		from = period * per * seconds
		if from > v {
			return period, 0, 0
		}
		return period, from, from + per*seconds
	}

	sec := floorDiv(v, per)
	offset, since, before := offsetAround(sec, zone)
	period = floorDiv(sec+offset, seconds)
	from, fromFits := MulInt(max(period*seconds-offset, since), per)
	until, untilFits := MulInt(min((period+1)*seconds-offset, before), per)
	if !fromFits || !untilFits || v < from || v >= until {
		return period, 0, 0
	}
	return period, from, until
}

// convertByTable is like Convert. If the range of the values is narrow, it calls f once for each integer in that range.
func convertByTable(values []int64, f func(int64) int64) []int64 {
	lo, hi := RangeOfInts(values)
	if len(values) == 0 || uint64(hi)-uint64(lo) >= uint64(len(values)) {
		return Convert(values, f)
	}

	table := make([]int64, hi-lo+1)
	for i := range table {
		table[i] = f(lo + int64(i))
	}
	return Convert(values, func(v int64) int64 { return table[v-lo] })
}
