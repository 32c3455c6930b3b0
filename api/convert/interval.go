package convert

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// intervalFields is an interval before it is fitted to a type.
type intervalFields struct{ months, days, nanos decimal128.Num }

// lengthFunc returns the conversion between two interval or duration types.
func (r Rules) lengthFunc(from, to arrow.DataType) Func {
	source := timeTypeOf(from)
	target := timeTypeOf(to)
	return func(v Value) (Value, error) {
		var f intervalFields
		switch {
		case source.id != arrow.DURATION:
			f.months = decimal128.FromI64(int64(v.Interval().Months))
			f.days = decimal128.FromI64(int64(v.Interval().Days))
			f.nanos = decimal128.FromI64(v.Interval().Nanoseconds)
		case target.id == arrow.DURATION:
			return r.fitInstant(source.instant(v.Int()), target)
		default: // no days, as in DuckDB, because a day of an interval may have 23 or 25 hours
			f.nanos = v.Decimal().Mul(decimal128.FromI64(source.unit))
		}
		if target.id == arrow.DURATION {
			return r.fitDuration(f, target)
		}
		return r.fitInterval(f)
	}
}

// fitInterval rounds an interval to microseconds. The mode Exact keeps nanoseconds, because the result of a query may
// have them; schema.CheckValues refuses them for a column.
func (r Rules) fitInterval(f intervalFields) (Value, error) {
	if r.Mode != Exact {
		micros, _, _ := rescale(f.nanos, -3)
		f.nanos = micros.Mul(decimal128.FromU64(nanosPerMicro))
	}
	v := arrow.MonthDayNanoInterval{
		Months:      int32(f.months.LowBits()),
		Days:        int32(f.days.LowBits()),
		Nanoseconds: int64(f.nanos.LowBits()),
	}
	fits := f.months == decimal128.FromI64(int64(v.Months)) && f.days == decimal128.FromI64(int64(v.Days)) &&
		Decimal(f.nanos).isInt64()
	return Interval(v), unless(fits, ErrRange)
}

// fitDuration returns the length of an interval, with 24 hours to a day.
func (r Rules) fitDuration(f intervalFields, t timeType) (Value, error) {
	digits := int32(0)
	for unit := t.unit; unit > 1; unit /= 10 {
		digits++
	}
	length, isExact, _ := rescale(f.days.Mul(decimal128.FromU64(nanosPerDay)).Add(f.nanos), -digits)
	switch {
	case f.months.Sign() != 0:
		return Value{}, errMonths
	case !isExact && r.Mode != Assign:
		return Value{}, ErrInexact
	}
	return Decimal(length), unless(Decimal(length).isInt64(), ErrRange)
}
