package sql

import (
	"time"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// ParseTime reads a point in time: 2006-01-02, 2006-01-02 15:04:05 (a
// fraction and a zone such as Z or +02:00 may follow) or RFC 3339. Without a
// zone it is UTC; a day alone is its first instant.
func ParseTime(text string) (time.Time, error) { return ParseTimeIn(text, "") }

// ParseTimeIn is like ParseTime, but reads a time without an offset in a session's time zone.
func ParseTimeIn(text, zone string) (time.Time, error) {
	t, err := convert.File.ScanDateTime(text)
	if err != nil || t.Infinity != 0 {
		return time.Time{}, fault.Errorf(fault.InvalidArgument, "%q is not a point in time", text).
			WithHint("write 2006-01-02, 2006-01-02 15:04:05 or 2006-01-02T15:04:05Z (UTC unless a zone is given)")
	}
	location, err := schema.LoadZone(zone)
	if err != nil {
		return time.Time{}, err
	}
	instant, err := t.UTC(location)
	if err != nil {
		return time.Time{}, fault.Errorf(fault.InvalidArgument, "%q is not a point in time: %w", text, err).
			WithHint("use an offset such as +01:00, or a name such as Europe/Berlin")
	}
	at := time.Unix(instant.Seconds, instant.Nanos).UTC()
	if at.IsZero() || at.Year() < 0 || at.Year() > 9999 { // callers would take zero for "no time"
		return at, fault.Errorf(fault.InvalidArgument, "the time %q is out of range", text).
			WithHint("write a time between the years 2 and 9999")
	}
	return at, nil
}
