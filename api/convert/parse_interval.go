package convert

import (
	"math/bits"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// intervalUnit is the size of a unit, in one field of an interval.
type intervalUnit struct{ months, days, nanos uint64 }

var intervalUnits = func() map[string]intervalUnit {
	units := map[string]intervalUnit{}
	for names, unit := range map[string]intervalUnit{
		"millennium millennia mil":          {months: 12000},
		"century centuries cent c":          {months: 1200},
		"decade dec":                        {months: 120},
		"year yr y":                         {months: 12},
		"quarter":                           {months: 3},
		"month mon":                         {months: 1},
		"week w":                            {days: 7},
		"day d":                             {days: 1},
		"hour hr h":                         {nanos: 3600 * nanosPerSecond},
		"minute min m":                      {nanos: 60 * nanosPerSecond},
		"second sec s":                      {nanos: nanosPerSecond},
		"millisecond msecond msec ms":       {nanos: 1000 * nanosPerMicro},
		"microsecond usecond usec us µs μs": {nanos: nanosPerMicro},
		"nanosecond ns":                     {nanos: 1},
	} {
		for name := range strings.FieldsSeq(names) {
			units[name] = unit
			if len(name) > 1 && !strings.HasSuffix(name, "s") {
				units[name+"s"] = unit
			}
		}
	}
	return units
}()

// The designators of ISO 8601, before and after the T.
var (
	dateDesignators = strings.NewReplacer("Y", " years ", "M", " months ", "W", " weeks ", "D", " days ")
	timeDesignators = strings.NewReplacer("H", " hours ", "M", " minutes ", "S", " seconds ")
)

func endsWithDesignator(part string) bool { return part == "" || isLetter(part[len(part)-1]) }

// maxIntervalText limits the length of a text, so that no sum of its quantities overflows 128 bits.
const maxIntervalText = 256

func (r Rules) parseInterval(text string) (Value, error) {
	f, err := r.scanInterval(text)
	if err != nil {
		return Value{}, err
	}
	v, err := r.fitInterval(f)
	if err != nil {
		return Value{}, err
	}
	return v, unless(v.Interval().Nanoseconds%nanosPerMicro == 0, ErrInexact)
}

// durationParser returns the parser of a duration type. It reads a number of the type's units, or an interval. The
// PostgreSQL port shows the type as an interval, so there a number without a unit is seconds.
func (r Rules) durationParser(to arrow.DataType) Parser {
	t := timeTypeOf(to)
	suffix := to.(*arrow.DurationType).Unit.String()
	parseCount := r.exactParser(arrow.PrimitiveTypes.Int64)
	return func(text string) (Value, error) {
		number, hasSuffix := strings.CutSuffix(text, suffix)
		count, err := parseCount(number)
		_, lacksUnit := ScanNumeral(trimSpaces(text))
		hasOwnUnit := hasSuffix && err == nil
		impliesOwnUnit := lacksUnit && r.Dialect != PostgreSQL
		if hasOwnUnit || impliesOwnUnit {
			return count, err
		}
		f, err := r.scanInterval(text)
		if err != nil {
			return Value{}, err
		}
		return r.fitDuration(f, t)
	}
}

// scanInterval reads quantities with units, and times, as DuckDB, PostgreSQL, Python and Go write them:
//
//	1 year 2 mons -3 days +04:05:06.5    @ 1.5 months ago    1 day, 2:03:04    1h30m    P1Y2M3DT4H
//
// A sign applies only to its own quantity. The SQL dialects also read 90 as seconds, and 2:30 as hours and minutes.
func (r Rules) scanInterval(text string) (intervalFields, error) {
	if len(text) > maxIntervalText {
		return intervalFields{}, ErrSyntax
	}
	text = trimSpaces(text)
	if iso, isISO := strings.CutPrefix(text, "P"); isISO {
		date, clock, _ := strings.Cut(iso, "T")
		if !endsWithDesignator(date) || !endsWithDesignator(clock) || strings.Contains(iso, ":") {
			return intervalFields{}, ErrSyntax // the alternative format, in which PT2 is two hours
		}
		text = dateDesignators.Replace(date) + timeDesignators.Replace(clock)
	}

	s := intervalScanner{dialect: r.Dialect, rest: trimSpaces(strings.TrimPrefix(text, "@"))}
	if end := len(s.rest) - len(" ago"); end > 0 && isWord(s.rest[end:], " ago") {
		s.rest = s.rest[:end]
		s.isAgo = true
	}
	for more := true; more; more = s.rest != "" {
		if err := s.scanQuantity(); err != nil {
			return intervalFields{}, err
		}
		s.rest = trimSpaces(strings.TrimPrefix(s.rest, ", "))
	}
	return s.sum, unless(!s.isRounded || r.Mode != Exact, ErrInexact)
}

// intervalScanner reads the quantities of an interval, and adds them up.
type intervalScanner struct {
	dialect   Dialect
	rest      string
	isAgo     bool
	sum       intervalFields
	isRounded bool
}

// take reads the longest prefix whose bytes all match.
func (s *intervalScanner) take(matches func(byte) bool) string {
	n := 0
	for n < len(s.rest) && matches(s.rest[n]) {
		n++
	}
	prefix := s.rest[:n]
	s.rest = s.rest[n:]
	return prefix
}

// scanQuantity reads a number with its unit, or a time.
func (s *intervalScanner) scanQuantity() error {
	var isNegative bool
	isNegative, s.rest = cutSign(s.rest)
	number := s.take(func(c byte) bool { return isDigit(c) || c == '.' || c == ':' })
	if strings.Contains(number, ":") {
		return s.addTime(number, isNegative)
	}

	s.take(isSpace)
	name := s.take(func(c byte) bool { return isLetter(c) || c >= utf8.RuneSelf })
	if name == "" && s.rest == "" && s.dialect != File {
		name = "second"
	}
	unit, isKnown := intervalUnits[strings.ToLower(name)]
	if mayBeMonths := name == "M" && s.dialect == File; !isKnown || mayBeMonths {
		return ErrSyntax
	}
	return s.add(number, isNegative, unit)
}

// addTime adds a time such as 25:00:04.5.
func (s *intervalScanner) addTime(text string, isNegative bool) error {
	fields := strings.Split(text, ":")
	if len(fields) > 3 || (len(fields) < 3 && s.dialect == File) {
		return ErrSyntax
	}
	unit := intervalUnits["hour"]
	for i, field := range fields {
		whole, fraction := cutDigits(field)
		isBelow60 := len(whole) == 1 || (len(whole) == 2 && whole < "60")
		isOutOfRange := i > 0 && !isBelow60
		hasEarlyFraction := i < 2 && fraction != ""
		if isOutOfRange || hasEarlyFraction {
			return ErrSyntax
		}
		if err := s.add(field, isNegative, unit); err != nil {
			return err
		}
		unit.nanos /= 60
	}
	return nil
}

// add adds a number of units. As in PostgreSQL, a fraction of a year is rounded to months. Other fractions are carried
// to the next smaller field, with 30 days to the month and 24 hours to the day.
func (s *intervalScanner) add(number string, isNegative bool, unit intervalUnit) error {
	const one = 1e18 // fractions have int64Digits digits
	n, ok := ScanNumeral(number)
	if !ok {
		return ErrSyntax
	}
	scaled, fits := n.unscaled(int64Digits)
	if !fits || scaled.HighBits() >= one {
		return ErrRange
	}
	whole, fraction := bits.Div64(uint64(scaled.HighBits()), scaled.LowBits(), one)

	addTo := func(field *decimal128.Num, factor uint64, rounds bool) {
		high, low := bits.Mul64(fraction, factor)
		carry, rest := bits.Div64(high, low, one)
		if rounds && rest != 0 {
			carry += rest / (one / 2)
			rest = 0
			s.isRounded = true
		}
		amount := decimal128.FromU64(whole).Mul(decimal128.FromU64(factor)).Add(decimal128.FromU64(carry))
		if isNegative != s.isAgo {
			amount = amount.Negate()
		}
		*field = field.Add(amount)
		whole = 0
		fraction = rest
	}
	if unit.months > 0 {
		addTo(&s.sum.months, unit.months, unit.months >= 12)
		unit.days = 30
	}
	if unit.days > 0 {
		addTo(&s.sum.days, unit.days, false)
		unit.nanos = nanosPerDay
	}
	addTo(&s.sum.nanos, unit.nanos, true)
	s.isRounded = s.isRounded || n.exceedsScale(int64Digits)
	return nil
}
