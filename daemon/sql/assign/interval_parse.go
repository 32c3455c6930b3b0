package assign

import (
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// intervalUnit is the size of a unit, in one field of an interval.
type intervalUnit struct{ months, days, nanos int64 }

var intervalUnits = map[string]intervalUnit{}

func init() {
	for names, unit := range map[string]intervalUnit{
		"millennium millennia mil":    {months: 12000},
		"century centuries cent c":    {months: 1200},
		"decade dec":                  {months: 120},
		"year yr y":                   {months: 12},
		"quarter":                     {months: 3},
		"month mon":                   {months: 1},
		"week w":                      {days: 7},
		"day d":                       {days: 1},
		"hour hr h":                   {nanos: int64(time.Hour)},
		"minute min m":                {nanos: int64(time.Minute)},
		"second sec s":                {nanos: billion},
		"millisecond msecond msec ms": {nanos: 1_000_000},
		"microsecond usecond usec us": {nanos: 1000},
	} {
		for name := range strings.FieldsSeq(names) {
			intervalUnits[name] = unit
		}
	}
}

// parseInterval parses the exact forms of schema.ParseInterval, and also 1.5 days, 1h 30m, 2:30, 90 and @ 1 year ago.
// As in PostgreSQL, a fraction of a year is rounded to months, and a fraction of a month has 30 days to the month.
func parseInterval(text string) (arrow.MonthDayNanoInterval, bool) {
	if v, ok := schema.ParseInterval(text); ok {
		return v, true
	}
	text, ago := strings.CutSuffix(strings.ToLower(strings.TrimSpace(text)), " ago")
	r := &intervalReader{rest: strings.TrimSpace(strings.TrimPrefix(text, "@"))}

	var sum intervalSum
	for more := true; more && !r.failed; more = r.rest != "" {
		r.quantity(&sum)
		r.run(" ")
	}
	return sum.value(ago, !r.failed)
}

// intervalReader reads the parts of an interval's text.
type intervalReader struct {
	rest   string
	failed bool
}

func (r *intervalReader) require(ok bool) { r.failed = r.failed || !ok }

// quantity reads a number with its unit, or a time such as -2:30.
func (r *intervalReader) quantity(sum *intervalSum) {
	number := r.run("+-.0123456789")
	if strings.HasPrefix(r.rest, ":") {
		clock := number + r.run(":.0123456789")
		if strings.Count(clock, ":") == 1 {
			clock += ":00"
		}
		v, ok := schema.ParseInterval(clock)
		r.require(ok)
		sum.add(big.NewRat(v.Nanoseconds, 1), intervalUnit{nanos: 1})
		return
	}

	r.run(" ")
	name := r.run("abcdefghijklmnopqrstuvwxyz")
	if name == "" && r.rest == "" {
		name = "second"
	}
	unit, known := intervalUnits[name]
	if !known {
		unit, known = intervalUnits[strings.TrimSuffix(name, "s")]
	}
	n, ok := new(big.Rat).SetString(number[:min(len(number), maxDigits)])
	r.require(known && ok)
	if !r.failed {
		sum.add(n, unit)
	}
}

// run reads the longest prefix that consists of the given characters.
func (r *intervalReader) run(characters string) string {
	rest := strings.TrimLeft(r.rest, characters)
	prefix := strings.TrimSuffix(r.rest, rest)
	r.rest = rest
	return prefix
}

// intervalSum accumulates the fields of an interval.
type intervalSum struct{ months, days, nanos big.Int }

// add adds n units. The fraction of each field is carried to the next smaller field.
func (s *intervalSum) add(n *big.Rat, unit intervalUnit) {
	times := func(x *big.Rat, factor int64) *big.Rat { return new(big.Rat).Mul(x, big.NewRat(factor, 1)) }
	months := times(n, unit.months)
	if unit.months >= 12 {
		months.SetString(months.FloatString(0))
	}
	days := times(addWhole(&s.months, months), 30)
	nanos := times(addWhole(&s.days, days.Add(days, times(n, unit.days))), secondsPerDay*billion)
	addWhole(&s.nanos, nanos.Add(nanos, times(n, unit.nanos)))
}

// addWhole adds the integer part of x to a field, and returns the fraction.
func addWhole(field *big.Int, x *big.Rat) *big.Rat {
	whole, rest := new(big.Int).QuoRem(x.Num(), x.Denom(), new(big.Int))
	field.Add(field, whole)
	return new(big.Rat).SetFrac(rest, x.Denom())
}

// value returns the sum or its negation, and whether it is valid and in range.
func (s *intervalSum) value(negate, valid bool) (arrow.MonthDayNanoInterval, bool) {
	for _, field := range []*big.Int{&s.months, &s.days, &s.nanos} {
		if negate {
			field.Neg(field)
		}
		valid = valid && field.IsInt64() && (field == &s.nanos || field.CmpAbs(big.NewInt(math.MaxInt32)) <= 0)
	}
	return arrow.MonthDayNanoInterval{
		Months:      int32(s.months.Int64()),
		Days:        int32(s.days.Int64()),
		Nanoseconds: s.nanos.Int64(),
	}, valid
}
