package schema

import (
	"bytes"
	"errors"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
)

// TimeSyntax is a set of optional spellings of timestamps. Every syntax accepts 2006-01-02, 2006-01-02 15:04, and
// 2006-01-02 15:04:05.999999999 with a space or T before the time and an optional Z or ±HH:MM after it.
type TimeSyntax uint8

const (
	// as in package time: 1-digit hour, extra spaces, decimal comma, over 9 fraction digits, offset 24:60
	looseForms TimeSyntax = 1 << iota
	shortForms            // t for T, HH:MM after T or before an offset, ±HH, a space before the offset
	fileForms             // negative years, years after 9999, z, ±HHMM, and all combinations of short offsets
)

// Timestamp syntaxes, by input source.
const (
	AsOfSyntax    = looseForms              // AS OF and command-line flags
	LiteralSyntax = looseForms | shortForms // SQL literals
	FileSyntax    = shortForms | fileForms  // CSV and JSON values; accepts everything that Tarn writes
)

// ErrTimeSyntax is the error for text that is not a date or time. Other errors name the field that is out of range.
var ErrTimeSyntax = errors.New("invalid date or time")

var (
	errMonth  = errors.New("month out of range")
	errDay    = errors.New("day out of range")
	errHour   = errors.New("hour out of range")
	errMinute = errors.New("minute out of range")
	errSecond = errors.New("second out of range")
	errOffset = errors.New("time zone offset out of range")
)

// Timestamp is a parsed timestamp.
type Timestamp struct {
	Days   int64 // since 1970
	Clock  Clock
	Zoned  bool  // the text has Z or an offset
	Offset int64 // seconds east of UTC
}

// Clock is a time of day.
type Clock struct {
	Seconds int64
	Nanos   int64
}

// ParseTimestamp parses a date with an optional time and offset. A date alone means midnight. It does not allocate.
func ParseTimestamp(b []byte, syntax TimeSyntax) (t Timestamp, err error) {
	t.Days, b, err = takeDate(b, syntax)
	if err != nil || len(b) == 0 {
		return t, err
	}
	sep := b[0]
	if sep != ' ' && sep != 'T' && sep != 't' {
		return t, ErrTimeSyntax
	}

	b, spaces := takeSpaces(b[1:])
	clock, rest, err := takeClock(b, syntax)
	if err != nil {
		return t, err
	}
	t.Clock = clock
	t.Zoned = len(rest) > 0
	hasSeconds := len(b)-len(rest) > len("15:04")
	short := sep == 't' || (sep == 'T' && (spaces > 0 || !hasSeconds)) || (t.Zoned && !hasSeconds)
	if syntax.rejects(shortForms, short) || syntax.rejects(looseForms, spaces > 0) {
		return t, ErrTimeSyntax
	}

	if t.Zoned {
		t.Offset, err = parseOffset(rest, syntax, hasSeconds)
	}
	return t, err
}

// ParseClock parses HH:MM[:SS[.fraction]].
func ParseClock(b []byte, syntax TimeSyntax) (Clock, error) {
	c, rest, err := takeClock(b, syntax)
	if err == nil && len(rest) > 0 {
		return c, ErrTimeSyntax
	}
	return c, err
}

// rejects reports whether a timestamp's text uses an optional spelling (used is set) from a group, forms, that syntax s
// does not allow.
func (s TimeSyntax) rejects(forms TimeSyntax, used bool) bool { return used && s&forms == 0 }

func takeSpaces(b []byte) (rest []byte, n int) {
	for n < len(b) && b[n] == ' ' {
		n++
	}
	return b[n:], n
}

// leadingDigits returns the number of digits at the start of b.
func leadingDigits(b []byte) (n int) {
	for n < len(b) && b[n]-'0' <= 9 {
		n++
	}
	return n
}

// numberOf returns the value of decimal digits.
func numberOf(digits []byte) (v int64) {
	for _, c := range digits {
		v = v*10 + int64(c-'0')
	}
	return v
}

// takePair reads a separator and two digits.
func takePair(b []byte, sep byte) (v int64, rest []byte, ok bool) {
	if len(b) < 3 || b[0] != sep || b[1]-'0' > 9 || b[2]-'0' > 9 {
		return 0, nil, false
	}
	return int64(b[1]-'0')*10 + int64(b[2]-'0'), b[3:], true
}

// takeDate reads YYYY-MM-DD as days since 1970.
func takeDate(b []byte, syntax TimeSyntax) (days int64, rest []byte, err error) {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	n := leadingDigits(b)
	year := numberOf(b[:n])
	isPadded := n > 4 && b[0] == '0'
	isNegativeZero := negative && year == 0
	if n < 4 || n > 12 || isPadded || isNegativeZero {
		return 0, nil, ErrTimeSyntax
	}
	if syntax.rejects(fileForms, negative || n > 4) {
		return 0, nil, ErrTimeSyntax
	}
	if negative {
		year = -year
	}

	month, b, _ := takePair(b[n:], '-')
	day, b, ok := takePair(b, '-')
	switch {
	case !ok:
		return 0, nil, ErrTimeSyntax
	case month < 1 || month > 12:
		return 0, nil, errMonth
	case day < 1 || day > daysIn(year, month):
		return 0, nil, errDay
	}
	return DaysSince1970(year, month, day), b, nil
}

