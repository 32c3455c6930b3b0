package value

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// Decoder collects values in PostgreSQL's text or binary format into an Arrow array. It never rounds decimals or times.
type Decoder struct {
	oid    uint32 // of the values, or of their elements if they are arrays
	format int16
	zone   *time.Location

	builder array.Builder // its type follows oid; numerics are strings, because each has its own scale
	target  arrow.DataType
	digits  digits
}

// NewDecoder returns a decoder for a column of type t, whose values the client sends as TypeOf(t). zone applies to a
// timestamptz without an offset.
func NewDecoder(t arrow.DataType, format int16, zone *time.Location) *Decoder {
	oid := TypeOf(t).OID
	d := &Decoder{oid: elementOf(oid), format: format, zone: zone, target: t}
	depth := 0
	if IsArray(oid) {
		t = t.(*arrow.ListType).Elem()
		depth = 1
	}
	if t.ID() != arrow.TIMESTAMP && t.ID() != arrow.TIME64 { // these keep their unit
		t = decodedType(d.oid)
	}
	return d.start(listOfDepth(t, depth))
}

// Append decodes a value; nil is null. After an error, the decoder must be discarded.
func (d *Decoder) Append(sent []byte) error {
	err := d.append(d.builder, sent)
	if err == nil {
		return nil
	}

	name := nameOf(d.oid)
	if d.builder.Type().ID() == arrow.LIST {
		name += "[]"
	}
	switch {
	case errors.Is(err, errBinary):
		return fault.Errorf(fault.Unsupported, "the binary format of type %s is not supported", name).
			WithHint("send the value as text")
	case errors.Is(err, strconv.ErrRange):
		return fault.Errorf(fault.BadInput, "value %.80q is out of range for type %s", sent, name).
			WithState(fault.OutOfRange)
	}
	return fault.Errorf(fault.BadInput, "invalid input for type %s: %.80q: %w", name, sent, err)
}

// Finish returns the values in the column's type, and empties the decoder. A value that does not fit is a *RowError.
func (d *Decoder) Finish() (arrow.Array, error) {
	decoded := d.builder.NewArray()
	if arrow.TypeEqual(decoded.DataType(), d.target) {
		return decoded, nil
	}
	converted, err := convert(decoded, d.target)
	for i := 0; err != nil && i < decoded.Len(); i++ {
		if _, err := convert(array.NewSlice(decoded, int64(i), int64(i+1)), d.target); err != nil {
			return nil, &RowError{i, err}
		}
	}
	return converted, err
}

// RowError is the error of one of a Decoder's values.
type RowError struct {
	Row int // from 0
	error
}

// Unwrap returns the value's error.
func (e *RowError) Unwrap() error { return e.error }

var (
	errSyntax    = strconv.ErrSyntax
	errLength    = errors.New("incorrect binary data length")
	errEncoding  = errors.New("invalid UTF-8")
	errPrecision = errors.New("too many fractional digits")
	errBinary    = errors.New("no binary format")
)

func (d *Decoder) append(b array.Builder, sent []byte) error {
	list, isList := b.(*array.ListBuilder)
	switch {
	case sent == nil:
		b.AppendNull()
		return nil
	case isList && d.format == BinaryFormat:
		return d.appendBinaryArray(list, sent)
	case isList:
		return d.appendTextArray(list, sent)
	case d.format == BinaryFormat:
		return d.appendBinary(b, sent)
	}
	return d.appendText(b, sent)
}

func (d *Decoder) appendText(b array.Builder, sent []byte) error {
	switch b := b.(type) {
	case *array.StringBuilder:
		return d.appendString(b, sent)
	case *array.BinaryBuilder:
		return add(b)(ParseBytea(sent))
	}

	text := string(bytes.TrimSpace(sent))
	switch b := b.(type) {
	case *array.BooleanBuilder:
		return add(b)(ParseBool(text))
	case *array.Int16Builder:
		return add(b)(parseInteger[int16](text))
	case *array.Int32Builder:
		return add(b)(parseInteger[int32](text))
	case *array.Int64Builder:
		return add(b)(parseInteger[int64](text))
	case *array.Float32Builder:
		return add(b)(parseFloat[float32](text, 32))
	case *array.Float64Builder:
		return add(b)(parseFloat[float64](text, 64))
	case *array.Date32Builder:
		return add(b)(parseDate(text))
	case *array.Time64Builder:
		return add(b)(parseTime(text, b.Type().(*arrow.Time64Type).Unit))
	case *array.TimestampBuilder:
		return add(b)(parseTimestamp(text, b.Type().(*arrow.TimestampType), d.zone))
	case *array.MonthDayNanoIntervalBuilder:
		return add(b)(parseInterval(text))
	}

	id, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(text, "{}"), "-", ""))
	if err != nil || len(id) != 16 {
		return errSyntax
	}
	return d.appendBinary(b, id)
}

