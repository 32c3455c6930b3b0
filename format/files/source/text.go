package source

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"unicode/utf8"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/float16"
	"github.com/tarnlake/tarn/api/schema"
)

// cellAppender parses a text cell and appends the value to an Arrow builder. It always appends exactly one value, which
// is null after an error. The error does not name the line or column.
type cellAppender func(text []byte) error

// TextAppender returns a function that parses a database's text like a cell of a CSV file, and appends the value to b.
// Text that the builder's type cannot represent exactly is an error. Unlike in a file, a date or a timestamp may be
// infinite.
func TextAppender(b array.Builder) func(text []byte) error {
	parse := newTextAppender(b, nil)
	switch b := b.(type) {
	case *array.Date32Builder:
		return withInfinity(b.Append, math.MaxInt32, parse)
	case *array.TimestampBuilder:
		return withInfinity(b.Append, math.MaxInt64, parse)
	}
	return parse
}

func withInfinity[T arrow.Date32 | arrow.Timestamp](add func(T), infinity T, parse cellAppender) cellAppender {
	return func(text []byte) error {
		switch string(text) {
		case "infinity":
			add(infinity)
		case "-infinity":
			add(-infinity)
		default:
			return parse(text)
		}
		return nil
	}
}

// newTextAppender returns a function that parses text as the builder's type and appends the value. Nested types are
// parsed as JSON. Non-canonical integers, such as 17850.0, are recorded in s.
func newTextAppender(b array.Builder, s *integerSpelling) cellAppender {
	if add := integerAppender(b); add != nil {
		return s.noting(add)
	}
	t := b.Type()
	switch b := b.(type) {
	case *array.StringBuilder:
		return stringAppender(b)
	case *array.BooleanBuilder:
		return scalar(b, t, parseBool)
	case *array.Float16Builder:
		return scalar(b, t, parseFloat16)
	case *array.Float32Builder:
		return scalar(b, t, func(text []byte) (float32, bool) {
			v, ok := parseFloat(text, 32)
			return float32(v), ok
		})
	case *array.Float64Builder:
		return scalar(b, t, func(text []byte) (float64, bool) { return parseFloat(text, 64) })
	case *array.Decimal128Builder:
		d := t.(*arrow.Decimal128Type)
		return scalar(b, t, func(text []byte) (decimal128.Num, bool) {
			return parseDecimal(text, d.Precision, d.Scale)
		})
	case *array.BinaryBuilder:
		return scalar(b, t, parseHex)
	case *array.FixedSizeBinaryBuilder:
		return scalar(b, t, fixedHex(t.(*arrow.FixedSizeBinaryType).ByteWidth))
	case *array.ExtensionBuilder:
		if schema.IsJSON(t) {
			return documentAppender(b.StorageBuilder().(*array.StringBuilder))
		}
		return uuidAppender(b)
	case *array.MonthDayNanoIntervalBuilder:
		return scalar(b, t, parseInterval)
	case *array.Date32Builder:
		return scalar(b, t, parseDate)
	case *array.Time32Builder:
		return scalar(b, t, clockParser[arrow.Time32](t.(*arrow.Time32Type).Unit))
	case *array.Time64Builder:
		return scalar(b, t, clockParser[arrow.Time64](t.(*arrow.Time64Type).Unit))
	case *array.DurationBuilder:
		return scalar(b, t, durationParser(t.(*arrow.DurationType).Unit))
	case *array.TimestampBuilder:
		return stampAppender(b, t.(*arrow.TimestampType))
	}
	return jsonTextAppender(b, s)
}

// integerAppender returns the text parser for an integer column, or nil for other types.
func integerAppender(b array.Builder) cellAppender {
	t := b.Type()
	switch b := b.(type) {
	case *array.Int8Builder:
		return scalar(b, t, parseSigned[int8])
	case *array.Int16Builder:
		return scalar(b, t, parseSigned[int16])
	case *array.Int32Builder:
		return scalar(b, t, parseSigned[int32])
	case *array.Int64Builder:
		return scalar(b, t, parseInt64)
	case *array.Uint8Builder:
		return scalar(b, t, parseUnsigned[uint8])
	case *array.Uint16Builder:
		return scalar(b, t, parseUnsigned[uint16])
	case *array.Uint32Builder:
		return scalar(b, t, parseUnsigned[uint32])
	case *array.Uint64Builder:
		return scalar(b, t, parseUint64)
	}
	return nil
}

// scalarBuilder is an Arrow builder for values of type T.
type scalarBuilder[T any] interface {
	Append(T)
	AppendNull()
}

// scalar returns a function that parses a text cell and appends the value to b, or a null if parsing fails.
func scalar[T any](b scalarBuilder[T], t arrow.DataType, parse func([]byte) (T, bool)) cellAppender {
	return func(text []byte) error {
		v, ok := parse(text)
		if !ok {
			b.AppendNull()
			return misfit(text, t)
		}
		b.Append(v)
		return nil
	}
}

// misfit returns the error for a text that is not a valid value of type t.
func misfit(text []byte, t arrow.DataType) error {
	return fmt.Errorf("%s is not of type %s", quoted(text), schema.TypeText(t))
}

// quoted returns text in quotes for a message, cut to a readable length.
func quoted(text []byte) string {
	if len(text) > 60 {
		return fmt.Sprintf("%q…", text[:60])
	}
	return fmt.Sprintf("%q", text)
}

