package schema

import (
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// An instant is a point in time, in UTC. It is used instead of time.Time, whose
// years overflow within the range of timestamps in seconds.
type instant struct {
	sec  int64 // since 1970
	nano int64 // 0 to 999,999,999
}

const (
	secondsPerDay = 24 * 60 * 60
	secondsPerEra = 146097 * secondsPerDay // 400 years, after which the calendar repeats
)

// instantOf returns an accessor for the values of a date or timestamp array.
func instantOf(a arrow.Array) func(int) instant {
	switch a := a.(type) {
	case *array.Date32:
		return func(i int) instant { return instant{sec: int64(a.Value(i)) * secondsPerDay} }
	case *array.Timestamp:
		nanos := int64(a.DataType().(*arrow.TimestampType).Unit.Multiplier())
		perSecond := int64(time.Second) / nanos
		return func(i int) instant {
			v := int64(a.Value(i))
			sec := floorDiv(v, perSecond)
			return instant{sec, (v - sec*perSecond) * nanos}
		}
	}
	panic("BUG: expected a date or timestamp array, got " + a.DataType().String())
}

// civil splits a point in time into its calendar year and a time.Time in which all fields except the year are valid.
func (at instant) civil() (year int64, rest time.Time) {
	era := floorDiv(at.sec, secondsPerEra)
	rest = time.Unix(at.sec-era*secondsPerEra, at.nano).UTC()
	return int64(rest.Year()) + 400*era, rest
}

// text formats a point in time: the year with at least four digits, followed by the other fields in the given
// time.Format layout.
func (at instant) text(layout string) string {
	year, rest := at.civil()
	sign := ""
	if year < 0 {
		sign = "-"
		year = -year
	}
	return fmt.Sprintf("%s%04d%s", sign, year, rest.Format(layout))
}