func (d *Decoder) appendBinary(b array.Builder, v []byte) error {
	t, known := types[d.oid]
	switch {
	case !known:
		return errBinary
	case t.size > 0 && int(t.size) != len(v):
		return errLength
	}

	switch b := b.(type) {
	case *array.BooleanBuilder:
		b.Append(v[0] != 0)
	case *array.Int16Builder:
		b.Append(int16(order.Uint16(v)))
	case *array.Int32Builder:
		b.Append(int32(order.Uint32(v)))
	case *array.Int64Builder:
		b.Append(int64(order.Uint64(append(make([]byte, 8-len(v), 8), v...)))) // an oid has 4 bytes
	case *array.Float32Builder:
		b.Append(math.Float32frombits(order.Uint32(v)))
	case *array.Float64Builder:
		b.Append(math.Float64frombits(order.Uint64(v)))
	case *array.BinaryBuilder:
		b.Append(v)
	case *array.ExtensionBuilder:
		b.StorageBuilder().(*array.FixedSizeBinaryBuilder).Append(v)
	case *array.Date32Builder:
		return add(b)(dateFromBinary(int32(order.Uint32(v))))
	case *array.Time64Builder:
		return add(b)(timeFromBinary(int64(order.Uint64(v)), b.Type().(*arrow.Time64Type).Unit))
	case *array.TimestampBuilder:
		return add(b)(timestampFromBinary(int64(order.Uint64(v)), b.Type().(*arrow.TimestampType).Unit))
	case *array.MonthDayNanoIntervalBuilder:
		return add(b)(intervalFromBinary(v))
	case *array.StringBuilder:
		return d.appendBinaryString(b, v)
	}
	return nil
}

func (d *Decoder) appendBinaryString(b *array.StringBuilder, v []byte) error {
	switch d.oid {
	case Numeric:
		v = []byte(numericText(v))
	case JSONB:
		v = bytes.TrimPrefix(v, []byte{1}) // the format version
	}
	return d.appendString(b, v)
}

func (d *Decoder) appendString(b *array.StringBuilder, text []byte) error {
	switch {
	case !utf8.Valid(text):
		return errEncoding
	case d.oid == Numeric:
		return add(b)(d.digits.plain(string(bytes.TrimSpace(text))))
	case (d.oid == JSON || d.oid == JSONB) && schema.CheckJSON(text) != nil:
		return errSyntax
	}
	b.BinaryBuilder.Append(text)
	return nil
}

// add returns a function that appends a parser's result to b, and passes on its error.
func add[T any](b interface{ Append(T) }) func(T, error) error {
	return func(v T, err error) error {
		b.Append(v)
		return err
	}
}

func parseInteger[T int16 | int32 | int64](text string) (T, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if int64(T(n)) != n {
		return 0, strconv.ErrRange
	}
	return T(n), errors.Unwrap(err)
}

func parseFloat[T float32 | float64](text string, bits int) (T, error) {
	f, err := strconv.ParseFloat(text, bits)
	return T(f), errors.Unwrap(err)
}

// ParseBool parses PostgreSQL's spellings of true and false.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
		return true, nil
	case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
		return false, nil
	}
	return false, errSyntax
}

// ParseBytea parses the hex format of bytea, \x00ff, and its escape format, a\000\\.
func ParseBytea(text []byte) ([]byte, error) {
	if digits, isHex := bytes.CutPrefix(text, []byte(`\x`)); isHex {
		return hex.AppendDecode([]byte{}, bytes.Join(bytes.Fields(digits), nil))
	}

	value := []byte{}
	for {
		plain, rest, escaped := bytes.Cut(text, []byte(`\`))
		value = append(value, plain...)
		if !escaped {
			return value, nil
		}
		if bytes.HasPrefix(rest, []byte(`\`)) {
			value = append(value, '\\')
			text = rest[1:]
			continue
		}
		code, err := strconv.ParseUint(string(rest[:min(3, len(rest))]), 8, 8)
		if err != nil || len(rest) < 3 {
			return nil, errSyntax
		}
		value = append(value, byte(code))
		text = rest[3:]
	}
}

// decodedType returns the type into which values of a scalar type are decoded.
func decodedType(oid uint32) arrow.DataType {
	if t := types[oid].decoded; t != nil {
		return t
	}
	return arrow.BinaryTypes.String
}

// inNanoseconds returns a time or timestamp type with nanosecond precision.
func inNanoseconds(t arrow.DataType) arrow.DataType {
	if stamp, ok := t.(*arrow.TimestampType); ok {
		return &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: stamp.TimeZone}
	}
	return arrow.FixedWidthTypes.Time64ns
}
