package eval

import (
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/schema/tzdb"
)

// parseTemporal casts text to the temporal type t. A timestamp without an offset is in the given zone; nil: UTC.
func parseTemporal(text string, t arrow.DataType, zone *time.Location) (int64, bool) {
	switch FamilyOf(t) {
	case Durations:
		return parseDuration(text, t)
	case Times:
		at, ok := parseTime(text)
		v, _ := at.in(t)
		return v, ok
	}

	parsed, ok := parseTimestamp(text)
	if t.ID() == arrow.DATE32 && !ok {
		parsed, ok = parseTimestamp(strings.TrimRight(text, spaces))
	}

	switch {
	case !ok || parsed.infinite != 0:
		return parsed.infinite * infinity(t), ok
	case t.ID() == arrow.DATE32:
		return instant{sec: parsed.days * secondsPerDay}.in(t)
	case schema.IsZoned(t):
		at, known := parsed.utc(zone)
		v, fits := at.in(t)
		return v, known && fits
	case isNanos(t):
		return parsed.local.in(t)
	}

	v, fits := parsed.local.in(micros)
	v, _ = convertTime(v, micros, t, nil)
	return v, fits
}

// parseDuration parses hours, minutes, seconds, milliseconds and microseconds, as in 1h30m: the syntax that Go and
// DuckDB read alike. In DuckDB a sign only applies to the first number.
func parseDuration(text string, t arrow.DataType) (int64, bool) {
	d, err := time.ParseDuration(text)
	unit, _ := unitOf(t)
	shared := !strings.ContainsAny(text, "+nµμ") &&
		(d >= 0 || strings.Trim(strings.TrimRight(text, "hmsu"), decimalDigits+"-.") == "")
	return int64(d / unit.Multiplier()), err == nil && shared && d%unit.Multiplier() == 0
}

// parseTime parses a time of day, or a timestamp for its time of day. Text after the seconds is ignored.
func parseTime(text string) (instant, bool) {
	s := timeScanner{rest: text}
	if clock := s.clock(); !s.failed {
		return clock, true
	}

	parsed, ok := parseTimestamp(text)
	_, fits := parsed.local.in(micros)
	return parsed.local.timeOfDay(), ok && fits && parsed.infinite == 0
}

// timestampText is a parsed date or timestamp.
type timestampText struct {
	infinite  int64   // 1 for infinity, -1 for -infinity
	days      int64   // the date as written, since 1970
	local     instant // date and time as written
	hasOffset bool
	offset    int64  // seconds east of UTC
	zone      string // the name of a time zone
}

// utc returns the point in time, and whether its time zone is known. Without an offset or a name it is in zone; nil:
// UTC.
func (t timestampText) utc(zone *time.Location) (at instant, known bool) {
	at = t.local
	if t.zone != "" {
		var err error
		zone, err = schema.LoadZone(t.zone)
		if err != nil {
			return at, false
		}
	}

	switch {
	case t.hasOffset:
		at.sec -= t.offset
	case zone != nil:
		at.sec = tzdb.FromLocal(at.sec, zone)
	}
	return at, true
}

// parseTimestamp parses a date, optionally followed by a time of day and an offset or time zone.
func parseTimestamp(text string) (t timestampText, ok bool) {
	switch strings.ToLower(strings.Trim(text, spaces)) {
	case "infinity", "inf":
		return timestampText{infinite: 1}, true
	case "-infinity", "-inf":
		return timestampText{infinite: -1}, true
	case "epoch", "-epoch":
		return t, true
	}

	s := timeScanner{rest: text, allowsZone: true}
	t.days = s.date()
	if s.rest != "" {
		s.require(strings.IndexAny(s.rest, decimalDigits) != 0)
		s.take(" T")
		t.local = s.clock()
		s.zone(&t)
	}
	t.local.sec += t.days * secondsPerDay
	return t, !s.failed && strings.TrimLeft(s.rest, spaces) == ""
}

// timeScanner reads the fields of dates and times. After a failure its results are meaningless.
type timeScanner struct {
	rest       string
	allowsZone bool
	failed     bool
}

