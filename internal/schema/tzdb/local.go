package tzdb

import "time"

const secondsPerDay = 24 * 60 * 60

// OffsetAt returns the zone's offset, in seconds east of UTC, at a time in seconds since 1970.
func OffsetAt(sec int64, zone *time.Location) int64 {
	_, offset := time.Unix(sec, 0).In(zone).Zone()
	return int64(offset)
}

// FromLocal converts a local time to UTC, in seconds since 1970. As in ICU, a time that occurs twice is the later one,
// and a time in a gap has the offset from before the gap.
func FromLocal(local int64, zone *time.Location) int64 {
	later := OffsetAt(local+secondsPerDay, zone)
	if OffsetAt(local-later, zone) == later {
		return local - later
	}
	return local - OffsetAt(local-secondsPerDay, zone)
}
