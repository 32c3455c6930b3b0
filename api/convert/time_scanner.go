package convert

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/internal/schema"
)

// timeScanner reads dates and times. All dialects have these forms:
//
//	2024-05-06    2024/5/6    0044-03-15 (BC)    infinity
//	2024-05-06 07:08    2024-05-06T07:08:09.5Z    2024-05-06 07:08:09+02:00    2024-05-06 07:08 Asia/Tokyo
//
// The dialect DuckDB accepts exactly what DuckDB accepts, including short years and incomplete times. The others accept
// a space before the offset, and BC at the end. After a failure, the fields are meaningless.
type timeScanner struct {
	DateTime
	dialect Dialect
	order   DateOrder
	text    string
	at      int
	hasDate bool
	failed  bool

	hasShortYear bool // the century was added
	isEpoch      bool // the word, which is the same instant in every time zone
}

func (s *timeScanner) require(ok bool) { s.failed = s.failed || !ok }

func (s *timeScanner) markUnusual(is bool) { s.IsUnusual = s.IsUnusual || is }

func (s *timeScanner) atEnd() bool { return s.at == len(s.text) }

func (s *timeScanner) isComplete() bool { return !s.failed && s.atEnd() }

// peek returns the next byte, or 0 at the end.
func (s *timeScanner) peek() byte {
	if s.at < len(s.text) {
		return s.text[s.at]
	}
	return 0
}

// accept consumes the next byte if it is c.
func (s *timeScanner) accept(c byte) bool {
	if s.at < len(s.text) && s.text[s.at] == c {
		s.at++
		return true
	}
	return false
}

// acceptWord consumes a word in any case.
func (s *timeScanner) acceptWord(word string) bool {
	end := s.at + len(word)
	if end > len(s.text) || !isWord(s.text[s.at:end], word) {
		return false
	}
	s.at = end
	return true
}

// skipSpaces skips the optional white space of the SQL dialects.
func (s *timeScanner) skipSpaces() {
	for s.dialect != File && isSpace(s.peek()) {
		s.at++
	}
}

// number reads at most so many digits.
func (s *timeScanner) number(most int) (v int64, digits int) {
	rest := s.text[s.at:]
	for digits < min(most, len(rest)) && isDigit(rest[digits]) {
		v = v*10 + int64(rest[digits]-'0')
		digits++
	}
	s.at += digits
	return v, digits
}

// pair returns the value of two digits, or a negative number.
func pair(tens, ones byte) int64 {
	if !isDigit(tens) || !isDigit(ones) {
		return -1
	}
	return int64(tens-'0')*10 + int64(ones-'0')
}

// field reads one or two digits.
func (s *timeScanner) field() int64 {
	v, digits := s.number(2)
	s.require(digits > 0)
	s.markUnusual(digits < 2)
	return v
}

// scanDateTime reads the whole text as a date, optionally followed by a time of day and a time zone.
func (s *timeScanner) scanDateTime() error {
	s.hasDate = true
	if !isDigit(s.peek()) && s.scanSpecialValue() {
		return nil
	}

	year, month, day := s.scanDate()
	isBC := s.scanEra()
	if !s.atEnd() {
		s.scanAfterDate()
		isBC = isBC || (s.dialect != DuckDB && s.scanEra())
		s.skipSpaces()
	}
	if isBC {
		s.require(year > 0 && !s.hasShortYear)
		s.IsUnusual = true
		year = 1 - year
	}
	isMonth := 1 <= month && month <= 12
	isDate := isMonth && 1 <= day && day <= daysIn(year, month)
	if !s.isComplete() || !isDate {
		return ErrSyntax
	}

	s.Days = DaysSince1970(year, month, day)
	seconds, fits := mulAdd(s.Days, secondsPerDay, s.Local.Seconds)
	s.Local.Seconds = seconds
	_, fitsInUTC := mulAdd(seconds, 1, -s.offset)
	return unless(fits && fitsInUTC, ErrRange)
}

