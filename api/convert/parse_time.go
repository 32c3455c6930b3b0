package convert

import (
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// calendarParser returns the parser of a date or timestamp type.
func (r Rules) calendarParser(to arrow.DataType) Parser {
	t := timeTypeOf(to)
	isZoned := schema.IsZoned(to)
	needsOffset := r.Zone == nil && r.Mode == Exact && !ReadsUTC(to)
	trims := r.Dialect == DuckDB && (r.Mode != Cast || t.id == arrow.DATE32)
	return func(text string) (Value, error) {
		if trims {
			text = trimSpaces(text)
		}
		s := timeScanner{dialect: r.Dialect, order: r.DateOrder, text: text}
		err := s.scanDateTime()
		if err != nil || s.Infinity != 0 || s.isEpoch {
			return Int(s.Infinity * t.infinity), err
		}

		at := s.Local
		switch {
		case isZoned && needsOffset && !s.HasZone():
			err = errNoOffset
		case isZoned:
			at, err = s.UTC(r.zone())
		case r.Mode == Exact:
			err = unless(!s.HasZone(), errOffset)
		case t.id == arrow.DATE32:
			at = Instant{Seconds: s.Days * secondsPerDay}
		case r.Dialect == PostgreSQL:
			// Drivers send one text for all types, and each type takes only its own fields.
		case r.Mode == Assign:
			at, err = s.UTC(time.UTC)
		case t.unit > nanosPerMicro: // DuckDB converts through TIMESTAMP
			_, fits := at.Micros()
			at.Nanos -= at.Nanos % nanosPerMicro
			err = unless(fits, ErrRange)
		}
		if err != nil {
			return Value{}, err
		}
		return r.fitInstant(at, t)
	}
}

// ReadsUTC reports whether a load accepts a timestamp without an offset for a type, because the type has no time zone,
// or its time zone is UTC.
func ReadsUTC(t arrow.DataType) bool {
	stamp, isTimestamp := t.(*arrow.TimestampType)
	return !isTimestamp || slices.Contains([]string{"", "UTC", "Z", "Etc/UTC", "+00:00"}, stamp.TimeZone)
}

// clockParser returns the parser of a time type.
func (r Rules) clockParser(to arrow.DataType) Parser {
	t := timeTypeOf(to)
	return func(text string) (Value, error) {
		s := timeScanner{dialect: r.Dialect, order: r.DateOrder, text: text}
		switch {
		case !s.scanTime(), r.Mode == Exact && s.hasDate:
			return Value{}, ErrSyntax
		case r.Mode == Exact && s.HasZone(), r.Mode == Assign && r.Dialect != PostgreSQL && s.isShifted():
			return Value{}, errOffset
		}
		return r.fitInstant(s.Local, t)
	}
}

// DropsOffset reports whether the mode Cast would drop a text's offset from UTC, or another suffix, for a type.
func DropsOffset(text string, to arrow.DataType) bool {
	if !isClock(to) && (to.ID() != arrow.TIMESTAMP || schema.IsZoned(to)) {
		return false
	}
	s := timeScanner{dialect: DuckDB, text: text}
	return s.scanTime() && s.isShifted()
}

// PreciseType returns the variant of t with nanoseconds if t is a time or timestamp in microseconds, and the text needs
// more digits. Otherwise it returns t.
func (d Dialect) PreciseType(text string, t arrow.DataType) arrow.DataType {
	if t.ID() == arrow.DURATION || timeTypeOf(t).unit != nanosPerMicro {
		return t
	}
	s := timeScanner{dialect: d, text: text}
	if !s.scanTime() || s.Local.Nanos%nanosPerMicro == 0 {
		return t
	}
	if stamp, isTimestamp := t.(*arrow.TimestampType); isTimestamp {
		return &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: stamp.TimeZone}
	}
	return arrow.FixedWidthTypes.Time64ns
}

// DateTime has the fields of the text of a date or timestamp.
type DateTime struct {
	Infinity int64   // 1 for infinity, -1 for -infinity
	Days     int64   // the date as written, since 1970
	Local    Instant // the date and time as written
	HasClock bool

	// IsUnusual is set for a spelling beyond the common forms of ISO 8601, from which a load should infer no type.
	IsUnusual bool

	hasOffset   bool
	offset      int64 // in seconds east of UTC
	zoneName    string
	isAmbiguous bool // other systems give the zone's name another meaning
}

// ScanDateTime splits the text of a date or timestamp. An error is a reason for [Misfit].
func (d Dialect) ScanDateTime(text string) (DateTime, error) {
	s := timeScanner{dialect: d, text: text}
	err := s.scanDateTime()
	return s.DateTime, err
}

// HasZone reports whether the text has an offset, or the name of a time zone.
func (t *DateTime) HasZone() bool { return t.hasOffset || t.zoneName != "" }

// isShifted reports whether the text has a time zone other than UTC.
func (t *DateTime) isShifted() bool {
	name := strings.Trim(t.zoneName, spaces+"+-0:")
	return t.offset != 0 || (name != "" && name != "Z" && name != "UTC")
}

// UTC returns the point in time, or [ErrZone]. zone applies to a text without a time zone of its own.
func (t *DateTime) UTC(zone *time.Location) (at Instant, err error) {
	at = t.Local
	if t.zoneName != "" {
		zone, err = schema.LoadZone(t.zoneName)
		if err != nil || t.isAmbiguous {
			return at, ErrZone
		}
	}
	switch {
	case t.hasOffset:
		at.Seconds -= t.offset
	case zone != time.UTC:
		at.Seconds = tzdb.FromLocal(at.Seconds, zone)
	}
	return at, nil
}

// IsZoneName reports whether a zone is neither an abbreviation nor a POSIX offset. PostgreSQL reads these differently
// from DuckDB and the time zone database: its CET has no daylight saving time, and its GMT+2 is west.
func IsZoneName(zone string) bool {
	return strings.Contains(zone, "/") || (len(zone) > 4 && !strings.ContainsAny(zone, "+-")) ||
		slices.Contains([]string{"Z", "UTC", "GMT"}, strings.ToUpper(zone))
}

// ParseOffset parses PostgreSQL's ±h, ±hhmm, ±h:mm or ±h:mm:ss into seconds.
func ParseOffset(text string) (seconds int, ok bool) {
	s := timeScanner{dialect: PostgreSQL, text: text}
	s.scanOffset()
	return int(s.offset), s.isComplete()
}
