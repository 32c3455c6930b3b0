package schema

import (
	"bytes"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Interval is the type of SQL's INTERVAL. A value has separate months, days and nanoseconds, because months and days
// vary in length. Stored values are whole microseconds, as in DuckDB and PostgreSQL (see CheckValues).
var Interval = arrow.FixedWidthTypes.MonthDayNanoInterval

// IsInterval reports whether t is Interval.
func IsInterval(t arrow.DataType) bool { return t.ID() == arrow.INTERVAL_MONTH_DAY_NANO }

// AppendInterval formats an interval in DuckDB's syntax: 1 year 2 months 3 days 04:05:06.5.
func AppendInterval(dst []byte, months, days, nanos int64) []byte {
	start := len(dst)
	dst = appendUnits(dst, start, months/12, " year")
	dst = appendUnits(dst, start, months%12, " month")
	dst = appendUnits(dst, start, days, " day")
	if nanos == 0 && len(dst) > start {
		return dst
	}
	if len(dst) > start {
		dst = append(dst, ' ')
	}
	return AppendHours(dst, nanos)
}

// appendUnits appends one interval component, such as "3 days", unless n is 0. The interval's text begins at
// dst[start].
func appendUnits(dst []byte, start int, n int64, unit string) []byte {
	if n == 0 {
		return dst
	}
	if len(dst) > start {
		dst = append(dst, ' ')
	}
	dst = append(strconv.AppendInt(dst, n, 10), unit...)
	if n != 1 && n != -1 {
		dst = append(dst, 's')
	}
	return dst
}

// AppendHours appends nanoseconds as hours, minutes and seconds, without trailing zeros: -25:00:04.5.
func AppendHours(dst []byte, nanos int64) []byte {
	const second = 1_000_000_000
	seconds := nanos / second
	fraction := nanos % second
	if nanos < 0 {
		dst = append(dst, '-')
		seconds = -seconds
		fraction = -fraction
	}

	dst = appendClock(dst, seconds, 1, 0)
	if fraction == 0 {
		return dst
	}
	return bytes.TrimRight(appendDigits(append(dst, '.'), uint64(fraction), 9), "0")
}

// intervals converts an array of Arrow's month or day-time intervals to Interval.
func intervals(mem memory.Allocator, a arrow.Array) arrow.Array {
	b := array.NewMonthDayNanoIntervalBuilder(mem)
	defer b.Release()
	b.Reserve(a.Len())
	value := intervalsOf(a)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.Append(value(i))
		}
	}
	return b.NewArray()
}

func intervalsOf(a arrow.Array) func(i int) arrow.MonthDayNanoInterval {
	if a, ok := a.(*array.MonthInterval); ok {
		return func(i int) arrow.MonthDayNanoInterval { return arrow.MonthDayNanoInterval{Months: int32(a.Value(i))} }
	}
	return func(i int) arrow.MonthDayNanoInterval {
		v := a.(*array.DayTimeInterval).Value(i)
		return arrow.MonthDayNanoInterval{Days: v.Days, Nanoseconds: int64(v.Milliseconds) * 1_000_000}
	}
}
