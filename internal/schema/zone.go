package schema

import (
	"fmt"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// LoadZone returns the time zone with the given name, ignoring case; "" is UTC. The names and rules are DuckDB's,
// whatever the machine has installed, and GMT+05:30 is a fixed offset east of UTC. It is safe for concurrent use.
func LoadZone(name string) (*time.Location, error) {
	if name == "" || strings.EqualFold(name, "UTC") {
		return time.UTC, nil
	}
	if zone := tzdb.Lookup(name); zone != nil {
		return zone, nil
	}
	if at, err := time.Parse(fixedZone, name); err == nil && at.Format(fixedZone) == name && name[4:6] < "16" {
		_, offset := at.Zone()
		return time.FixedZone(name, offset), nil
	}
	return nil, fmt.Errorf("unknown time zone %q", name)
}

// fixedZone is the layout of the name of a fixed offset.
const fixedZone = "GMT-07:00"

// CheckZones returns an error if t, or a type nested in it, has a time zone
// that is missing in the time zone database of this machine.
func CheckZones(t arrow.DataType) error {
	switch t := t.(type) {
	case *arrow.TimestampType:
		if _, err := t.GetZone(); err != nil {
			return fmt.Errorf("type %s: time zone %q is unknown on this machine", TypeText(t), t.TimeZone)
		}
	case arrow.NestedType:
		for _, f := range t.Fields() {
			if err := CheckZones(f.Type); err != nil {
				return err
			}
		}
	}
	return nil
}

// OffsetEnd returns a time after t until which the offset of t's time zone does not change, or zero if it never
// changes.
func OffsetEnd(t time.Time) time.Time {
	_, end := t.ZoneBounds()
	if !end.IsZero() && !end.After(t) { // on the last day of a leap year, ZoneBounds returns the start of that day
		return end.Add(24 * time.Hour)
	}
	return end
}

// IsZoned reports whether a type is a timestamp with time zone.
func IsZoned(t arrow.DataType) bool {
	stamp, ok := t.(*arrow.TimestampType)
	return ok && stamp.TimeZone != ""
}
