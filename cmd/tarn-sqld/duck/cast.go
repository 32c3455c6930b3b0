package duck

import (
	"math"
	"time"

	"github.com/tarnlake/tarn/api/schema/tzdb"
)

// timeType is a date, time or timestamp type of DuckDB.
type timeType struct {
	name  string
	unit  time.Duration
	zoned bool
}

var (
	typeDate          = timeType{"DATE", 24 * time.Hour, false}
	typeTime          = timeType{"TIME", time.Microsecond, false}
	typeTimeNS        = timeType{"TIME_NS", time.Nanosecond, false}
	typeTimestampS    = timeType{"TIMESTAMP_S", time.Second, false}
	typeTimestampMS   = timeType{"TIMESTAMP_MS", time.Millisecond, false}
	typeTimestamp     = timeType{"TIMESTAMP", time.Microsecond, false}
	typeTimestampTZ   = timeType{"TIMESTAMPTZ", time.Microsecond, true}
	typeTimestampTZNS = timeType{"TIMESTAMPTZ_NS", time.Nanosecond, true}
)

// timeCast is a cast from or to a type with nanoseconds.
type timeCast struct {
	from, to timeType
	cost     int64 // DuckDB chooses the implicit cast with the lowest cost
}

const explicitOnly = -1

// timeCasts replace DuckDB's own casts; extension.go registers them.
var timeCasts = []timeCast{
	// These are not implicit in DuckDB, so year(ts) and ts > now() would be errors for the timestamps that pandas
	// writes. Widening is cheaper, so that comparisons keep the nanoseconds.
	{typeTimestampTZNS, typeTimestampTZ, 200},
	{typeTimestampTZ, typeTimestampTZNS, 150},
	{typeTime, typeTimeNS, 150},

	// DuckDB would ignore the session's time zone. The costs are DuckDB's.
	{typeDate, typeTimestampTZNS, 124},
	{typeTimestampS, typeTimestampTZNS, 124},
	{typeTimestampMS, typeTimestampTZNS, 124},
	{typeTimestamp, typeTimestampTZNS, 124},
	{typeTimestampTZNS, typeTimestampS, explicitOnly},
	{typeTimestampTZNS, typeTimestampMS, explicitOnly},
	{typeTimestampTZNS, typeTimestamp, explicitOnly},
}

// convert casts a value in the session's zone, and reports whether the result is in range.
func (c timeCast) convert(v int64, zone *time.Location) (int64, bool) {
	switch {
	case c.from == typeDate && (v == math.MaxInt32 || v == -math.MaxInt32):
		return v / math.MaxInt32 * math.MaxInt64, true
	case isInfinite(v):
		return v, true
	case c.from.unit < c.to.unit:
		return c.narrow(v, zone), true
	}
	return c.widen(v, zone)
}

// narrow rounds nanoseconds half away from 1970, like DuckDB.
func (c timeCast) narrow(nanos int64, zone *time.Location) int64 {
	unit := int64(c.to.unit)
	v := nanos/unit + nanos%unit/(unit/2)
	if !c.to.zoned {
		v += tzdb.OffsetAt(time.Unix(0, nanos).Round(c.to.unit).Unix(), zone) * (1e9 / unit)
	}
	return v
}

func (c timeCast) widen(v int64, zone *time.Location) (nanos int64, fits bool) {
	unit := int64(c.from.unit)
	nanos = v * unit
	if nanos/unit != v {
		return 0, false
	}
	if c.from.zoned == c.to.zoned {
		return nanos, true
	}

	local := time.Unix(0, nanos)
	at := time.Unix(tzdb.FromLocal(local.Unix(), zone), int64(local.Nanosecond()))
	return at.UnixNano(), at.Equal(time.Unix(0, at.UnixNano()))
}

func isInfinite(timestamp int64) bool {
	return timestamp == math.MaxInt64 || timestamp == -math.MaxInt64
}
