package pgfunc

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
)

// The SQL types that Go lacks. Dates and times have the same layout as in DuckDB.
type (
	// Numeric is an exact number, such as -1.50.
	Numeric string
	// JSON is a valid document.
	JSON string
	// JSONB has the same SQL type as JSON. A function normalizes it.
	JSONB string
	// Date counts the days since 1970.
	Date int32
	// Time counts the microseconds since midnight.
	Time int64
	// Timestamp counts the microseconds since 1970.
	Timestamp int64
	// TimestampTZ counts the microseconds since 1970 in UTC.
	TimestampTZ int64
)

// Interval is a span of time.
type Interval struct {
	Months, Days int32
	Micros       int64
}

// Record is a row, a struct or a map.
type Record struct {
	Names  []any
	Values []any
}

// textOf returns a value as PostgreSQL prints it. Null is empty.
func textOf(zone *time.Location, v any) string {
	shortest := value.Style{ExtraFloatDigits: 1}
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)[:1]
	case float32:
		return string(shortest.AppendFloat(nil, float64(v), 32))
	case float64:
		return string(shortest.AppendFloat(nil, v, 64))
	case []byte:
		return `\x` + hex.EncodeToString(v)
	case Date:
		return string(value.AppendDate(nil, arrow.Date32(v)))
	case Time:
		return string(schema.AppendHours(nil, 1000*int64(v)))
	case Timestamp:
		return string(value.AppendTimestamp(nil, int64(v), nil))
	case TimestampTZ:
		return string(value.AppendTimestamp(nil, int64(v), zone))
	case Interval:
		span := arrow.MonthDayNanoInterval{Months: v.Months, Days: v.Days, Nanoseconds: 1000 * v.Micros}
		return string(value.AppendIntervalText(nil, span))
	case []any:
		return arrayText(zone, v)
	case Record:
		return recordText(zone, v)
	}
	return fmt.Sprint(v)
}

// castText is like textOf, for a cast to text.
func castText(zone *time.Location, v any) string {
	if b, ok := v.(bool); ok {
		return strconv.FormatBool(b)
	}
	return textOf(zone, v)
}

func arrayText(zone *time.Location, elements []any) string {
	texts := make([]string, len(elements))
	for i, element := range elements {
		switch element := element.(type) {
		case nil:
			texts[i] = "NULL"
		case []any:
			texts[i] = arrayText(zone, element)
		default:
			texts[i] = string(value.QuoteElement([]byte(textOf(zone, element)), 0))
		}
	}
	return "{" + strings.Join(texts, ",") + "}"
}

var fieldEscapes = strings.NewReplacer(`"`, `""`, `\`, `\\`)

func recordText(zone *time.Location, r Record) string {
	texts := make([]string, len(r.Values))
	for i, field := range r.Values {
		texts[i] = textOf(zone, field)
		if field == "" || strings.ContainsAny(texts[i], `(),"\`+whitespace) {
			texts[i] = `"` + fieldEscapes.Replace(texts[i]) + `"`
		}
	}
	return "(" + strings.Join(texts, ",") + ")"
}

// typeNames has PostgreSQL's names for DuckDB's types, where they differ.
var typeNames = map[string]string{
	`"NULL"`:       "unknown",
	"BLOB":         "bytea",
	"DECIMAL":      "numeric",
	"DOUBLE":       "double precision",
	"FLOAT":        "real",
	"HUGEINT":      "numeric",
	"STRUCT":       "record",
	"TIME":         "time without time zone",
	"TIMESTAMP":    "timestamp without time zone",
	"TIMESTAMP_MS": "timestamp without time zone",
	"TIMESTAMP_S":  "timestamp without time zone",
	"TUPLE":        "record",
	"VARCHAR":      "text",
}

// typeName translates the result of DuckDB's typeof.
func typeName(duckName string) string {
	name := duckName
	if end := strings.IndexAny(name, "(["); end >= 0 {
		name = name[:end]
	}
	name = cmp.Or(typeNames[name], strings.ToLower(name))
	if strings.HasSuffix(duckName, "]") {
		return name + "[]"
	}
	return name
}

var typePattern = cached(maxTemplateBytes, regexp.Compile)

// checkType fails if the result of DuckDB's typeof matches a pattern, and is otherwise true.
func checkType(duckName, pattern string) (bool, error) {
	refused, err := typePattern(pattern)
	if err != nil {
		return false, err
	}
	if refused.MatchString(duckName) {
		return false, unsupported("an operand of type %[1]s needs a translation, but its type could not be determined "+
			"in advance; cast it, as in x::%[1]s", typeName(duckName))
	}
	return true, nil
}
