package eval

import (
	"errors"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// Casts from VARCHAR, with DuckDB's grammars. They are more lenient than those of loaded files.

const spaces = " \t\n\v\f\r"

// parsable reports whether the engine can cast the strings of x to t. DuckDB knows more time zone names and interval
// units, so for these types only a constant can be checked before the rows are read.
func parsable(x Node, t arrow.DataType) bool {
	c, constant := x.(*ConstNode)
	switch {
	case !schema.IsZoned(t) && t.ID() != arrow.DURATION:
		return true
	case !constant:
		return false
	case schema.IsZoned(t):
		parsed, _ := parseTimestamp(c.V.Strs[0])
		_, known := parsed.utc(nil)
		return known
	}
	_, ok := parseDuration(c.V.Strs[0], t)
	return ok
}

// ParseInto casts a string to the type of out and stores it as row i. It reports whether the string is a valid value.
func ParseInto(out *Vec, i int, text string, zone *time.Location) (ok bool) {
	switch FamilyOf(out.Typ) {
	case Booleans:
		v, ok := booleans[strings.ToLower(text)]
		return ok && isASCII(text) && putBool(out, i, v)
	case Blobs:
		out.Strs[i], ok = parseBlob(text)
		return ok && fitsWidth(out.Typ, out.Strs[i])
	case UUIDs:
		id, ok := schema.ParseUUID([]byte(withoutHyphens(text)))
		out.Strs[i] = string(id[:])
		return ok
	case Numbers:
		return parseNumberInto(out, i, text)
	}
	out.Ints[i], ok = parseTemporal(text, out.Typ, zone)
	return ok
}

var booleans = map[string]bool{
	"true": true, "t": true, "yes": true, "y": true, "1": true,
	"false": false, "f": false, "no": false, "n": false, "0": false,
}

// withoutHyphens removes the hyphens of a UUID, which may be anywhere inside its braces.
func withoutHyphens(text string) string {
	bare := strings.ReplaceAll(text, "-", "")
	if strings.HasPrefix(bare, "{") && (text[0] != '{' || text[len(text)-1] != '}') {
		return text
	}
	return bare
}

func parseNumberInto(out *Vec, i int, text string) bool {
	text = strings.TrimLeft(text, spaces)
	if base := baseOf(text); base != 10 && IsInteger(out.Typ) {
		digits, ok := withoutSeparators(text[2:], "0123456789abcdefABCDEF")
		v, valid := new(big.Int).SetString(digits, base)
		return ok && valid && !strings.ContainsAny(digits, "+-") && putUnscaled(out, i, v)
	}

	plain, ok := withoutSeparators(strings.TrimRight(text, spaces), decimalDigits)
	switch {
	case !ok:
		return false
	case PhysicalOf(out.Typ) == PhysicalFloat:
		out.Floats[i], ok = parseFloat(plain, max(32, bitsOf(out.Typ)))
		return ok && putFloat(out, i, out.Floats[i])
	case arrow.IsUnsignedInteger(out.Typ.ID()) && strings.HasPrefix(text, "-") && strings.Trim(text[1:], "0") != "":
		return false
	}

	if strings.ContainsAny(plain, "eE") { // DuckDB reads the exponent as an integer, which may end with a point
		plain = strings.TrimSuffix(plain, ".")
	}
	n, ok := ParseNumber(plain)
	return ok && (IsInteger(out.Typ) || mantissaFits(plain, out.Typ)) &&
		putUnscaled(out, i, n.rounded(ScaleOf(out.Typ)))
}

const decimalDigits = "0123456789"

// baseOf returns 16 for the prefix 0x, 2 for 0b, and else 10.
func baseOf(text string) int {
	switch strings.ToLower(text[:min(2, len(text))]) {
	case "0x":
		return 16
	case "0b":
		return 2
	}
	return 10
}

// withoutSeparators removes the underscores of 1_000, and reports whether each of them is between two digits.
func withoutSeparators(text, digits string) (string, bool) {
	isDigit := func(i int) bool { return 0 <= i && i < len(text) && strings.IndexByte(digits, text[i]) >= 0 }
	for i := range len(text) {
		if text[i] == '_' && (!isDigit(i-1) || !isDigit(i+1)) {
			return "", false
		}
	}
	return strings.ReplaceAll(text, "_", ""), true
}

// mantissaFits reports whether the decimal type t holds the digits before the point. DuckDB checks that before the
// exponent.
func mantissaFits(text string, t arrow.DataType) bool {
	whole := strings.TrimLeft(text, "+-0")
	return int32(len(whole)-len(strings.TrimLeft(whole, decimalDigits))) <= digitsOf(t)-ScaleOf(t)
}

// parseFloat parses a decimal float, nan or infinity. A number beyond the range is infinite.
func parseFloat(text string, bits int) (float64, bool) {
	text, negative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	if strings.ContainsAny(text, "xX") || strings.IndexAny(text, "+-") == 0 {
		return 0, false
	}

	f, err := strconv.ParseFloat(text, bits)
	if negative {
		f = -f
	}
	return f, err == nil || errors.Is(err, strconv.ErrRange)
}
