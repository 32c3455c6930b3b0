package eval

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema/tzdb"
)

// datePart binds year, month, day or hour of x.
func (b *Binder) datePart(e *expr.Expr, x Node) (Node, error) {
	t := x.Typ()
	if FamilyOf(t) != Timestamps && (FamilyOf(t) != Times || e.Name != "hour") {
		return nil, wrongArgument(e, t, "a date or timestamp", "DATE")
	}

	n := &datePartNode{x: x, name: e.Name, zone: time.UTC}
	switch {
	case isNull(x): // the type of EXTRACT differs then
		return nil, unsupported(e, "does not support a null constant here")
	case isZoned(t):
		n.zone = b.zone()
	case isNanos(t) && t.ID() == arrow.TIMESTAMP: // DuckDB rounds first
		var err error
		n.x, err = b.Cast(x, micros)
		if err != nil {
			return nil, err
		}
	}
	return b.fold(n)
}

// datePartNode computes year, month, day or hour in a time zone. The parts of infinity are null.
type datePartNode struct {
	x    Node
	name string
	zone *time.Location
}

func (p *datePartNode) Typ() arrow.DataType { return bigint }

func (p *datePartNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := p.x.Eval(b, live)
	if err != nil {
		return nil, err
	}

	out := &Vec{Typ: bigint, N: x.N, One: x.One, Valid: x.Valid}
	if limit := infinity(x.Typ) - 1; !within(x.Ints, -limit, limit) {
		out.Valid = Intersect(x.Valid, Fill(len(x.Ints), func(i int) bool { return !isInfinite(x.Typ, x.Ints[i]) }))
	}

	switch {
	case FamilyOf(x.Typ) == Times:
		out.Ints = p.periodsOf(x, 3600)
	case p.name == "hour":
		out.Ints = Convert(p.periodsOf(x, 3600), func(hours int64) int64 { return hours - 24*floorDiv(hours, 24) })
	case x.Typ.ID() == arrow.DATE32:
		out.Ints = p.ofDays(x.Ints)
	default:
		out.Ints = p.ofDays(p.periodsOf(x, secondsPerDay))
	}
	return out, nil
}

// periodsOf returns the whole periods of the given number of seconds since 1970, in local time.
func (p *datePartNode) periodsOf(x *Vec, seconds int64) []int64 {
	if p.zone == time.UTC && x.Typ.ID() != arrow.DATE32 {
		period := seconds * perSecond(x.Typ)
		return Convert(x.Ints, func(v int64) int64 { return floorDiv(v, period) })
	}
	return Convert(x.Ints, func(v int64) int64 {
		sec := instantIn(x.Typ, v).sec
		return floorDiv(sec+tzdb.OffsetAt(sec, p.zone), seconds)
	})
}

// ofDays extracts the year, month or day of the month from days since 1970. If their range is narrow, each distinct day is
// computed once.
func (p *datePartNode) ofDays(days []int64) []int64 {
	lo, hi := RangeOfInts(days)
	if len(days) == 0 || uint64(hi)-uint64(lo) >= uint64(len(days)) {
		return Convert(days, p.ofDay)
	}

	parts := make([]int64, hi-lo+1)
	for i := range parts {
		parts[i] = p.ofDay(lo + int64(i))
	}
	return Convert(days, func(day int64) int64 { return parts[day-lo] })
}

func (p *datePartNode) ofDay(days int64) int64 {
	year, month, day := time.Unix(days*secondsPerDay, 0).UTC().Date()
	switch {
	case p.name == "month":
		return int64(month)
	case p.name == "day":
		return int64(day)
	case year < 1 && isZoned(p.x.Typ()): // ICU counts the years of the era BC
		return int64(1 - year)
	}
	return int64(year)
}
