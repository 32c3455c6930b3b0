package value

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
)

// Rules returns the rules by which the port converts a client's values. zone is the session's time zone.
func Rules(zone *time.Location) convert.Rules {
	return convert.Rules{Mode: convert.Assign, Dialect: convert.PostgreSQL, Zone: zone}
}

// DateOrder returns the order of fields in a value of the setting DateStyle, such as "ISO, MDY".
func DateOrder(dateStyle string) convert.DateOrder {
	return convert.DateOrder(strings.TrimPrefix(dateStyle, "ISO, "))
}

// Decoder collects values in PostgreSQL's text or binary format, and assigns them to a type.
type Decoder struct {
	oid    uint32 // of the values, or of their elements if they are arrays
	format int16
	rules  convert.Rules
	target arrow.DataType

	builder    array.Builder // has strings for numerics in the binary format, and for nested values in the text format
	appendText func([]byte) error
}

// NewDecoder returns a decoder for a column of type t, whose values the client sends as TypeOf(t).
func NewDecoder(t arrow.DataType, format int16, rules convert.Rules) *Decoder {
	return newDecoder(TypeOf(t).OID, t, format, rules)
}

func newDecoder(oid uint32, t arrow.DataType, format int16, rules convert.Rules) *Decoder {
	d := &Decoder{oid: elementOf(oid), format: format, rules: rules, target: t}
	if format == BinaryFormat {
		sent := decodedType(d.oid)
		for ; IsArray(oid) && t.ID() == arrow.LIST; t = t.(*arrow.ListType).Elem() {
			sent = arrow.ListOf(sent)
		}
		d.builder = array.NewBuilder(memory.DefaultAllocator, sent)
		return d
	}

	switch {
	case arrow.IsNested(t.ID()):
		t = arrow.BinaryTypes.String
	case t.ID() == arrow.FIXED_SIZE_BINARY: // Finish limits the memory of wide nulls
		t = arrow.BinaryTypes.Binary
	}
	d.builder = array.NewBuilder(memory.DefaultAllocator, t)
	d.appendText = d.rules.Appender(d.builder)
	return d
}

// Append decodes a value; nil is null. After an error, the decoder must be discarded.
func (d *Decoder) Append(sent []byte) error {
	err := d.append(d.builder, sent)
	if err == nil || d.format != BinaryFormat {
		return badInput(err)
	}

	name := nameOf(d.oid)
	if d.builder.Type().ID() == arrow.LIST {
		name += "[]"
	}
	switch {
	case errors.Is(err, errBinary):
		return fault.Errorf(fault.Unsupported, "the binary format of type %s is not supported", name).
			WithHint("send the value as text")
	case errors.Is(err, convert.ErrRange):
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
	converted, err := assign(d.rules, decoded, d.target)
	for i := 0; err != nil && i < decoded.Len(); i++ {
		if _, err := assign(d.rules, array.NewSlice(decoded, int64(i), int64(i+1)), d.target); err != nil {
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
	errLength   = errors.New("incorrect binary data length")
	errEncoding = errors.New("invalid UTF-8")
	errBinary   = errors.New("no binary format")
)

func (d *Decoder) append(b array.Builder, sent []byte) error {
	list, isList := b.(*array.ListBuilder)
	switch {
	case sent == nil:
		b.AppendNull()
		return nil
	case d.format != BinaryFormat:
		return d.appendText(sent)
	case isList:
		return d.appendBinaryArray(list, sent)
	}
	return d.appendBinary(b, sent)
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
		return add(b)(timeFromBinary(int64(order.Uint64(v))))
	case *array.TimestampBuilder:
		return add(b)(timestampFromBinary(int64(order.Uint64(v))))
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
	case JSON, JSONB: // a jsonb column is stored as JSON
		v = bytes.TrimPrefix(v, []byte{1}) // the format version
	}
	if !utf8.Valid(v) {
		return errEncoding
	}
	b.BinaryBuilder.Append(v)
	return nil
}

// add returns a function that appends a parser's result to b, and passes on its error.
func add[T any](b interface{ Append(T) }) func(T, error) error {
	return func(v T, err error) error {
		b.Append(v)
		return err
	}
}

// ParseBool parses PostgreSQL's spellings of true and false.
func ParseBool(text string) (bool, error) {
	v, err := Rules(nil).Parser(arrow.FixedWidthTypes.Boolean)(text)
	return v.Bool(), err
}

// ParseBytea parses the hex format of bytea, \x00ff, and its escape format, a\000\\.
func ParseBytea(text []byte) ([]byte, error) {
	v, err := Rules(nil).Parser(arrow.BinaryTypes.Binary)(string(text))
	return []byte(v.Text()), err
}

// decodedType returns the type into which values of a scalar type are decoded.
func decodedType(oid uint32) arrow.DataType {
	if t := types[oid].decoded; t != nil {
		return t
	}
	return arrow.BinaryTypes.String
}

func assign(rules convert.Rules, values arrow.Array, to arrow.DataType) (arrow.Array, error) {
	assigned, err := rules.Array(memory.DefaultAllocator, values, to)
	return assigned, badInput(err)
}

// badInput returns the error of a conversion, which may be nil, as an error in the client's input.
func badInput(err error) error {
	if err == nil {
		return nil
	}
	return fault.Errorf(fault.BadInput, "%w", err)
}