func daysIn(year, month int64) int64 {
	switch month {
	case 4, 6, 9, 11:
		return 30
	case 2:
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 29
		}
		return 28
	}
	return 31
}

// DaysSince1970 returns the days from 1970-01-01 to a Gregorian date. It counts in 400-year eras with years that begin
// in March, so that the leap day comes last.
func DaysSince1970(year, month, day int64) int64 {
	if month <= 2 {
		year--
	}
	era := year / 400
	if year%400 < 0 {
		era--
	}
	yearOfEra := year - era*400
	dayOfYear := (153*((month+9)%12)+2)/5 + day - 1
	dayOfEra := yearOfEra*365 + yearOfEra/4 - yearOfEra/100 + dayOfYear
	return era*146097 + dayOfEra - 719468
}

// takeClock reads HH:MM[:SS[.fraction]].
func takeClock(b []byte, syntax TimeSyntax) (c Clock, rest []byte, err error) {
	n := leadingDigits(b)
	hour := numberOf(b[:n])
	minute, b, ok := takePair(b[n:], ':')
	second, afterSeconds, hasSeconds := takePair(b, ':')
	switch {
	case !ok || n < 1 || n > 2 || syntax.rejects(looseForms, n == 1):
		return c, nil, ErrTimeSyntax
	case hour > 23:
		return c, nil, errHour
	case minute > 59:
		return c, nil, errMinute
	case second > 59:
		return c, nil, errSecond
	}
	c.Seconds = hour*3600 + minute*60 + second
	if !hasSeconds {
		return c, b, nil
	}

	b = afterSeconds
	if len(b) == 0 || (b[0] != '.' && b[0] != ',') {
		return c, b, nil
	}
	n = leadingDigits(b[1:])
	if n == 0 || syntax.rejects(looseForms, n > 9 || b[0] == ',') {
		return c, nil, ErrTimeSyntax
	}
	c.Nanos = numberOf(b[1 : 1+min(n, 9)])
	for range 9 - n {
		c.Nanos *= 10
	}
	return c, b[1+n:], nil
}

// parseOffset parses Z, ±HH, ±HHMM or ±HH:MM as seconds east of UTC.
func parseOffset(b []byte, syntax TimeSyntax, afterSeconds bool) (int64, error) {
	b, spaces := takeSpaces(b)
	if len(b) == 0 || syntax.rejects(shortForms, spaces > 0) || syntax.rejects(looseForms, spaces > 1) {
		return 0, ErrTimeSyntax
	}
	spaceAfterMinutes := spaces > 0 && !afterSeconds
	if syntax.rejects(fileForms, b[0] == 'z' || spaceAfterMinutes) {
		return 0, ErrTimeSyntax
	}
	if len(b) == 1 && (b[0] == 'Z' || b[0] == 'z') {
		return 0, nil
	}

	hours, rest, ok := takePair(b, b[0])
	digits, colon := bytes.CutPrefix(rest, []byte{':'})
	hasSign := b[0] == '+' || b[0] == '-'
	hasValidMinutes := len(digits) == 0 || (len(digits) == 2 && leadingDigits(digits) == 2)
	if !ok || !hasSign || !hasValidMinutes {
		return 0, ErrTimeSyntax
	}
	full := colon && len(digits) == 2
	plainHours := len(rest) == 0 && spaces == 0 && afterSeconds
	if syntax.rejects(shortForms, !full) || syntax.rejects(fileForms, !full && !plainHours) {
		return 0, ErrTimeSyntax
	}

	minutes := numberOf(digits)
	if hours > 24 || minutes > 60 || syntax.rejects(looseForms, hours == 24 || minutes == 60) {
		return 0, errOffset
	}
	if b[0] == '-' {
		return -hours*3600 - minutes*60, nil
	}
	return hours*3600 + minutes*60, nil
}

// Unix returns the whole seconds since 1970 in UTC. It may overflow for years with more than 11 digits.
func (t Timestamp) Unix() int64 { return t.Days*secondsPerDay + t.Clock.Seconds - t.Offset }

// In returns the UTC time since 1970 in the given unit, or false if the unit cannot represent it exactly.
func (t Timestamp) In(unit arrow.TimeUnit) (int64, bool) {
	frac, ok := t.Clock.Fraction(unit)
	if !ok {
		return 0, false
	}
	perSecond := int64(1e9) / int64(unit.Multiplier())
	seconds, ok := mulAdd(t.Days, secondsPerDay, t.Clock.Seconds-t.Offset)
	if !ok {
		return 0, false
	}
	return mulAdd(seconds, perSecond, frac)
}

// Fraction returns the fractional seconds in the given time unit, and whether the conversion is exact.
func (c Clock) Fraction(unit arrow.TimeUnit) (int64, bool) {
	nanos := int64(unit.Multiplier())
	return c.Nanos / nanos, c.Nanos%nanos == 0
}

// mulAdd returns a*b+c, and whether the result fits, for b > 0. The product alone need not fit.
func mulAdd(a, b, c int64) (int64, bool) {
	if a < 0 { // borrow, so that the product does not overflow when the sum does not
		a++
		c -= b
	}
	hi, lo := bits.Mul64(uint64(max(a, -a)), uint64(b))
	if hi != 0 || lo > math.MaxInt64 {
		return 0, false
	}
	product := int64(lo)
	if a < 0 {
		product = -product
	}
	sum := product + c
	return sum, (c >= 0) == (sum >= product)
}
