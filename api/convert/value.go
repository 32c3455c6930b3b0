package convert

import (
	"math"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/internal/schema"
)

// Value is one non-null value of a scalar type. It does not record the type, so the caller chooses the accessor. It has
// four words, which the compiler keeps in registers.
type Value struct {
	low  uint64
	high int64
	text string
}

// Int returns an integer, or a date, time, timestamp or duration in the unit of its type.
func Int(v int64) Value { return Value{low: uint64(v), high: v >> 63} }

// Uint returns an unsigned integer.
func Uint(v uint64) Value { return Value{low: v} }

// Decimal returns a decimal with the unscaled value v.
func Decimal(v decimal128.Num) Value { return Value{low: v.LowBits(), high: v.HighBits()} }

// Float returns a float of any width.
func Float(v float64) Value { return Value{low: math.Float64bits(v)} }

// Text returns a string, a JSON document, or the bytes of a binary value or a UUID.
func Text(v string) Value { return Value{text: v} }

// Bool returns a boolean, which equals the integer 0 or 1.
func Bool(v bool) Value {
	if v {
		return Int(1)
	}
	return Int(0)
}

// Interval returns an interval.
func Interval(v arrow.MonthDayNanoInterval) Value {
	return Value{low: uint64(v.Nanoseconds), high: int64(v.Months)<<32 | int64(uint32(v.Days))}
}

// Int is the inverse of the function [Int].
func (v Value) Int() int64 { return int64(v.low) }

// Uint is the inverse of the function [Uint].
func (v Value) Uint() uint64 { return v.low }

// Decimal is the inverse of the function [Decimal]. It also reads integers.
func (v Value) Decimal() decimal128.Num { return decimal128.New(v.high, v.low) }

// Float is the inverse of the function [Float].
func (v Value) Float() float64 { return math.Float64frombits(v.low) }

// Text is the inverse of the function [Text].
func (v Value) Text() string { return v.text }

// Bool is the inverse of the function [Bool].
func (v Value) Bool() bool { return v.low != 0 }

// Interval is the inverse of the function [Interval].
func (v Value) Interval() arrow.MonthDayNanoInterval {
	return arrow.MonthDayNanoInterval{Months: int32(v.high >> 32), Days: int32(v.high), Nanoseconds: int64(v.low)}
}

func (v Value) isInt64() bool { return v.high == int64(v.low)>>63 }

// stringView returns b as a string without a copy. It is valid until b changes.
func stringView(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// bytesView returns the bytes of s without a copy. They must not be changed.
func bytesView(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// ReaderOf returns a function that reads the values of a scalar array, or nil for other arrays. A text shares
// the memory of the array.
func ReaderOf(a arrow.Array) func(row int) Value {
	switch a := schema.Storage(a).(type) {
	case *array.Boolean:
		return func(row int) Value { return Bool(a.Value(row)) }
	case *array.Int8:
		return intReader(a.Int8Values())
	case *array.Int16:
		return intReader(a.Int16Values())
	case *array.Int32:
		return intReader(a.Int32Values())
	case *array.Int64:
		return intReader(a.Int64Values())
	case *array.Uint8:
		return intReader(a.Uint8Values())
	case *array.Uint16:
		return intReader(a.Uint16Values())
	case *array.Uint32:
		return intReader(a.Uint32Values())
	case *array.Date32:
		return intReader(a.Date32Values())
	case *array.Time32:
		return intReader(a.Time32Values())
	case *array.Time64:
		return intReader(a.Time64Values())
	case *array.Timestamp:
		return intReader(a.TimestampValues())
	case *array.Duration:
		return intReader(a.DurationValues())
	case *array.Uint64:
		return func(row int) Value { return Uint(a.Value(row)) }
	case *array.Decimal128:
		return func(row int) Value { return Decimal(a.Value(row)) }
	case *array.Float16:
		return func(row int) Value { return Float(schema.HalfFloat(a.Value(row))) }
	case *array.Float32:
		return func(row int) Value { return Float(float64(a.Value(row))) }
	case *array.Float64:
		return func(row int) Value { return Float(a.Value(row)) }
	case *array.MonthDayNanoInterval:
		return func(row int) Value { return Interval(a.Value(row)) }
	case *array.String:
		return func(row int) Value { return Text(a.Value(row)) }
	case *array.Binary:
		return func(row int) Value { return Text(a.ValueString(row)) }
	case *array.FixedSizeBinary:
		return func(row int) Value { return Text(stringView(a.Value(row))) }
	}
	return nil
}

func intReader[T ~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32](values []T) func(int) Value {
	return func(row int) Value { return Int(int64(values[row])) }
}

// WriterOf returns a function that appends values to a builder of a scalar type. They must be in the type's range.
func WriterOf(b array.Builder) func(Value) {
	switch b := b.(type) {
	case *array.ExtensionBuilder:
		return WriterOf(b.StorageBuilder())
	case *array.BooleanBuilder:
		return func(v Value) { b.Append(v.Bool()) }
	case *array.Int8Builder:
		return func(v Value) { b.Append(int8(v.low)) }
	case *array.Int16Builder:
		return func(v Value) { b.Append(int16(v.low)) }
	case *array.Int32Builder:
		return func(v Value) { b.Append(int32(v.low)) }
	case *array.Int64Builder:
		return func(v Value) { b.Append(int64(v.low)) }
	case *array.Uint8Builder:
		return func(v Value) { b.Append(uint8(v.low)) }
	case *array.Uint16Builder:
		return func(v Value) { b.Append(uint16(v.low)) }
	case *array.Uint32Builder:
		return func(v Value) { b.Append(uint32(v.low)) }
	case *array.Date32Builder:
		return func(v Value) { b.Append(arrow.Date32(v.low)) }
	case *array.Time32Builder:
		return func(v Value) { b.Append(arrow.Time32(v.low)) }
	case *array.Time64Builder:
		return func(v Value) { b.Append(arrow.Time64(v.low)) }
	case *array.TimestampBuilder:
		return func(v Value) { b.Append(arrow.Timestamp(v.low)) }
	case *array.DurationBuilder:
		return func(v Value) { b.Append(arrow.Duration(v.low)) }
	case *array.Uint64Builder:
		return func(v Value) { b.Append(v.Uint()) }
	case *array.Decimal128Builder:
		return func(v Value) { b.Append(v.Decimal()) }
	case *array.Float16Builder:
		return func(v Value) {
			half, _ := schema.ToHalf(v.Float())
			b.Append(half)
		}
	case *array.Float32Builder:
		return func(v Value) { b.Append(float32(v.Float())) }
	case *array.Float64Builder:
		return func(v Value) { b.Append(v.Float()) }
	case *array.MonthDayNanoIntervalBuilder:
		return func(v Value) { b.Append(v.Interval()) }
	case *array.StringBuilder:
		return func(v Value) { b.BinaryBuilder.Append(bytesView(v.text)) }
	case *array.BinaryBuilder:
		return func(v Value) { b.Append(bytesView(v.text)) }
	case *array.FixedSizeBinaryBuilder:
		return func(v Value) { b.Append(bytesView(v.text)) }
	case interface{ AppendBytes([16]byte) }: // the UUID type of arrow/extensions
		return func(v Value) { b.AppendBytes([16]byte(bytesView(v.text))) }
	}
	panic("BUG: not a scalar type: " + b.Type().String())
}
