package assign

import (
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/format/files/source"
)

// toInterval converts values to intervals, rounded to microseconds.
func toInterval(a arrow.Array) (_ arrow.Array, err error) {
	switch typed := a.(type) {
	case *array.Duration:
		a, err = schema.SQLValues(mem, a, "")
	case *array.String:
		a, err = parseIntervals(typed)
	default:
		a, err = source.Convert(a, schema.Interval)
	}
	if err != nil {
		return nil, err
	}

	b := array.NewMonthDayNanoIntervalBuilder(mem)
	for i, v := range a.(*array.MonthDayNanoInterval).MonthDayNanoIntervalValues() {
		v.Nanoseconds = int64(time.Duration(v.Nanoseconds).Round(time.Microsecond))
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.Append(v)
		}
	}
	return b.NewArray(), nil
}

func parseIntervals(texts *array.String) (arrow.Array, error) {
	b := array.NewMonthDayNanoIntervalBuilder(mem)
	for i := range texts.Len() {
		if texts.IsNull(i) {
			b.AppendNull()
			continue
		}
		v, ok := parseInterval(texts.Value(i))
		if !ok {
			return nil, misfit(texts.Value(i), errSyntax, schema.Interval)
		}
		b.Append(v)
	}
	return b.NewArray(), nil
}

// lengthOf returns the duration of an interval, with 24 hours to a day. It fails for months, whose length varies.
func lengthOf(v arrow.MonthDayNanoInterval) (moment, bool) {
	seconds, nanos := divide(v.Nanoseconds, billion)
	return moment{seconds: seconds + int64(v.Days)*secondsPerDay, nanos: nanos}, v.Months == 0
}

// parseDuration parses 2 days 03:04:05, 1h30m, or a number of the column's units.
func parseDuration(text string, to arrow.DataType) (moment, bool) {
	count, err := strconv.ParseInt(strings.TrimSuffix(text, to.(*arrow.DurationType).Unit.String()), 10, 64)
	if err == nil {
		return momentOf(count, to), true
	}
	if v, ok := parseInterval(text); ok {
		return lengthOf(v)
	}
	d, err := time.ParseDuration(text)
	return momentOf(int64(d), arrow.FixedWidthTypes.Duration_ns), err == nil
}
