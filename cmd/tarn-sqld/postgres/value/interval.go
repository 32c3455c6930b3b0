package value

import (
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// appendInterval appends an interval in PostgreSQL's binary format: microseconds, days and months.
func appendInterval(dst []byte, v arrow.MonthDayNanoInterval) []byte {
	micros := microsOf(arrow.Nanosecond)(v.Nanoseconds)
	return order.AppendUint32(
		order.AppendUint32(order.AppendUint64(dst, uint64(micros)), uint32(v.Days)), uint32(v.Months),
	)
}

func (s Style) intervalText(a *array.MonthDayNanoInterval) schema.AppendText {
	if s.ISOIntervals {
		return func(dst []byte, i int) []byte { return appendISOInterval(dst, a.Value(i)) }
	}
	return func(dst []byte, i int) []byte { return AppendIntervalText(dst, a.Value(i)) }
}

// AppendIntervalText writes an interval in PostgreSQL's default style, which drivers parse: 1 year 2 mons 3 days
// 04:05:06.5. The part after a negative part has an explicit sign: -1 days +02:00:00.
func AppendIntervalText(dst []byte, v arrow.MonthDayNanoInterval) []byte {
	start := len(dst)
	before := int32(0)
	for _, part := range []struct {
		count int32
		unit  string
	}{{v.Months / 12, " year"}, {v.Months % 12, " mon"}, {v.Days, " day"}} {
		if part.count == 0 {
			continue
		}
		dst = appendSpace(dst, start)
		if before < 0 && part.count > 0 {
			dst = append(dst, '+')
		}
		dst = append(strconv.AppendInt(dst, int64(part.count), 10), part.unit...)
		if part.count != 1 {
			dst = append(dst, 's')
		}
		before = part.count
	}

	if v.Nanoseconds == 0 && len(dst) > start {
		return dst
	}
	dst = appendSpace(dst, start)
	if before < 0 && v.Nanoseconds >= 0 {
		dst = append(dst, '+')
	}
	return schema.AppendHours(dst, v.Nanoseconds)
}

// appendSpace appends a space unless dst ends at start.
func appendSpace(dst []byte, start int) []byte {
	if len(dst) == start {
		return dst
	}
	return append(dst, ' ')
}

// appendISOInterval writes an interval in the ISO 8601 format with designators: P1Y2M3DT4H5M6.5S.
func appendISOInterval(dst []byte, v arrow.MonthDayNanoInterval) []byte {
	if v == (arrow.MonthDayNanoInterval{}) {
		return append(dst, "PT0S"...)
	}
	part := func(count float64, designator byte) {
		if count != 0 {
			dst = append(strconv.AppendFloat(dst, count, 'f', -1, 64), designator)
		}
	}

	dst = append(dst, 'P')
	part(float64(v.Months/12), 'Y')
	part(float64(v.Months%12), 'M')
	part(float64(v.Days), 'D')
	if v.Nanoseconds != 0 {
		dst = append(dst, 'T')
	}
	clock := time.Duration(v.Nanoseconds)
	part(float64(clock/time.Hour), 'H')
	part(float64(clock%time.Hour/time.Minute), 'M')
	part(float64(clock%time.Minute)/1e9, 'S')
	return dst
}

func intervalFromBinary(v []byte) (arrow.MonthDayNanoInterval, error) {
	micros := int64(order.Uint64(v))
	if micros != micros*1000/1000 {
		return arrow.MonthDayNanoInterval{}, convert.ErrRange
	}
	return arrow.MonthDayNanoInterval{
		Nanoseconds: micros * 1000,
		Days:        int32(order.Uint32(v[8:])),
		Months:      int32(order.Uint32(v[12:])),
	}, nil
}
