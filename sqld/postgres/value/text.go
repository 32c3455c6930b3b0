package value

import (
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/schema"
)

// The protocol's format codes.
const (
	TextFormat   = 0
	BinaryFormat = 1
)

// Cells returns a function that appends a column's non-null value in PostgreSQL's text or binary format. The array must have a
// result type (see schema.ResultType).
func Cells(a arrow.Array, format int16) schema.AppendText {
	if format == BinaryFormat {
		return binaryOf(a)
	}
	return textOf(a)
}

// textOf returns a column's encoder for PostgreSQL's text format.
func textOf(a arrow.Array) schema.AppendText {
	switch a := a.(type) {
	case *array.Boolean:
		return func(dst []byte, i int) []byte { return append(dst, "ft"[bit(a.Value(i))]) }
	case *array.Float32:
		return func(dst []byte, i int) []byte { return appendFloat(dst, float64(a.Value(i)), 32) }
	case *array.Float64:
		return func(dst []byte, i int) []byte { return appendFloat(dst, a.Value(i), 64) }
	case *array.Binary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(append(dst, `\x`...), a.Value(i)) }
	case *array.FixedSizeBinary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(append(dst, `\x`...), a.Value(i)) }
	case *array.Date32:
		return func(dst []byte, i int) []byte { return appendTime(dst, a.Value(i).ToTime(), "-01-02") }
	case *array.Timestamp:
		return stampText(a)
	case *array.MonthDayNanoInterval:
		return func(dst []byte, i int) []byte { return appendIntervalText(dst, a.Value(i)) }
	case *array.Map:
		return schema.CellOf(a)
	case *array.List:
		if TypeOf(a.DataType()).OID != JSON {
			return arrayText(a)
		}
	}
	return schema.CellOf(a)
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// appendFloat writes the shortest text that reads back as the same float.
func appendFloat(dst []byte, v float64, bits int) []byte {
	switch {
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...)
	}
	format := byte('f')
	if abs := math.Abs(v); abs != 0 && (abs < 1e-4 || abs >= 1e15) {
		format = 'e'
	}
	return strconv.AppendFloat(dst, v, format, -1, bits)
}

func stampText(a *array.Timestamp) schema.AppendText {
	t := a.DataType().(*arrow.TimestampType)
	layout := "-01-02 15:04:05.999999"
	if t.TimeZone != "" {
		layout += "+00"
	}
	micros := microsOf(t.Unit)
	return func(dst []byte, i int) []byte {
		return appendTime(dst, time.UnixMicro(micros(int64(a.Value(i)))).UTC(), layout)
	}
}

// microsOf returns a function that converts a time to microseconds, PostgreSQL's unit. It rounds down, and saturates beyond
// 292,000 years.
func microsOf(unit arrow.TimeUnit) func(int64) int64 {
	if unit == arrow.Nanosecond {
		return func(v int64) int64 { return (v - (v%1000+1000)%1000) / 1000 }
	}
	factor := int64(1e6) / (int64(1e9) / int64(unit.Multiplier()))
	return func(v int64) int64 {
		if v > math.MaxInt64/factor {
			return math.MaxInt64
		}
		return max(v, math.MinInt64/factor) * factor
	}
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

// arrayText writes a list as {a,"b c",NULL}.
func arrayText(a *array.List) schema.AppendText {
	values := a.ListValues()
	cell := textOf(values)
	return func(dst []byte, i int) []byte {
		from, to := a.ValueOffsets(i)
		dst = append(dst, '{')
		for v := from; v < to; v++ {
			if v > from {
				dst = append(dst, ',')
			}
			if values.IsNull(int(v)) {
				dst = append(dst, "NULL"...)
				continue
			}
			start := len(dst)
			dst = quoteElement(cell(dst, int(v)), start)
		}
		return append(dst, '}')
	}
}

// quoteElement quotes the PostgreSQL array element in dst[start:] if it is empty, spells NULL or has special characters.
func quoteElement(dst []byte, start int) []byte {
	text := string(dst[start:])
	if text != "" && !strings.ContainsAny(text, "{},\"\\ \t\r\n\v\f") && !strings.EqualFold(text, "null") {
		return dst
	}
	dst = append(dst[:start], '"')
	for i := range len(text) {
		if text[i] == '"' || text[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, text[i])
	}
	return append(dst, '"')
}
