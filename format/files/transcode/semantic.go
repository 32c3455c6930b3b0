package transcode

import (
	"bytes"
	"regexp"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// Semantic is the meaning of an integer or string in a schema of Kafka Connect or Debezium.
type Semantic struct {
	Declared    arrow.DataType
	hasInfinity bool                // PostgreSQL's infinity arrives as an extreme integer
	rewrite     func([]byte) []byte // gives a string the syntax of the declared type; may be nil
}

// VariableDecimal is the name of Debezium's record for a decimal with its own scale.
const VariableDecimal = "io.debezium.data.VariableScaleDecimal"

const connectTimestamp = "org.apache.kafka.connect.data.Timestamp"

var integerSemantics = map[string]Semantic{
	"org.apache.kafka.connect.data.Date": {Declared: arrow.FixedWidthTypes.Date32, hasInfinity: true},
	"org.apache.kafka.connect.data.Time": {Declared: arrow.FixedWidthTypes.Time32ms},
	connectTimestamp:                     {Declared: arrow.FixedWidthTypes.Timestamp_ms},
	"io.debezium.time.Date":              {Declared: arrow.FixedWidthTypes.Date32, hasInfinity: true},
	"io.debezium.time.Time":              {Declared: arrow.FixedWidthTypes.Time32ms},
	"io.debezium.time.MicroTime":         {Declared: arrow.FixedWidthTypes.Time64us},
	"io.debezium.time.NanoTime":          {Declared: arrow.FixedWidthTypes.Time64ns},
	"io.debezium.time.Timestamp":         {Declared: &arrow.TimestampType{Unit: arrow.Millisecond}, hasInfinity: true},
	"io.debezium.time.MicroTimestamp":    {Declared: &arrow.TimestampType{Unit: arrow.Microsecond}, hasInfinity: true},
	"io.debezium.time.NanoTimestamp":     {Declared: &arrow.TimestampType{Unit: arrow.Nanosecond}, hasInfinity: true},
	"io.debezium.time.MicroDuration":     {Declared: arrow.FixedWidthTypes.Duration_us},
	"io.debezium.time.NanoDuration":      {Declared: arrow.FixedWidthTypes.Duration_ns},
}

var stringSemantics = map[string]Semantic{
	"io.debezium.time.ZonedTimestamp": {Declared: arrow.FixedWidthTypes.Timestamp_us},
	"io.debezium.time.IsoDate":        {Declared: arrow.FixedWidthTypes.Date32, rewrite: WithoutZone},
	"io.debezium.time.IsoTime":        {Declared: arrow.FixedWidthTypes.Time64us, rewrite: WithoutZone},
	"io.debezium.time.IsoTimestamp":   {Declared: &arrow.TimestampType{Unit: arrow.Microsecond}, rewrite: WithoutZone},
	"io.debezium.time.Interval":       {Declared: schema.Interval, rewrite: IntervalText},
	"io.debezium.data.Uuid":           {Declared: schema.UUID},
	"io.debezium.data.Json":           {Declared: QuotedJSON},
}

// SemanticOf returns the meaning of a named Avro or Kafka Connect type. Other named types have the meaning of their
// base type.
func SemanticOf(name, base string, debezium bool) (s Semantic, ok bool) {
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

// WriteInteger writes the value that an integer stands for.
func (s Semantic) WriteInteger(w *Writer, v int64) {
	switch {
	case !s.hasInfinity:
		w.Integer(s.Declared, v)
	case s.Declared.ID() == arrow.DATE32 && (v > maxFiniteDays || v < -maxFiniteDays):
		w.Raw(`"infinite"`) // no column accepts this text; the number may have overflowed, so its sign is in doubt
	case v > maxFiniteTimestamp:
		w.Raw(`"infinity"`)
	case v < -maxFiniteTimestamp:
		w.Raw(`"-infinity"`)
	default:
		w.Integer(s.Declared, v)
	}
}

// WriteString writes the value that a string stands for.
func (s Semantic) WriteString(w *Writer, text []byte) error {
	if s.rewrite != nil {
		text = s.rewrite(text)
	}
	return w.Text(text)
}

// WithoutZone removes the Z that time.precision.mode=isostring appends to values without a zone.
func WithoutZone(text []byte) []byte { return bytes.TrimSuffix(text, []byte("Z")) }

var isoInterval = regexp.MustCompile(`^P(-?\d+)Y(-?\d+)M(-?\d+)DT(-?\d+)H(-?\d+)M(-?[\d.]+)S$`)

// IntervalText rewrites P1Y2M3DT4H5M6.5S. Debezium always sends all six parts.
func IntervalText(text []byte) []byte {
	return isoInterval.ReplaceAll(text, []byte("$1 years $2 months $3 days $4 hours $5 minutes $6 seconds"))
}
