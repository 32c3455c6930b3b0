package sql

import (
	"time"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// ParseTime reads a point in time: 2006-01-02, 2006-01-02 15:04:05 (a
// fraction and a zone such as Z or +02:00 may follow) or RFC 3339. Without a
// zone it is UTC; a day alone is its first instant.
func ParseTime(text string) (time.Time, error) {
	if t, err := schema.ParseTimestamp([]byte(text), schema.AsOfSyntax); err == nil {
		return time.Unix(t.Unix(), t.Clock.Nanos).UTC(), nil
	}
	return time.Time{}, fault.Errorf(fault.InvalidArgument, "%q is not a point in time", text).
		WithHint("write 2006-01-02, 2006-01-02 15:04:05 or 2006-01-02T15:04:05Z (UTC unless a zone is given)")
}
