package convert

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// Printer returns a function that formats the values of a scalar type as DuckDB casts them to VARCHAR.
func Printer(t arrow.DataType, zone *time.Location) func(Value) string {
	switch {
	case t.ID() == arrow.BOOL:
		return func(v Value) string { return strconv.FormatBool(v.Bool()) }
	case t.ID() == arrow.UINT64:
		return func(v Value) string { return strconv.FormatUint(v.Uint(), 10) }
	case arrow.IsInteger(t.ID()):
		return func(v Value) string { return strconv.FormatInt(v.Int(), 10) }
	case t.ID() == arrow.DECIMAL128:
		return func(v Value) string { return decimalText(v.Decimal(), t.(*arrow.Decimal128Type)) }
	case isFloat(t):
		return func(v Value) string { return floatText(v.Float(), t) }
	case isBinary(t):
		return func(v Value) string { return blobText(v.text) }
	case schema.IsUUID(t):
		return func(v Value) string { return string(schema.AppendUUID(nil, bytesView(v.text))) }
	case schema.IsInterval(t):
		return func(v Value) string {
			i := v.Interval()
			return string(schema.AppendInterval(nil, int64(i.Months), int64(i.Days), i.Nanoseconds))
		}
	case isCalendar(t), isClock(t), t.ID() == arrow.DURATION:
		return func(v Value) string { return temporalText(t, v.Int(), zone) }
	}
	return Value.Text
}

func decimalText(v decimal128.Num, t *arrow.Decimal128Type) string {
	text := schema.DecimalText(v, t.Scale)
	if t.Precision == t.Scale {
		return strings.Replace(text, "0.", ".", 1)
	}
	return text
}

// blobText formats bytes as BLOB text.
func blobText(bytes string) string {
	var text strings.Builder
	for _, b := range []byte(bytes) {
		if b < ' ' || b > '~' || strings.IndexByte(`\'"`, b) >= 0 {
			fmt.Fprintf(&text, `\x%02X`, b)
		} else {
			text.WriteByte(b)
		}
	}
	return text.String()
}

// floatText returns the shortest text that parses as f, with a decimal point or an exponent.
func floatText(f float64, t arrow.DataType) string {
	switch {
	case math.IsNaN(f) && math.Signbit(f):
		return "-nan"
	case math.IsNaN(f) || math.IsInf(f, 0):
		return strings.ToLower(strings.TrimPrefix(fmt.Sprint(f), "+"))
	case t.ID() != arrow.FLOAT64:
		f = shortestSingle(float32(f))
	}

	if f != 0 && (math.Abs(f) < 1e-4 || math.Abs(f) >= 1e16) {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	text := strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// shortestSingle returns the double with the shortest digits that identify f. If there is a tie, as for 225.671875, or
// if the digits are exactly between two floats, DuckDB's Grisu algorithm gives up, and prints f as a double.
func shortestSingle(f float32) float64 {
	exact := float64(f)
	shortest, _ := strconv.ParseFloat(strconv.FormatFloat(exact, 'e', -1, 32), 64)
	length := len(significand(shortest, -1))

	const allDigits = 160 // of a float, or of the midpoint between two floats
	if digits := significand(exact, allDigits); len(digits) == length+1 && digits[length] == '5' {
		return exact
	}
	for _, toward := range []float32{0, 2 * f} {
		midpoint := (exact + float64(math.Nextafter32(f, toward))) / 2
		if n := len(significand(midpoint, allDigits)); n < length || (n == length && midpoint == shortest) {
			return exact
		}
	}
	return shortest
}

// significand returns the significant digits of f; precision is as in strconv.FormatFloat.
func significand(f float64, precision int) string {
	digits, _, _ := strings.Cut(strconv.FormatFloat(math.Abs(f), 'e', precision, 64), "e")
	return strings.TrimRight(strings.Replace(digits, ".", "", 1), "0")
}

// temporalText formats the value v of the temporal type t.
func temporalText(t arrow.DataType, v int64, zone *time.Location) string {
	of := timeTypeOf(t)
	at := of.instant(v)
	switch {
	case of.isInfinite(v) && v > 0:
		return "infinity"
	case of.isInfinite(v):
		return "-infinity"
	case t.ID() == arrow.DATE32:
		return dateText(at)
	case t.ID() == arrow.DURATION:
		return string(schema.AppendHours(nil, v*of.unit))
	case t.ID() != arrow.TIMESTAMP:
		return clockText(at)
	case !schema.IsZoned(t):
		return dateText(at) + " " + clockText(at.timeOfDay())
	}

	offset := time.Unix(at.Seconds, 0).In(zone).Format("-07:00:00")
	offset = strings.TrimSuffix(offset, ":00")
	at.Seconds += tzdb.OffsetAt(at.Seconds, zone)
	return dateText(at) + " " + clockText(at.timeOfDay()) + strings.TrimSuffix(offset, ":00")
}

func dateText(at Instant) string {
	year, month, day := time.Unix(at.Seconds, 0).UTC().Date()
	if year < 1 {
		return fmt.Sprintf("%04d-%02d-%02d (BC)", 1-year, month, day)
	}
	return fmt.Sprintf("%04d-%02d-%02d", year, month, day)
}

func clockText(at Instant) string {
	return fmt.Sprintf("%02d", at.Seconds/3600) + time.Unix(at.Seconds, at.Nanos).UTC().Format(":04:05.999999999")
}