func (s *timeScanner) require(ok bool) { s.failed = s.failed || !ok }

// take consumes the next byte if it is in set, and returns it, or else "".
func (s *timeScanner) take(set string) string {
	if s.rest == "" || strings.IndexByte(set, s.rest[0]) < 0 {
		return ""
	}
	taken := s.rest[:1]
	s.rest = s.rest[1:]
	return taken
}

// number reads least to most digits.
func (s *timeScanner) number(least, most int) (v int64) {
	for n := range most {
		digit := s.take(decimalDigits)
		if digit == "" {
			s.require(n >= least)
			break
		}
		v = v*10 + int64(digit[0]-'0')
	}
	return v
}

// date reads year, month and day as days since 1970: 2020-01-02, 2020/1/2, 0044-03-15 (BC).
func (s *timeScanner) date() int64 {
	s.rest = strings.TrimLeft(s.rest, spaces)
	negative := s.take("-") != ""
	year := s.number(1, 18)
	separator := s.take(`-/\ `)
	month := s.number(1, 2)
	s.require(s.take(separator) != "" && year < 1e8)
	day := s.number(1, 2)

	const era = " (BC)"
	switch {
	case len(s.rest) >= len(era) && strings.EqualFold(s.rest[:len(era)], era):
		s.rest = s.rest[len(era):]
		s.require(!negative && year > 0)
		year = 1 - year
	case negative:
		year = -year
	}

	days := schema.DaysSince1970(year, month, day)
	_, m, d := time.Unix(days*secondsPerDay, 0).UTC().Date()
	s.require(int64(m) == month && int64(d) == day)
	return days
}

// clock reads a time of day, up to 24:00:00.
func (s *timeScanner) clock() (at instant) {
	s.rest = strings.TrimLeft(s.rest, spaces)
	hour := s.number(1, 9)
	s.require(s.take(":") != "")
	var minute, second int64
	if !s.endsClock() {
		minute = s.number(1, 2)
	}
	if s.take(":") != "" && !s.endsClock() {
		second = s.number(1, 2)
		at.nsec = s.fraction()
	} else {
		s.require(s.endsClock())
	}

	at.sec = hour*3600 + minute*60 + second
	s.require(minute < 60 && second < 60 && (at.sec < secondsPerDay || (at.sec == secondsPerDay && at.nsec < 1000)))
	return at
}

// endsClock reports whether the text ends here, apart from an allowed time zone.
func (s *timeScanner) endsClock() bool {
	return s.rest == "" || (s.allowsZone && strings.IndexAny(s.rest, "Z+- ") == 0)
}

// fraction reads optional fractional seconds as nanoseconds, and ignores further digits.
func (s *timeScanner) fraction() (nsec int64) {
	if s.take(".") == "" {
		return 0
	}
	for unit := int64(1e8); strings.IndexAny(s.rest, decimalDigits) == 0; unit /= 10 {
		nsec += s.number(1, 1) * unit
	}
	return nsec
}

// zone reads an optional Z, ±HH[[:]MM], ±HH:MM:SS, or a space and the name of a time zone.
func (s *timeScanner) zone(t *timestampText) {
	switch mark := s.take("Z+- "); mark {
	case "Z":
		t.hasOffset = true
	case " ":
		rest := strings.TrimLeft(s.rest, decimalDigits+"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_/+-:")
		t.zone = s.rest[:len(s.rest)-len(rest)]
		s.rest = rest
	case "+":
		t.hasOffset = true
		t.offset = s.offset()
	case "-":
		t.hasOffset = true
		t.offset = -s.offset()
	}
}

func (s *timeScanner) offset() int64 {
	seconds := 3600 * s.number(2, 2)
	colon := s.take(":") != ""
	if colon || strings.IndexAny(s.rest, decimalDigits) == 0 {
		seconds += 60 * s.number(2, 2)
	}
	if colon && s.take(":") != "" {
		seconds += s.number(2, 2)
	}
	return seconds
}
