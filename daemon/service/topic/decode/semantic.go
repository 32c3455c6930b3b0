package decode

import (
	"bytes"
	"regexp"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/format/files/source"
)

// semantic is the meaning of an integer or string in a schema of Kafka Connect or Debezium.
type semantic struct {
	declared    arrow.DataType
	hasInfinity bool                // PostgreSQL's infinity arrives as an extreme integer
	rewrite     func([]byte) []byte // gives a string the syntax of the declared type; may be nil
}

// Semantic types that are not integers or strings.
const (
	connectDecimal  = "org.apache.kafka.connect.data.Decimal"
	variableDecimal = "io.debezium.data.VariableScaleDecimal"
)

const connectTimestamp = "org.apache.kafka.connect.data.Timestamp"

var integerSemantics = map[string]semantic{
	"org.apache.kafka.connect.data.Date": {declared: arrow.FixedWidthTypes.Date32, hasInfinity: true},
	"org.apache.kafka.connect.data.Time": {declared: arrow.FixedWidthTypes.Time32ms},
	connectTimestamp:                     {declared: arrow.FixedWidthTypes.Timestamp_ms},
	"io.debezium.time.Date":              {declared: arrow.FixedWidthTypes.Date32, hasInfinity: true},
	"io.debezium.time.Time":              {declared: arrow.FixedWidthTypes.Time32ms},
	"io.debezium.time.MicroTime":         {declared: arrow.FixedWidthTypes.Time64us},
	"io.debezium.time.NanoTime":          {declared: arrow.FixedWidthTypes.Time64ns},
	"io.debezium.time.Timestamp":         {declared: &arrow.TimestampType{Unit: arrow.Millisecond}, hasInfinity: true},
	"io.debezium.time.MicroTimestamp":    {declared: &arrow.TimestampType{Unit: arrow.Microsecond}, hasInfinity: true},
	"io.debezium.time.NanoTimestamp":     {declared: &arrow.TimestampType{Unit: arrow.Nanosecond}, hasInfinity: true},
	"io.debezium.time.MicroDuration":     {declared: arrow.FixedWidthTypes.Duration_us},
	"io.debezium.time.NanoDuration":      {declared: arrow.FixedWidthTypes.Duration_ns},
}

var stringSemantics = map[string]semantic{
	"io.debezium.time.ZonedTimestamp": {declared: arrow.FixedWidthTypes.Timestamp_us},
	"io.debezium.time.IsoDate":        {declared: arrow.FixedWidthTypes.Date32, rewrite: withoutZone},
	"io.debezium.time.IsoTime":        {declared: arrow.FixedWidthTypes.Time64us, rewrite: withoutZone},
	"io.debezium.time.IsoTimestamp":   {declared: &arrow.TimestampType{Unit: arrow.Microsecond}, rewrite: withoutZone},
	"io.debezium.time.Interval":       {declared: schema.Interval, rewrite: intervalText},
	"io.debezium.data.Uuid":           {declared: schema.UUID},
	"io.debezium.data.Json":           {declared: source.QuotedJSON},
}

// semanticOf returns the meaning of a named Avro or Kafka Connect type. Other named types have the meaning of their
// base type.
func semanticOf(name, base string, debezium bool) (s semantic, ok bool) {
	if debezium && name == connectTimestamp { // Debezium uses it for columns without a zone
		name = "io.debezium.time.Timestamp"
	}
	switch base {
	case "int", "long", "int32", "int64":
		s, ok = integerSemantics[name]
	case "string":
		s, ok = stringSemantics[name]
	}
	return s, ok
}

// Debezium sends integers beyond these limits for PostgreSQL's infinity and -infinity.
const (
	maxFiniteDays      = 2_145_042_905 // 5874897-12-31
	maxFiniteTimestamp = 9_223_372_036_825_200_000 - 1
)

func (s semantic) writeInteger(w *writer, v int64) {
	switch {
	case !s.hasInfinity:
		w.integer(s.declared, v)
	case s.declared.ID() == arrow.DATE32 && (v > maxFiniteDays || v < -maxFiniteDays):
		w.raw(`"infinite"`) // no column accepts this text; the number may have overflowed, so its sign is in doubt
	case v > maxFiniteTimestamp:
		w.raw(`"infinity"`)
	case v < -maxFiniteTimestamp:
		w.raw(`"-infinity"`)
	default:
		w.integer(s.declared, v)
	}
}

func (s semantic) writeString(w *writer, text []byte) error {
	if s.rewrite != nil {
		text = s.rewrite(text)
	}
	return w.text(text)
}

// withoutZone removes the Z that time.precision.mode=isostring appends to values without a zone.
func withoutZone(text []byte) []byte { return bytes.TrimSuffix(text, []byte("Z")) }

var isoInterval = regexp.MustCompile(`^P(-?\d+)Y(-?\d+)M(-?\d+)DT(-?\d+)H(-?\d+)M(-?[\d.]+)S$`)

// intervalText rewrites P1Y2M3DT4H5M6.5S. Debezium always sends all six parts.
func intervalText(text []byte) []byte {
	return isoInterval.ReplaceAll(text, []byte("$1 years $2 months $3 days $4 hours $5 minutes $6 seconds"))
}
