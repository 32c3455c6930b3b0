package eval

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/schema/tzdb"
)

// TextOf returns a function that formats value i of v like a cast to VARCHAR in UTC.
func TextOf(v *Vec) func(i int) string { return TextIn(v, time.UTC) }

// TextIn is like TextOf in a time zone.
func TextIn(v *Vec, zone *time.Location) func(i int) string {
	switch FamilyOf(v.Typ) {
	case Booleans:
		return func(i int) string { return strconv.FormatBool(v.Bools.Has(i)) }
	case Numbers:
		return numberText(v)
	case Strings:
		return func(i int) string { return v.Strs[i] }
	case Blobs:
		return func(i int) string { return blobText(v.Strs[i]) }
	case UUIDs:
		return func(i int) string { return string(schema.AppendUUID(nil, []byte(v.Strs[i]))) }
	case Opaque:
		return v.Array().ValueStr
	}
	return func(i int) string { return temporalText(v.Typ, v.Ints[i], zone) }
}

func numberText(v *Vec) func(i int) string {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return func(i int) string { return strconv.FormatInt(v.Ints[i], 10) }
	case PhysicalUint:
		return func(i int) string { return strconv.FormatUint(v.Uints[i], 10) }
	case PhysicalFloat:
		return func(i int) string { return floatText(v.Floats[i], v.Typ) }
	}

	return func(i int) string {
		text := schema.DecimalText(v.Decimals()[i], ScaleOf(v.Typ))
		if digitsOf(v.Typ) == ScaleOf(v.Typ) {
			return strings.Replace(text, "0.", ".", 1)
		}
		return text
	}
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
	at := instantIn(t, v)
	switch {
	case isInfinite(t, v) && v > 0:
		return "infinity"
	case isInfinite(t, v):
		return "-infinity"
	case t.ID() == arrow.DATE32:
		return dateText(at)
	case t.ID() == arrow.DURATION:
		return time.Duration(at.sec*1e9 + at.nsec).String()
	case t.ID() != arrow.TIMESTAMP:
		return clockText(at)
	case !schema.IsZoned(t):
		return dateText(at) + " " + clockText(at.timeOfDay())
	}

	offset := time.Unix(at.sec, 0).In(zone).Format("-07:00")
	at.sec += tzdb.OffsetAt(at.sec, zone)
	return dateText(at) + " " + clockText(at.timeOfDay()) + strings.TrimSuffix(offset, ":00")
}

func dateText(at instant) string {
	year, month, day := time.Unix(at.sec, 0).UTC().Date()
	if year < 1 {
		return fmt.Sprintf("%04d-%02d-%02d (BC)", 1-year, month, day)
	}
	return fmt.Sprintf("%04d-%02d-%02d", year, month, day)
}

func clockText(at instant) string {
	return fmt.Sprintf("%02d", at.sec/3600) + time.Unix(at.sec, at.nsec).UTC().Format(":04:05.999999999")
}
