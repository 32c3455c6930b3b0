package assign

import (
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// parseMoment parses text for a column of a temporal type, in DuckDB's formats:
//
//	2024-05-06    2024/5/6 7:08    0044-03-15 (BC)    2024-05-06T07:08:09.123456789+02:00    2024-05-06 07:08:09 Europe/Berlin
//
// A date or time column takes its part of a timestamp as it is written.
func parseMoment(text string, to arrow.DataType) (moment, bool) {
	text = strings.TrimSpace(text)
	if to.ID() == arrow.DURATION {
		return parseDuration(text, to)
	}
	if m, ok := specialMoments[strings.ToLower(text)]; ok {
		return m, isCalendar(to)
	}

	r := &timeReader{rest: text}
	var day int64
	if !isClock(to) || !strings.Contains(text[:min(len(text), len("00:"))], ":") {
		day = r.date()
	}
	var m moment
	if isClock(to) || r.rest != "" {
		m = r.clock()
	}
	if isCalendar(to) {
		m.seconds += day * secondsPerDay
	}
	zone := r.zone()

	switch {
	case to.ID() == arrow.DATE32:
		m = moment{seconds: day * secondsPerDay}
	case to.ID() == arrow.TIMESTAMP && zone != nil:
		m = m.utc(zone)
	}
	return m, !r.failed && r.rest == ""
}

var specialMoments = map[string]moment{
	"infinity": {infinity: 1}, "+infinity": {infinity: 1}, "inf": {infinity: 1}, "-infinity": {infinity: -1}, "-inf": {infinity: -1},
	"epoch": {zoned: true},
}

// timeReader reads the fields of a timestamp's text.
type timeReader struct {
	rest   string
	failed bool
}

// accept consumes a prefix, ignoring case, and reports whether it was there.
func (r *timeReader) accept(prefix string) bool {
	if len(r.rest) < len(prefix) || !strings.EqualFold(r.rest[:len(prefix)], prefix) {
		return false
	}
	r.rest = r.rest[len(prefix):]
	return true
}

func (r *timeReader) require(ok bool) { r.failed = r.failed || !ok }

func (r *timeReader) skipSpaces() { r.rest = strings.TrimLeft(r.rest, " ") }

// digits reads one to most digits.
func (r *timeReader) digits(most int) string {
	n := min(most, len(r.rest)-len(strings.TrimLeft(r.rest, "0123456789")))
	r.require(n > 0)
	digits := r.rest[:n]
	r.rest = r.rest[n:]
	return digits
}

// number reads a number of one to most digits, up to limit.
func (r *timeReader) number(most int, limit int64) int64 {
	n, _ := strconv.ParseInt(r.digits(most), 10, 64)
	r.require(n <= limit)
	return n
}

// date reads a date and the separator after it, and returns the days since 1970.
func (r *timeReader) date() int64 {
	negative := r.accept("-")
	r.require(len(r.rest) > 2 && isDigits(r.rest[:2]))
	year := r.number(7, 9_999_999)
	separator := r.rest[:min(len(r.rest), 1)]
	r.require(strings.Contains(`-/\ `, separator) && r.accept(separator))
	month := r.number(2, 12)
	r.require(r.accept(separator))
	day := r.number(2, 31)

	switch {
	case negative:
		year = -year
	case r.accept(" (BC)"):
		r.require(year > 0)
		year = 1 - year
	}
	r.require(r.rest == "" || r.accept("T") && r.rest != "" || r.accept(" "))
	r.skipSpaces()

	date := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	r.require(month > 0 && int64(date.Day()) == day)
	return date.Unix() / secondsPerDay
}

// clock reads H:MM[:SS[.fraction]], up to 24:00:00. Digits beyond nanoseconds are dropped.
func (r *timeReader) clock() (m moment) {
	m.seconds = 3600 * r.number(2, 24)
	r.require(r.accept(":"))
	m.seconds += 60 * r.number(2, 59)
	if r.accept(":") {
		m.seconds += r.number(2, 59)
		if r.accept(".") {
			m.nanos, _ = strconv.ParseInt((r.digits(len(r.rest)) + "000000000")[:9], 10, 64)
		}
	}
	r.require(m.seconds < secondsPerDay || m == moment{seconds: secondsPerDay})
	return m
}

// zone reads Z, an offset such as +02, -0530 or +00:53:28, or the name of a time zone. It returns nil at the end of the text.
func (r *timeReader) zone() *time.Location {
	r.skipSpaces()
	sign := int64(1)
	switch {
	case r.rest == "":
		return nil
	case r.accept("-"):
		sign = -1
	case r.accept("+"):
	case len(r.rest) == 1 && r.accept("Z"):
		return time.UTC
	default:
		zone, err := schema.LoadZone(r.rest)
		r.require(err == nil)
		r.rest = ""
		return zone
	}

	offset := 3600 * r.number(2, 24)
	for _, unit := range []int64{60, 1} {
		if r.accept(":") || r.rest != "" {
			offset += unit * r.number(2, 59)
		}
	}
	return time.FixedZone("", int(sign*offset))
}