// scanTime reads the whole text as a time of day, or as a timestamp for its time of day. It reports whether it is
// valid.
func (s *timeScanner) scanTime() bool {
	s.scanClock()
	switch {
	case s.failed:
		*s = timeScanner{dialect: s.dialect, order: s.order, text: s.text}
		err := s.scanDateTime()
		_, fits := s.Local.Micros()
		s.Local = s.Local.timeOfDay()
		return err == nil && fits && s.Infinity == 0 && (s.HasClock || s.dialect == DuckDB)
	case s.dialect == DuckDB: // any text may follow the seconds
		s.zoneName = s.text[s.at:]
		return true
	}
	s.scanZone()
	s.skipSpaces()
	return s.isComplete()
}

// scanSpecialValue reports whether the text is a word such as infinity.
func (s *timeScanner) scanSpecialValue() bool {
	text := s.text
	if s.dialect != File {
		text = trimSpaces(text)
	}
	word, isNegative := strings.CutPrefix(text, "-")
	switch {
	case isWord(word, "infinity"), s.dialect == DuckDB && isWord(word, "inf"),
		s.dialect == PostgreSQL && isWord(text, "+infinity"):
		s.Infinity = 1
	case s.dialect == File || !isWord(word, "epoch"):
		return false
	default:
		s.isEpoch = true
	}
	if isNegative {
		s.Infinity = -s.Infinity
	}
	s.IsUnusual = true
	return true
}

func (s *timeScanner) scanDate() (year, month, day int64) {
	if t := s.text; len(t) >= len(time.DateOnly) && t[4] == '-' && t[7] == '-' { // the usual form, at once
		century := pair(t[0], t[1])
		year = pair(t[2], t[3])
		month = pair(t[5], t[6])
		day = pair(t[8], t[9])
		if century > 0 && year|month|day >= 0 {
			s.at = len(time.DateOnly)
			return 100*century + year, month, day
		}
	}

	s.skipSpaces()
	if s.dialect == PostgreSQL {
		return s.scanPostgresDate()
	}
	isNegative := s.accept('-')
	isPadded := s.peek() == '0'
	year, digits := s.number(int64Digits)
	separator := s.peek()
	s.accept(separator)
	month = s.field()
	s.require(s.accept(separator))
	day = s.field()

	switch s.dialect {
	case DuckDB:
		s.require(digits > 0 && year < 1e8)
	case File:
		s.require(digits == 4 || (4 < digits && digits <= 12 && !isPadded))
		s.require(year > 0 || !isNegative)
	}
	if separator != '-' {
		s.require(separator == '/' || (s.dialect == DuckDB && (separator == '\\' || separator == ' ')))
		s.IsUnusual = true
	}
	if isNegative {
		year = -year
	}
	return year, month, day
}

// scanEra reads an optional mark for the years before Christ.
func (s *timeScanner) scanEra() bool {
	if s.at+1 >= len(s.text) || isDigit(s.text[s.at+1]) {
		return false
	}
	return s.acceptWord(" (BC)") || (s.dialect != DuckDB && s.acceptWord(" BC"))
}

// scanAfterDate reads the time of day and the time zone. PostgreSQL also accepts a time zone alone.
func (s *timeScanner) scanAfterDate() {
	isMarked := s.accept('T') || (s.dialect != DuckDB && s.accept('t'))
	s.require(isMarked || !isDigit(s.peek()))
	if !isMarked {
		s.accept(' ')
	}
	s.skipSpaces()
	if isMarked || s.dialect != PostgreSQL || isDigit(s.peek()) {
		s.scanClock()
	}
	s.scanZone()
}

// scanClock reads a time of day, up to 24:00:00.
func (s *timeScanner) scanClock() {
	s.HasClock = true
	if t := s.text[s.at:]; len(t) >= len(time.TimeOnly) && t[2] == ':' && t[5] == ':' { // the usual form, at once
		hour := pair(t[0], t[1])
		minute := pair(t[3], t[4])
		second := pair(t[6], t[7])
		areNumbers := hour|minute|second >= 0
		if areNumbers && hour < 24 && minute < 60 && second < 60 {
			s.at += len(time.TimeOnly)
			s.Local = Instant{hour*3600 + minute*60 + second, s.scanFraction()}
			return
		}
	}

	s.skipSpaces()
	hour, digits := s.number(9)
	s.require(digits > 0 && (digits <= 2 || s.dialect == DuckDB) && s.accept(':'))
	s.markUnusual(digits != 2 || hour == 24)

	var minute, second, nanos int64
	mayBeCut := s.dialect == DuckDB
	if !mayBeCut || !s.endsClock() {
		minute = s.field()
	}
	if s.accept(':') && (!mayBeCut || !s.endsClock()) {
		second = s.field()
		nanos = s.scanFraction()
	} else if mayBeCut {
		s.require(s.endsClock())
	}

	seconds := hour*3600 + minute*60 + second
	isEndOfDay := seconds == secondsPerDay && (nanos == 0 || (s.dialect == DuckDB && nanos < nanosPerMicro))
	s.require(minute < 60 && second < 60 && (seconds < secondsPerDay || isEndOfDay))
	s.Local = Instant{seconds, nanos}
}

