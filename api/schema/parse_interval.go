package schema

import (
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
)

// The fields of an interval.
const (
	monthsField = iota
	daysField
	nanosField
)

// intervalUnit is a multiple of one field of an interval.
type intervalUnit struct {
	field int
	size  time.Duration
}

var intervalUnits = map[string]intervalUnit{
	"year":        {monthsField, 12},
	"month":       {monthsField, 1},
	"mon":         {monthsField, 1},
	"week":        {daysField, 7},
	"day":         {daysField, 1},
	"hour":        {nanosField, time.Hour},
	"minute":      {nanosField, time.Minute},
	"min":         {nanosField, time.Minute},
	"second":      {nanosField, time.Second},
	"sec":         {nanosField, time.Second},
	"millisecond": {nanosField, time.Millisecond},
	"microsecond": {nanosField, time.Microsecond},
}

// ParseInterval parses quantities with units, optionally followed by a time, as DuckDB, PostgreSQL and pandas write
// them:
//
//	1 year 2 months 3 days 04:05:06.5      -1 mons +23:00:00      90 minutes
//
// It never rounds: ok is false for 1.5 days, and for a field that is out of range.
func ParseInterval(text string) (v arrow.MonthDayNanoInterval, ok bool) {
	var sum intervalSum
	words := strings.Fields(strings.ToLower(text))
	ok = len(words) > 0
	for ; ok && len(words) > 1; words = words[2:] {
		unit, known := intervalUnits[strings.TrimSuffix(words[1], "s")]
		ok = known && sum.add(words[0], unit)
	}
	if ok && len(words) == 1 {
		ok = sum.addTime(words[0])
	}

	v.Months = int32(sum[monthsField])
	v.Days = int32(sum[daysField])
	v.Nanoseconds = sum[nanosField]
	return v, ok && int64(v.Months) == sum[monthsField] && int64(v.Days) == sum[daysField]
}

// intervalSum accumulates the fields of an interval.
type intervalSum [3]int64

// add adds a decimal number of units. It reports whether the sum is an exact int64.
func (s *intervalSum) add(number string, unit intervalUnit) bool {
	const longest = len("-9223372036854775808.000000000")
	if len(number) > longest || strings.TrimLeft(number, "+-.0123456789") != "" {
		return false
	}
	n, ok := new(big.Rat).SetString(number)
	if !ok {
		return false
	}
	n.Mul(n, big.NewRat(int64(unit.size), 1)).Add(n, big.NewRat(s[unit.field], 1))
	s[unit.field] = n.Num().Int64()
	return n.IsInt() && n.Num().IsInt64()
}

// addTime adds a time such as -25:00:04.5, whose sign applies to all parts.
func (s *intervalSum) addTime(text string) bool {
	sign := "+"
	if text[0] == '-' || text[0] == '+' {
		sign = text[:1]
		text = text[1:]
	}
	parts := strings.Split(text, ":")
	return len(parts) == 3 && len(parts[1]) == 2 && parts[1] < "60" && parts[2] < "60" &&
		!strings.Contains(parts[0]+parts[1], ".") &&
		s.add(sign+parts[0], intervalUnits["hour"]) && s.add(sign+parts[1], intervalUnits["minute"]) &&
		s.add(sign+parts[2], intervalUnits["second"])
}

// IntervalLength returns an interval's length in nanoseconds, with days of 24 hours. ok is false if it has months,
// whose length varies, or is out of range.
func IntervalLength(v arrow.MonthDayNanoInterval) (nanos int64, ok bool) {
	const mostDays = math.MaxInt64 / nanosPerDay
	days := int64(v.Days) * nanosPerDay
	nanos = days + v.Nanoseconds
	return nanos, v.Months == 0 && -mostDays <= v.Days && v.Days <= mostDays && nanos < days == (v.Nanoseconds < 0)
}
