package value

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// appendInterval appends an interval in PostgreSQL's binary format: microseconds, days and months.
func appendInterval(dst []byte, v arrow.MonthDayNanoInterval) []byte {
	micros := microsOf(arrow.Nanosecond)(v.Nanoseconds)
	return order.AppendUint32(order.AppendUint32(order.AppendUint64(dst, uint64(micros)), uint32(v.Days)), uint32(v.Months))
}

// appendIntervalText writes an interval in PostgreSQL's default style, which drivers parse: 1 year 2 mons 3 days 04:05:06.5.
// The part after a negative part has an explicit sign: -1 days +02:00:00.
func appendIntervalText(dst []byte, v arrow.MonthDayNanoInterval) []byte {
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

// intervalFromBinary converts a binary PostgreSQL interval to DuckDB's text form.
func intervalFromBinary(v []byte) string {
	micros := int64(order.Uint64(v))
	days := int32(order.Uint32(v[8:]))
	months := int32(order.Uint32(v[12:]))
	return strconv.Itoa(int(months)) + " months " + strconv.Itoa(int(days)) + " days " + strconv.FormatInt(micros, 10) + " microseconds"
}

// intervalLiteral returns a literal for the text of an interval. DuckDB reads most forms that drivers send, but
// not the comma of Python's 1 day, 2:03:04 and the sign of +3 days.
func intervalLiteral(text string) string {
	return "INTERVAL " + Quote(strings.NewReplacer(",", "", "+", "").Replace(text))
}
