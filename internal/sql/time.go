package sql

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// ParseTime reads a point in time: 2006-01-02, 2006-01-02 15:04:05 (a
// fraction and a zone such as Z or +02:00 may follow) or RFC 3339. Without a
// zone it is UTC; a day alone is its first instant.
func ParseTime(text string) (time.Time, error) { return ParseTimeIn(text, "") }

// ParseTimeIn is like ParseTime, but reads a time without an offset in a session's time zone.
func ParseTimeIn(text, zone string) (time.Time, error) {
	t, err := schema.ParseTimestamp([]byte(text), schema.AsOfSyntax)
	if err != nil {
		return time.Time{}, fault.Errorf(fault.InvalidArgument, "%q is not a point in time", text).
			WithHint("write 2006-01-02, 2006-01-02 15:04:05 or 2006-01-02T15:04:05Z (UTC unless a zone is given)")
	}
	at := time.Unix(t.Unix(), t.Clock.Nanos).UTC()
	location, err := schema.LoadZone(zone)
	if err != nil {
		return at, err
	}
	if !t.Zoned {
		at = time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), location).
			UTC()
	}
	if at.IsZero() { // callers would take it for "no time", and read the newest version
		return at, fault.Errorf(fault.InvalidArgument, "the time %q is out of range", text).
			WithHint("write a later time")
	}
	return at, nil
}
