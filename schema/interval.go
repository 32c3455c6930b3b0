package schema

import (
	"bytes"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Interval is the type of SQL's INTERVAL in query results. A value has separate months, days and nanoseconds, because months
// and days vary in length. Tables cannot have this type; they store the text that AppendInterval writes.
var Interval = arrow.FixedWidthTypes.MonthDayNanoInterval

// Maximum text lengths of a formatted interval and a formatted decimal256.
const (
	maxIntervalText = len("-178956970 years -11 months -2147483648 days -2562047:47:16.854775808")
	maxDecimalText  = len("-0.") + 76
)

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

// appendUnits appends one interval component, such as "3 days", unless n is 0. The interval's text begins at dst[start].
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

// intervals converts an array of any Arrow interval type to want, which is Interval or string.
func intervals(mem memory.Allocator, a arrow.Array, want arrow.DataType) (arrow.Array, error) {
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

	values := b.NewArray()
	if want.ID() != arrow.STRING {
		return values, nil
	}
	defer values.Release()
	return convertScalars(mem, values, want)
}

func intervalsOf(a arrow.Array) func(i int) arrow.MonthDayNanoInterval {
	switch a := a.(type) {
	case *array.MonthInterval:
		return func(i int) arrow.MonthDayNanoInterval { return arrow.MonthDayNanoInterval{Months: int32(a.Value(i))} }
	case *array.DayTimeInterval:
		return func(i int) arrow.MonthDayNanoInterval {
			v := a.Value(i)
			return arrow.MonthDayNanoInterval{Days: v.Days, Nanoseconds: int64(v.Milliseconds) * 1_000_000}
		}
	}
	return a.(*array.MonthDayNanoInterval).Value
}