// endsClock reports whether the text ends here, apart from the time zone of a timestamp.
func (s *timeScanner) endsClock() bool {
	c := s.peek()
	return s.atEnd() || (s.hasDate && (c == 'Z' || c == '+' || c == '-' || c == ' '))
}

// scanFraction reads optional fractional seconds as nanoseconds. The SQL dialects ignore further digits.
func (s *timeScanner) scanFraction() int64 {
	hasComma := s.dialect == File && s.accept(',') // as ISO 8601 allows
	if !hasComma && !s.accept('.') {
		return 0
	}
	s.markUnusual(hasComma)

	nanos, digits := s.number(9)
	s.require(digits > 0 || s.dialect != File)
	for range 9 - digits {
		nanos *= 10
	}
	for s.dialect != File && isDigit(s.peek()) {
		s.at++
	}
	return nanos
}

// scanZone reads an optional Z, offset or name of a time zone.
func (s *timeScanner) scanZone() {
	switch rest := s.text[s.at:]; {
	case rest == "" || rest == "Z":
		s.hasOffset = s.accept('Z')
		return
	case rest[0] == ' ' && s.dialect != DuckDB && isWord(trimSpaces(rest), "BC"):
		return
	}
	hasSpace := s.accept(' ')
	if s.dialect == PostgreSQL {
		s.skipSpaces()
	}

	start := s.at
	switch c := s.peek(); {
	case s.dialect == DuckDB && hasSpace: // even an offset is a name here
		s.zoneName = s.scanName()
	case c == '+' || c == '-':
		s.scanOffset()
	case s.dialect == DuckDB:
		s.hasOffset = s.accept('Z')
	case isWord(s.scanName(), "Z"):
		s.hasOffset = true
	case s.at == start:
		s.require(s.dialect != File)
	default:
		s.zoneName = s.text[start:s.at]
		s.isAmbiguous = !IsZoneName(s.zoneName)
		s.IsUnusual = true
		_, err := schema.LoadZone(s.zoneName) // a type without a time zone must not ignore a word such as PM
		s.require(err == nil)
	}
}

func (s *timeScanner) scanName() string {
	start := s.at
	for c := s.peek(); isLetter(c) || isDigit(c) || (c != 0 && strings.IndexByte("_/+-:", c) >= 0); c = s.peek() {
		s.at++
	}
	return s.text[start:s.at]
}

func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

// scanOffset reads ±HH, ±HHMM, ±HH:MM or ±HH:MM:SS.
func (s *timeScanner) scanOffset() {
	isWest := s.accept('-')
	s.require(isWest || s.accept('+'))

	var minutes, seconds int64
	hours := s.offsetField(s.dialect == PostgreSQL)
	hasColon := s.accept(':')
	if hasColon || isDigit(s.peek()) {
		minutes = s.offsetField(hasColon && s.dialect == PostgreSQL)
	}
	if hasColon && s.accept(':') {
		seconds = s.offsetField(s.dialect == PostgreSQL)
		s.IsUnusual = true
	}
	s.require(s.dialect == DuckDB || (hours < 24 && minutes < 60 && seconds < 60))
	s.require(s.dialect != PostgreSQL || hours < 16)

	s.hasOffset = true
	s.offset = hours*3600 + minutes*60 + seconds
	if isWest {
		s.offset = -s.offset
	}
}

func (s *timeScanner) offsetField(mayBeShort bool) int64 {
	v, digits := s.number(2)
	s.require(digits == 2 || (digits == 1 && mayBeShort))
	return v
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
