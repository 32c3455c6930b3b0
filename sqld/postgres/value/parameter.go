package value

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Literal converts a parameter to an SQL literal that both Tarn and DuckDB accept. A nil value is NULL.
func Literal(oid uint32, format int16, value []byte) (string, error) {
	if value == nil {
		return "NULL", nil
	}

	text := string(value)
	if format == BinaryFormat {
		var err error
		text, err = binaryText(oid, value)
		if err != nil {
			return "", err
		}
	}

	if element, ok := elements[oid]; ok {
		return arrayLiteral(element, text)
	}
	return literal(oid, text)
}

var (
	integer = regexp.MustCompile(`^[+-]?[0-9]+$`)
	decimal = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)$`)
	float   = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?$`)
)

// literal formats text as a literal of a type. Types without their own literal syntax become strings, which are coerced to the
// type of the column they are used with.
func literal(oid uint32, text string) (string, error) {
	trimmed := strings.TrimSpace(text)
	switch oid {
	case Bool:
		return boolLiteral(trimmed)
	case Int2, Int4, Int8, OID:
		return number(integer, trimmed, "an integer", "")
	case Numeric:
		return number(decimal, trimmed, "a number", "")
	case Float4, Float8:
		if strings.ContainsAny(trimmed, "eE") {
			return number(float, trimmed, "a number", "")
		}
		if decimal.MatchString(trimmed) {
			return number(decimal, trimmed, "a number", "e0")
		}
		return "CAST(" + Quote(trimmed) + " AS DOUBLE)", nil // NaN, Infinity
	case Date:
		return "DATE " + Quote(trimmed), nil
	case Timestamp:
		return "TIMESTAMP " + Quote(offset.ReplaceAllString(trimmed, "$1")), nil
	case TimestampTZ:
		return instant(trimmed), nil
	case Interval:
		return intervalLiteral(trimmed), nil
	case Bytea:
		return "from_hex(" + Quote(strings.TrimPrefix(text, `\x`)) + ")", nil
	}
	return Quote(text), nil
}

// number validates a numeric parameter and returns it as an unquoted SQL literal. Parentheses keep a minus sign from merging
// with adjacent operators.
func number(form *regexp.Regexp, text, want, suffix string) (string, error) {
	if !form.MatchString(text) {
		return "", invalid(text, want)
	}
	text = strings.TrimPrefix(text, "+") + suffix
	if strings.HasPrefix(text, "-") {
		return "(" + text + ")", nil
	}
	return text, nil
}

func invalid(text, want string) error {
	return fault.Errorf(fault.BadInput, "parameter %.80q is not %s", text, want)
}

func boolLiteral(text string) (string, error) {
	switch strings.ToLower(text) {
	case "t", "true", "1", "on", "yes", "y":
		return "TRUE", nil
	case "f", "false", "0", "off", "no", "n":
		return "FALSE", nil
	}
	return "", invalid(text, "a bool")
}

// Quote returns text as an SQL string literal.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// offset finds the time and the offset in 2024-05-06 07:08:09+02. PostgreSQL ignores the offset of a timestamp without
// a zone.
var offset = regexp.MustCompile(`^([0-9]+-[0-9]+-[0-9]+[ T][0-9]+:[0-9:.]+) ?(?:Z|[+-][0-9:]+)$`)

// HasOffset reports whether the text of a parameter is a time with an offset.
func HasOffset(text []byte) bool { return offset.Match(text) }

// InBraces reports whether the text of a parameter may be an array, such as {a,b}.
func InBraces(text []byte) bool {
	return len(text) > 1 && text[0] == '{' && text[len(text)-1] == '}'
}

// instant converts a timestamptz parameter to a TIMESTAMP literal in UTC, because DuckDB ignores the offset in such a literal.
func instant(text string) string {
	t, err := schema.ParseTimestamp([]byte(text), schema.LiteralSyntax)
	if err != nil || !t.Zoned {
		return Quote(text)
	}
	return "TIMESTAMP " + Quote(time.Unix(t.Unix(), t.Clock.Nanos).UTC().Format("2006-01-02 15:04:05.999999"))
}

