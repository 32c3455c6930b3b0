package value

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// PostgreSQL counts time from 2000-01-01.
const (
	secondsPerDay = 86400
	epochDays     = 10957
	epochMicros   = epochDays * secondsPerDay * 1_000_000
)

// Infinity in Arrow arrays, as in DuckDB. Negative infinity is its negation there, but the smallest integer in
// PostgreSQL.
const (
	infiniteDate      = math.MaxInt32
	infiniteTimestamp = math.MaxInt64
)

func dateToBinary(v arrow.Date32) int32 {
	if v == infiniteDate {
		return math.MaxInt32
	}
	return int32(max(int64(v)-epochDays, math.MinInt32))
}

func dateFromBinary(v int32) (arrow.Date32, error) {
	switch {
	case v == math.MaxInt32:
		return infiniteDate, nil
	case v == math.MinInt32:
		return -infiniteDate, nil
	case v >= infiniteDate-epochDays:
		return 0, convert.ErrRange
	}
	return arrow.Date32(v + epochDays), nil
}

func timestampToBinary(micros int64) int64 {
	if micros == infiniteTimestamp {
		return math.MaxInt64
	}
	return max(micros, math.MinInt64+epochMicros) - epochMicros
}

func timestampFromBinary(micros int64) (arrow.Timestamp, error) {
	switch micros {
	case math.MaxInt64:
		return infiniteTimestamp, nil
	case math.MinInt64:
		return -infiniteTimestamp, nil
	}
	if micros >= infiniteTimestamp-epochMicros {
		return 0, convert.ErrRange
	}
	return arrow.Timestamp(micros + epochMicros), nil
}

func timeFromBinary(micros int64) (arrow.Time64, error) {
	if micros < 0 || micros > secondsPerDay*1e6 {
		return 0, convert.ErrRange
	}
	return arrow.Time64(micros), nil
}

// microsOf returns a function that converts a time to microseconds, PostgreSQL's unit. It rounds down, keeps infinity,
// and saturates to infinity beyond 292,000 years.
func microsOf(unit arrow.TimeUnit) func(int64) int64 {
	factor := max(1, int64(unit.Multiplier()/time.Microsecond))
	return func(v int64) int64 {
		switch {
		case v >= infiniteTimestamp/factor:
			return infiniteTimestamp
		case v <= -infiniteTimestamp/factor:
			return -infiniteTimestamp
		case unit == arrow.Nanosecond:
			return (v - (v%1000+1000)%1000) / 1000
		}
		return v * factor
	}
}

// AppendDate writes a date in the text format.
func AppendDate(dst []byte, v arrow.Date32) []byte {
	if v == infiniteDate || v <= -infiniteDate {
		return appendInfinity(dst, v < 0)
	}
	return appendTime(dst, v.ToTime(), "-01-02")
}

func clockText[T arrow.Time32 | arrow.Time64](value func(int) T, unit arrow.TimeUnit) schema.AppendText {
	micros := microsOf(unit)
	return func(dst []byte, i int) []byte { return schema.AppendHours(dst, 1000*micros(int64(value(i)))) }
}

// timestampText returns the encoder for timestamps. A timestamptz is written in zone, with its offset.
func timestampText(a *array.Timestamp, zone *time.Location) schema.AppendText {
	t := a.DataType().(*arrow.TimestampType)
	if t.TimeZone == "" {
		zone = nil
	}
	micros := microsOf(t.Unit)
	return func(dst []byte, i int) []byte { return AppendTimestamp(dst, micros(int64(a.Value(i))), zone) }
}

// AppendTimestamp writes the microseconds since 1970 in the text format. zone is nil for a timestamp without one.
func AppendTimestamp(dst []byte, micros int64, zone *time.Location) []byte {
	const layout = "-01-02 15:04:05.999999"
	if micros == infiniteTimestamp || micros == -infiniteTimestamp {
		return appendInfinity(dst, micros < 0)
	}
	if zone == nil {
		return appendTime(dst, time.UnixMicro(micros).UTC(), layout)
	}

	dst, isBC := bytes.CutSuffix(appendTime(dst, time.UnixMicro(micros).In(zone), layout+"-07:00:00"), []byte(" BC"))
	for bytes.HasSuffix(dst, []byte(":00")) { // +01:00:00 is +01
		dst = dst[:len(dst)-3]
	}
	if isBC {
		return append(dst, " BC"...)
	}
	return dst
}

func appendInfinity(dst []byte, isNegative bool) []byte {
	if isNegative {
		dst = append(dst, '-')
	}
	return append(dst, "infinity"...)
}

// appendTime appends a time: first the year, then the rest formatted with layout. Year 0 is written as 1 BC.
func appendTime(dst []byte, t time.Time, layout string) []byte {
	year := t.Year()
	if year > 0 {
		return t.AppendFormat(appendYear(dst, year), layout)
	}
	return append(t.AppendFormat(appendYear(dst, 1-year), layout), " BC"...)
}

func appendYear(dst []byte, year int) []byte {
	for limit := 1000; limit > 1 && year < limit; limit /= 10 {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, int64(year), 10)
}
