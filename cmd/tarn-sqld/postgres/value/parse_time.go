package value

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/schema/tzdb"
)

// Drivers send one text for all temporal types, with the wall-clock time and the offset of the client's zone. As in
// PostgreSQL, each type takes only its own fields from 2024-05-06T07:08:09+02:00.

var infinities = map[string]int64{"infinity": 1, "+infinity": 1, "-infinity": -1}

func parseDate(text string) (arrow.Date32, error) {
	if sign := infinities[strings.ToLower(text)]; sign != 0 {
		return arrow.Date32(sign * infiniteDate), nil
	}
	midnight, _, _, err := parseDateTime(text)
	days := midnight.Unix() / secondsPerDay
	if days >= infiniteDate || days <= -infiniteDate {
		return 0, strconv.ErrRange
	}
	return arrow.Date32(days), err
}

func parseTime(text string, unit arrow.TimeUnit) (arrow.Time64, error) {
	_, clock, _, err := parseDateTime(text)
	if err != nil {
		_, clock, _, err = parseDateTime("1970-01-01 " + text)
	}
	if err != nil || !strings.Contains(text, ":") {
		return 0, errSyntax
	}
	ticks, err := ticksOf(time.Unix(0, int64(clock)), unit)
	return arrow.Time64(ticks), err
}

// parseTimestamp parses a timestamp. session is the zone of a timestamptz that has none.
func parseTimestamp(text string, t *arrow.TimestampType, session *time.Location) (arrow.Timestamp, error) {
	if sign := infinities[strings.ToLower(text)]; sign != 0 {
		return arrow.Timestamp(sign * infiniteTimestamp), nil
	}
	midnight, clock, zone, err := parseDateTime(text)
	if err != nil {
		return 0, err
	}

	at := midnight.Add(clock)
	if zone == nil {
		zone = session
	}
	if t.TimeZone != "" {
		at = time.Unix(tzdb.FromLocal(at.Unix(), zone), int64(at.Nanosecond()))
	}
	ticks, err := ticksOf(at, t.Unit)
	return arrow.Timestamp(ticks), err
}

// parseDateTime parses year-month-day [time] [zone] [BC]. midnight is in UTC, and zone is nil if the text has none.
func parseDateTime(text string) (midnight time.Time, clock time.Duration, zone *time.Location, err error) {
	before, after, isBC := strings.Cut(text, " BC")
	midnight, text, err = cutDate(before+after, isBC)
	if err != nil {
		return midnight, 0, nil, err
	}

	if len(text) > 1 && (text[0] == 'T' || text[0] == 't') {
		text = text[1:]
	}
	text = strings.TrimLeft(text, " ")
	rest := strings.TrimLeft(text, "0123456789:.")
	clock, err = parseClock(text[:len(text)-len(rest)])
	if err == nil && rest != "" {
		zone, err = parseZone(strings.TrimLeft(rest, " "))
	}
	return midnight, clock, zone, err
}

// cutDate parses the date at the start of text.
func cutDate(text string, isBC bool) (midnight time.Time, rest string, err error) {
	yearText, text, _ := strings.Cut(text, "-")
	monthText, text, _ := strings.Cut(text, "-")
	rest = strings.TrimLeft(text, "0123456789")
	year, _ := strconv.Atoi(yearText)
	month, _ := strconv.Atoi(monthText)
	day, _ := strconv.Atoi(text[:len(text)-len(rest)])
	if len(yearText) < 4 || len(yearText) > 7 || year < 1 {
		return midnight, "", errSyntax
	}

	if isBC {
		year = 1 - year
	}
	midnight = time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if y, m, d := midnight.Date(); y != year || int(m) != month || d != day {
		return time.Time{}, "", errSyntax
	}
	return midnight, rest, nil
}

// parseClock parses a time of day up to 24:00:00; "" is midnight.
func parseClock(text string) (time.Duration, error) {
	switch {
	case text == "":
		return 0, nil
	case strings.HasPrefix(text, "24:") && strings.Trim(text[3:], "0:.") == "":
		return 24 * time.Hour, nil
	}
	c, err := schema.ParseClock([]byte(text), schema.LiteralSyntax)
	return time.Duration(c.Seconds*1e9 + c.Nanos), err
}

// parseZone parses Z, an offset, or a zone name.
func parseZone(text string) (*time.Location, error) {
	if text == "Z" || text == "z" {
		return time.UTC, nil
	}
	if seconds, ok := ParseOffset(text); ok {
		return time.FixedZone("", seconds), nil
	}
	if !IsZoneName(text) {
		return nil, errSyntax
	}

	zone, err := schema.LoadZone(text)
	if err == nil && !strings.Contains(text, "/") && strings.Contains(zone.String(), "/") {
		// PostgreSQL reads BST as British, and DuckDB as Dhaka
		return nil, errSyntax
	}
	return zone, err
}

// IsZoneName reports whether a zone is neither an abbreviation nor a POSIX offset. PostgreSQL reads these differently
// from DuckDB and the time zone database: its CET has no daylight saving time, and its GMT+2 is west.
func IsZoneName(zone string) bool {
	return strings.Contains(zone, "/") || (len(zone) > 4 && !strings.ContainsAny(zone, "+-")) ||
		slices.Contains([]string{"Z", "UTC", "GMT"}, strings.ToUpper(zone))
}

// ParseOffset parses ±h, ±hhmm, ±h:mm or ±h:mm:ss into seconds.
func ParseOffset(text string) (seconds int, ok bool) {
	if text == "" || (text[0] != '+' && text[0] != '-') {
		return 0, false
	}
	fields := strings.Split(text[1:], ":")
	if len(fields) == 1 && len(text) == len("+hhmm") {
		fields = []string{text[1:3], text[3:]}
	}

	unit := 3600
	for _, field := range fields {
		n, err := strconv.ParseUint(field, 10, 8)
		if err != nil || n > 59 || unit == 0 {
			return 0, false
		}
		seconds += int(n) * unit
		unit /= 60
	}
	if text[0] == '-' {
		return -seconds, seconds < 16*3600
	}
	return seconds, seconds < 16*3600
}