// binaryText returns the text form of a binary value.
func binaryText(oid uint32, v []byte) (string, error) {
	if _, ok := elements[oid]; ok {
		return arrayFromBinary(v)
	}
	if size, ok := sizes[oid]; ok && int(size) != len(v) {
		return "", fault.Errorf(fault.BadInput, "a binary parameter of type %d has %d bytes; expected %d", oid, len(v), size)
	}

	switch oid {
	case Bool:
		return strconv.FormatBool(v[0] != 0), nil
	case Int2:
		return strconv.Itoa(int(int16(order.Uint16(v)))), nil
	case Int4:
		return strconv.Itoa(int(int32(order.Uint32(v)))), nil
	case OID:
		return strconv.FormatUint(uint64(order.Uint32(v)), 10), nil
	case Int8:
		return strconv.FormatInt(int64(order.Uint64(v)), 10), nil
	case Float4:
		return string(appendFloat(nil, float64(math.Float32frombits(order.Uint32(v))), 32)), nil
	case Float8:
		return string(appendFloat(nil, math.Float64frombits(order.Uint64(v)), 64)), nil
	case Numeric:
		return numericText(v)
	case UUID:
		return string(schema.AppendUUID(nil, v)), nil
	case Bytea:
		return fmt.Sprintf("%x", v), nil
	case Date:
		return time.Unix((int64(int32(order.Uint32(v)))+epochDays)*86400, 0).UTC().Format(time.DateOnly), nil
	case Time:
		return time.UnixMicro(int64(order.Uint64(v))).UTC().Format("15:04:05.999999"), nil
	case Timestamp:
		return time.UnixMicro(int64(order.Uint64(v)) + epochMicros).UTC().Format("2006-01-02 15:04:05.999999"), nil
	case TimestampTZ:
		return time.UnixMicro(int64(order.Uint64(v)) + epochMicros).UTC().Format("2006-01-02 15:04:05.999999Z07:00"), nil
	case Interval:
		return intervalFromBinary(v), nil
	case 0, Unknown, Text, Varchar, JSON:
		return string(v), nil
	}
	return "", fault.Errorf(fault.Unsupported, "binary parameters of type %d are not supported", oid).WithHint("send the parameter as text")
}

// numericText converts a binary PostgreSQL numeric to text.
func numericText(v []byte) (string, error) {
	if len(v) < 8 || len(v) != 8+2*int(order.Uint16(v)) {
		return "", fault.Errorf(fault.BadInput, "a binary numeric parameter has an invalid length")
	}

	weight := int(int16(order.Uint16(v[2:])))
	sign := order.Uint16(v[4:])
	scale := int(order.Uint16(v[6:]))
	if sign != 0 && sign != negative || weight > 16 || weight < -16 || scale > 64 {
		return "", fault.Errorf(fault.BadInput, "a binary numeric parameter is not a number of at most 38 digits")
	}

	group := func(i int) uint16 {
		if i < 0 || 8+2*i >= len(v) {
			return 0
		}
		return order.Uint16(v[8+2*i:])
	}

	whole := ""
	for i := 0; i <= weight; i++ {
		whole += fmt.Sprintf("%04d", group(i))
	}

	var b strings.Builder
	if sign == negative {
		b.WriteByte('-')
	}
	b.WriteString(cmp.Or(strings.TrimLeft(whole, "0"), "0"))
	if scale > 0 {
		b.WriteByte('.')
	}
	for i := 1; scale > 0; i++ {
		digits := fmt.Sprintf("%04d", group(weight+i))
		b.WriteString(digits[:min(scale, 4)])
		scale -= 4
	}
	return b.String(), nil
}

// Sample returns a placeholder literal of a type, with which a node can describe a statement's result before the parameters are
// bound.
func Sample(oid uint32) string {
	if element, ok := elements[oid]; ok {
		return "[" + Sample(element) + "]"
	}

	text, ok := samples[oid]
	if !ok {
		return "NULL"
	}
	if literal, err := Literal(oid, TextFormat, []byte(text)); err == nil {
		return literal
	}
	return "NULL"
}

var samples = map[uint32]string{
	Bool: "t", Int2: "1", Int4: "1", Int8: "1", OID: "1", Float4: "1", Float8: "1", Numeric: "1", Text: "", Varchar: "", Bytea: "",
	Date: "2000-01-01", Timestamp: "2000-01-01", TimestampTZ: "2000-01-01", Interval: "1 day", UUID: "00000000-0000-0000-0000-000000000000",
}
