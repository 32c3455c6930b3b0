package duck

import (
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// timeType is a date, time or timestamp type of DuckDB.
type timeType struct {
	name  string
	arrow arrow.DataType
}

var (
	typeDate          = timeType{"DATE", arrow.FixedWidthTypes.Date32}
	typeTime          = timeType{"TIME", arrow.FixedWidthTypes.Time64us}
	typeTimeNS        = timeType{"TIME_NS", arrow.FixedWidthTypes.Time64ns}
	typeTimestampS    = timeType{"TIMESTAMP_S", &arrow.TimestampType{Unit: arrow.Second}}
	typeTimestampMS   = timeType{"TIMESTAMP_MS", &arrow.TimestampType{Unit: arrow.Millisecond}}
	typeTimestamp     = timeType{"TIMESTAMP", &arrow.TimestampType{Unit: arrow.Microsecond}}
	typeTimestampNS   = timeType{"TIMESTAMP_NS", &arrow.TimestampType{Unit: arrow.Nanosecond}}
	typeTimestampTZ   = timeType{"TIMESTAMPTZ", arrow.FixedWidthTypes.Timestamp_us}
	typeTimestampTZNS = timeType{"TIMESTAMPTZ_NS", arrow.FixedWidthTypes.Timestamp_ns}
)

// timeCast is a cast between dates, times and timestamps that Tarn computes for DuckDB.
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

	// DuckDB could not clamp; see clamping. Its cost is 119, but seconds and milliseconds must prefer TIMESTAMP,
	// at 120, or hour(ts) would fail after 2262.
	{typeDate, typeTimestampNS, 119},
	{typeTimestampS, typeTimestampNS, 121},
	{typeTimestampMS, typeTimestampNS, 121},
	{typeTimestamp, typeTimestampNS, 119},

	// DuckDB lacks these.
	{typeTimestampTZ, typeTime, explicitOnly},
	{typeTimestampTZNS, typeTime, explicitOnly},

	// DuckDB would round the last nanosecond of a year into the next year. The costs are DuckDB's.
	{typeTimestampNS, typeTimestamp, 120},
	{typeTimestampNS, typeTimestampS, explicitOnly},
	{typeTimestampNS, typeTimestampMS, explicitOnly},
	{typeTimestampNS, typeTimestampTZ, explicitOnly},
	{typeTimestampNS, typeDate, explicitOnly},
	{typeTimestampNS, typeTime, explicitOnly},
	{typeTimeNS, typeTime, explicitOnly},
}

// needsZone reports whether the result of the cast depends on the session's time zone.
func (c timeCast) needsZone() bool { return schema.IsZoned(c.from.arrow) != schema.IsZoned(c.to.arrow) }

// widens reports whether the cast leads to a timestamp in nanoseconds.
func (c timeCast) widens() bool { return c.to == typeTimestampNS || c.to == typeTimestampTZNS }

// in returns the conversion in a time zone. It is the one that the engine uses.
func (c timeCast) in(zone *time.Location) convert.Func {
	return convert.Rules{Mode: convert.Cast, Dialect: convert.DuckDB, Zone: zone}.Func(c.from.arrow, c.to.arrow)
}

func isInfinite(timestamp int64) bool {
	return timestamp == math.MaxInt64 || timestamp == -math.MaxInt64
}
