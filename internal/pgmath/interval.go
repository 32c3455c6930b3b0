package pgmath

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
)

// interval is a value of IntervalType.
type interval struct{ months, days, micros int64 }

func intervalOf(v convert.Value) interval {
	return interval{months: int64(int32(v.Int())), days: v.Int() >> 32, micros: v.Decimal().HighBits()}
}

func (i interval) value() (convert.Value, error) {
	if i.months != int64(int32(i.months)) || i.days != int64(int32(i.days)) {
		return convert.Value{}, ErrOverflow
	}
	return convert.Decimal(decimal128.New(i.micros, uint64(i.days)<<32|uint64(uint32(i.months)))), nil
}

func addIntervals(x, y interval) (convert.Value, error) {
	micros := x.micros + y.micros
	if (x.micros^micros)&(y.micros^micros) < 0 {
		return convert.Value{}, ErrOverflow
	}
	return interval{x.months + y.months, x.days + y.days, micros}.value()
}

func intervalOperator(name string, x, y arrow.DataType) (Function, error) {
	isSwapped := name == Multiply && isInterval(y)
	if isSwapped {
		y = x
	}
	if !convert.IsNumber(y) || (name != Multiply && name != Divide) {
		return Function{}, ErrTypes
	}

	operator := floatOperators[name]
	toFloat := floatReader(y)
	return Function{Type: IntervalType, Apply: func(x, y convert.Value) (convert.Value, error) {
		if isSwapped {
			x, y = y, x
		}
		factor := toFloat(y)
		if name == Divide && factor == 0 {
			return x, ErrDivisionByZero
		}
		return intervalOf(x).scaled(func(field int64) float64 { return operator(float64(field), factor) })
	}}, nil
}

// scaled multiplies or divides each field. A fraction of a month becomes days, and a fraction of a day becomes
// seconds. It follows interval_mul in PostgreSQL.
func (i interval) scaled(scale func(field int64) float64) (convert.Value, error) {
	const (
		daysPerMonth    = 30
		secondsPerDay   = 86400
		microsPerSecond = 1e6
	)
	round := func(f float64) float64 { return math.RoundToEven(f*microsPerSecond) / microsPerSecond }

	months, monthFraction := math.Modf(scale(i.months))
	days, dayFraction := math.Modf(scale(i.days))
	monthDays := round(monthFraction * daysPerMonth)
	seconds := round((dayFraction + monthDays - math.Trunc(monthDays)) * secondsPerDay)
	carriedDays := math.Trunc(seconds / secondsPerDay)
	seconds -= carriedDays * secondsPerDay
	days += math.Trunc(monthDays) + carriedDays
	micros := math.RoundToEven(scale(i.micros) + float64(seconds*microsPerSecond))

	if largest := max(math.Abs(months), math.Abs(days), math.Abs(micros)); largest >= 1<<63 || math.IsNaN(largest) {
		return convert.Value{}, ErrOverflow
	}
	return interval{int64(months), int64(days), int64(micros)}.value()
}
