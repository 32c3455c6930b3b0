package convert

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// IsNumber reports whether t is an integer, decimal or float type.
func IsNumber(t arrow.DataType) bool { return isExact(t) || isFloat(t) }

func isExact(t arrow.DataType) bool    { return isInteger(t) || t.ID() == arrow.DECIMAL128 }
func isInteger(t arrow.DataType) bool  { return arrow.IsInteger(t.ID()) || t == Hugeint }
func isFloat(t arrow.DataType) bool    { return arrow.IsFloating(t.ID()) }
func isCalendar(t arrow.DataType) bool { return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP }
func isClock(t arrow.DataType) bool    { return t.ID() == arrow.TIME32 || t.ID() == arrow.TIME64 }
func isLength(t arrow.DataType) bool   { return t.ID() == arrow.DURATION || schema.IsInterval(t) }
func isBinary(t arrow.DataType) bool {
	return t.ID() == arrow.BINARY || t.ID() == arrow.FIXED_SIZE_BINARY
}
func isBytes(t arrow.DataType) bool { return isBinary(t) || schema.IsUUID(t) }

// Parser reads the text of one value. The result may share memory with the text. An error is a reason for [Misfit].
type Parser func(text string) (Value, error)

// Parser returns the parser of a scalar type, or nil for other types.
func (r Rules) Parser(to arrow.DataType) Parser {
	switch {
	case isExact(to):
		return r.exactParser(to)
	case isFloat(to):
		return r.floatParser(to)
	case isCalendar(to):
		return r.calendarParser(to)
	case isClock(to):
		return r.clockParser(to)
	case to.ID() == arrow.DURATION:
		return r.durationParser(to)
	case schema.IsInterval(to):
		return r.parseInterval
	case to.ID() == arrow.BOOL:
		return r.Dialect.parseBool
	case isBinary(to):
		return r.Dialect.binaryParser(to)
	case schema.IsUUID(to):
		return r.Dialect.parseUUID
	case schema.IsJSON(to):
		return func(text string) (Value, error) { return Text(text), schema.CheckJSON(bytesView(text)) }
	case to.ID() == arrow.STRING:
		return parseString
	}
	return nil
}

// Appender returns a function that parses a text and appends the value to b, which must have a scalar type. The
// function always appends exactly one value, which is null after an error, and does not keep the text.
func (r Rules) Appender(b array.Builder) func(text []byte) error {
	to := b.Type()
	parse := r.Parser(to)
	write := WriterOf(b)
	return func(text []byte) error {
		v, err := parse(stringView(text))
		if err != nil {
			b.AppendNull()
			return Misfit(stringView(text), to, err)
		}
		write(v)
		return nil
	}
}

// Func converts one value. An error is a reason for [Misfit].
type Func func(Value) (Value, error)

// Func returns the conversion between two scalar types, or nil if the mode has none. For the text of a value, see
// [Printer].
func (r Rules) Func(from, to arrow.DataType) Func {
	switch {
	case from.ID() == arrow.STRING:
		parse := r.Parser(to)
		if parse == nil {
			return nil
		}
		return func(v Value) (Value, error) { return parse(v.text) }
	case IsNumber(from) && IsNumber(to):
		return r.numberFunc(from, to)
	case from.ID() == arrow.BOOL && IsNumber(to) && r.Mode != Exact:
		return r.numberFunc(arrow.PrimitiveTypes.Int8, to)
	case isFloat(from) && to.ID() == arrow.BOOL && r.Mode != Exact:
		return func(v Value) (Value, error) { return Bool(v.Float() != 0), nil }
	case isExact(from) && to.ID() == arrow.BOOL && r.Mode != Exact:
		return func(v Value) (Value, error) { return Bool(v != Int(0)), nil }
	case isBytes(from) && isBytes(to):
		return func(v Value) (Value, error) { return v, checkWidth(v.text, to) }
	case from.ID() == arrow.BINARY && to.ID() == arrow.STRING && r.Mode == Exact:
		return func(v Value) (Value, error) { return parseString(v.text) }
	case isLength(from) && isLength(to):
		return r.lengthFunc(from, to)

	// Parquet and Iceberg store these two types as integers.
	case from.ID() == arrow.INT64 && to.ID() == arrow.DURATION:
		return func(v Value) (Value, error) { return v, nil }
	case from.ID() == arrow.INT64 && arrow.TypeEqual(to, arrow.FixedWidthTypes.Time64ns):
		return func(v Value) (Value, error) { return v, unless(v.Uint() <= nanosPerDay, ErrRange) }
	}
	return r.timeFunc(from, to)
}