const notUTF8 = "is not valid UTF-8"

func stringAppender(b *array.StringBuilder) cellAppender {
	return func(text []byte) error {
		if !utf8.Valid(text) {
			b.AppendNull()
			return fmt.Errorf("%s %s", quoted(text), notUTF8)
		}
		b.BinaryBuilder.Append(text)
		return nil
	}
}

// parseBool accepts only true and false. 1 and t are rejected, because they may be a number or a letter, and would not
// be written back the same way.
func parseBool(text []byte) (v, ok bool) {
	v = bytes.EqualFold(text, []byte("true"))
	return v, v || bytes.EqualFold(text, []byte("false"))
}

func parseSigned[T int8 | int16 | int32](text []byte) (T, bool) {
	v, ok := parseInt64(text)
	return T(v), ok && int64(T(v)) == v
}

func parseUnsigned[T uint8 | uint16 | uint32](text []byte) (T, bool) {
	v, ok := parseUint64(text)
	return T(v), ok && uint64(T(v)) == v
}

func parseFloat16(text []byte) (float16.Num, bool) {
	v, ok := parseFloat(text, 64)
	n, fits := schema.ToHalf(v)
	return n, ok && fits && roundTrips(schema.HalfFloat(n), text, 32)
}

// parseHex parses the hexadecimal digits of a binary value, optionally after \x or 0x, as databases write
// them.
func parseHex(text []byte) ([]byte, bool) {
	if len(text) >= 2 && (text[0] == '\\' || text[0] == '0') && (text[1] == 'x' || text[1] == 'X') {
		text = text[2:]
	}
	v := make([]byte, hex.DecodedLen(len(text)))
	_, err := hex.Decode(v, text)
	return v, err == nil
}

func fixedHex(width int) func([]byte) ([]byte, bool) {
	return func(text []byte) ([]byte, bool) {
		v, ok := parseHex(text)
		return v, ok && len(v) == width
	}
}

// documentAppender appends valid JSON documents unchanged.
func documentAppender(b *array.StringBuilder) cellAppender {
	return func(text []byte) error {
		if err := schema.CheckJSON(text); err != nil {
			b.AppendNull()
			return err
		}
		b.BinaryBuilder.Append(text)
		return nil
	}
}

// uuidAppender parses UUIDs.
func uuidAppender(b *array.ExtensionBuilder) cellAppender {
	storage := b.StorageBuilder().(*array.FixedSizeBinaryBuilder)
	return scalar(storage, b.Type(), func(text []byte) ([]byte, bool) {
		id, ok := schema.ParseUUID(text)
		return id[:], ok
	})
}

// parseDate parses a date. It accepts a timestamp at midnight.
func parseDate(text []byte) (arrow.Date32, bool) {
	s, err := schema.ParseTimestamp(text, schema.FileSyntax)
	if err != nil {
		return 0, false
	}
	isMidnight := s.Clock == schema.Clock{} && !s.Zoned
	return arrow.Date32(s.Days), isMidnight && int64(int32(s.Days)) == s.Days
}

func clockParser[T arrow.Time32 | arrow.Time64](unit arrow.TimeUnit) func([]byte) (T, bool) {
	perSecond := int64(1e9) / int64(unit.Multiplier())
	return func(text []byte) (T, bool) {
		c, err := schema.ParseClock(text, schema.FileSyntax)
		if err != nil {
			return 0, false
		}
		frac, ok := c.Fraction(unit)
		return T(c.Seconds*perSecond + frac), ok
	}
}

// durationParser parses a whole number, optionally with the unit after it, or an interval without months.
func durationParser(unit arrow.TimeUnit) func([]byte) (arrow.Duration, bool) {
	suffix := []byte(unit.String())
	return func(text []byte) (arrow.Duration, bool) {
		v, ok := parseInt64(bytes.TrimSuffix(text, suffix))
		if !ok {
			v, ok = parseLength(string(text), unit)
		}
		return arrow.Duration(v), ok
	}
}

// stampAppender parses timestamps. For a column with a zone, the text needs an offset, unless the zone is
// UTC. For a column without one, an offset is an error, because the meaning of a time is never guessed.
func stampAppender(b *array.TimestampBuilder, t *arrow.TimestampType) cellAppender {
	utc := readsUTC(t)
	return func(text []byte) error {
		s, err := schema.ParseTimestamp(text, schema.FileSyntax)
		v, fits := s.In(t.Unit)
		switch {
		case err != nil || !fits:
			b.AppendNull()
			return misfit(text, t)
		case s.Zoned && t.TimeZone == "":
			b.AppendNull()
			return fmt.Errorf("%s has an offset; %s has no zone", quoted(text), schema.TypeText(t))
		case !s.Zoned && !utc:
			b.AppendNull()
			return fmt.Errorf("%s has no offset; %s needs one, such as Z or +01:00", quoted(text), schema.TypeText(t))
		}
		b.Append(arrow.Timestamp(v))
		return nil
	}
}

// readsUTC reports whether a timestamp type accepts text without a UTC offset, because the type has no zone or its zone
// is UTC.
func readsUTC(t *arrow.TimestampType) bool {
	switch t.TimeZone {
	case "", "UTC", "Z", "Etc/UTC", "+00:00":
		return true
	}
	return false
}

// bytesView returns the bytes of s without a copy. They must not be changed.
func bytesView(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
