package rpc

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// parametersOf converts Go values to typed parameters; see Client.SQL.
func parametersOf(values []any) (wire.Parameters, error) {
	parameters := make(wire.Parameters, len(values))
	for i, v := range values {
		var err error
		parameters[i], err = parameterOf(v)
		if err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "parameter $%d: %w", i+1, err)
		}
	}
	return parameters, nil
}

func parameterOf(v any) (arrow.Array, error) {
	switch v := v.(type) {
	case nil:
		return array.NewNull(1), nil
	case int:
		if v == int(int32(v)) { // typed like an integer literal, because DuckDB never narrows a BIGINT implicitly
			return parameterOf(int32(v))
		}
	case arrow.Array:
		if v.Len() != 1 {
			return nil, fmt.Errorf("the array has %d elements; expected one", v.Len())
		}
		return v, nil
	}

	value := reflect.ValueOf(v)
	t, err := parameterType(value.Type(), hasNanoseconds(value))
	if err != nil {
		return nil, err
	}
	b := array.NewBuilder(memory.DefaultAllocator, t)
	defer b.Release()
	if err := appendParameter(b, value); err != nil {
		return nil, err
	}
	return b.NewArray(), nil
}

// scalarTypes maps Go's kinds to column types.
var scalarTypes = map[reflect.Kind]arrow.DataType{
	reflect.Bool: arrow.FixedWidthTypes.Boolean, reflect.String: arrow.BinaryTypes.String,
	reflect.Int: arrow.PrimitiveTypes.Int64, reflect.Uint: arrow.PrimitiveTypes.Uint64,
	reflect.Int8: arrow.PrimitiveTypes.Int8, reflect.Uint8: arrow.PrimitiveTypes.Uint8,
	reflect.Int16: arrow.PrimitiveTypes.Int16, reflect.Uint16: arrow.PrimitiveTypes.Uint16,
	reflect.Int32: arrow.PrimitiveTypes.Int32, reflect.Uint32: arrow.PrimitiveTypes.Uint32,
	reflect.Int64: arrow.PrimitiveTypes.Int64, reflect.Uint64: arrow.PrimitiveTypes.Uint64,
	reflect.Float32: arrow.PrimitiveTypes.Float32, reflect.Float64: arrow.PrimitiveTypes.Float64,
}

// parameterType returns the column type for a Go type. Times have microseconds, for their wider range, unless nanos is
// set.
func parameterType(t reflect.Type, nanos bool) (arrow.DataType, error) {
	switch {
	case t == reflect.TypeFor[time.Time]() && nanos:
		return arrow.FixedWidthTypes.Timestamp_ns, nil
	case t == reflect.TypeFor[time.Time]():
		return arrow.FixedWidthTypes.Timestamp_us, nil
	case t == reflect.TypeFor[time.Duration]():
		return arrow.FixedWidthTypes.MonthDayNanoInterval, nil
	case t == reflect.TypeFor[uuid.UUID]():
		return schema.ParseType("uuid")
	case scalarTypes[t.Kind()] != nil:
		return scalarTypes[t.Kind()], nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return arrow.BinaryTypes.Binary, nil
	case t.Kind() == reflect.Pointer && t.Elem() != t:
		return parameterType(t.Elem(), nanos)
	case t.Kind() == reflect.Slice && t.Elem() != t:
		element, err := parameterType(t.Elem(), nanos)
		if err != nil {
			return nil, err
		}
		return arrow.ListOf(element), nil
	}
	return nil, fmt.Errorf("type %s is not supported; pass an arrow.Array with one element", t)
}

// hasNanoseconds reports whether v holds a time that microseconds cannot represent.
func hasNanoseconds(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.Pointer:
		return !v.IsNil() && hasNanoseconds(v.Elem())
	case v.Kind() == reflect.Slice && scalarTypes[v.Type().Elem().Kind()] == nil:
		for i := range v.Len() {
			if hasNanoseconds(v.Index(i)) {
				return true
			}
		}
	}
	t, isTime := reflect.TypeAssert[time.Time](v)
	return isTime && t.Nanosecond()%1000 != 0
}

// appendParameter appends v to a builder for the type that parameterType has returned.
func appendParameter(b array.Builder, v reflect.Value) error {
	if (v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice) && v.IsNil() {
		b.AppendNull()
		return nil
	}
	if v.Kind() == reflect.Pointer {
		return appendParameter(b, v.Elem())
	}

	switch b := b.(type) {
	case *array.StringBuilder:
		if !utf8.ValidString(v.String()) {
			return fmt.Errorf("the string is not valid UTF-8; pass a []byte")
		}
		b.Append(v.String())
	case *array.BinaryBuilder:
		b.Append(v.Bytes())
	case *array.TimestampBuilder:
		return appendTime(b, v.Interface().(time.Time))
	case *array.MonthDayNanoIntervalBuilder:
		b.Append(arrow.MonthDayNanoInterval{Nanoseconds: v.Int()})
	case *array.ExtensionBuilder:
		id := v.Interface().(uuid.UUID)
		b.StorageBuilder().(*array.FixedSizeBinaryBuilder).Append(id[:])
	case *array.ListBuilder:
		b.Append(true)
		for i := range v.Len() {
			if err := appendParameter(b.ValueBuilder(), v.Index(i)); err != nil {
				return err
			}
		}
	case *array.BooleanBuilder:
		b.Append(v.Bool())
	default:
		return b.AppendValueFromString(numberText(v))
	}
	return nil
}

// numberText formats a number of any Go type losslessly.
func numberText(v reflect.Value) string {
	switch {
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10)
	}
	return strconv.FormatFloat(v.Float(), 'g', -1, v.Type().Bits())
}

func appendTime(b *array.TimestampBuilder, t time.Time) error {
	unit := b.Type().(*arrow.TimestampType).Unit
	ticks := arrow.Timestamp(t.UnixMicro())
	if unit == arrow.Nanosecond {
		ticks = arrow.Timestamp(t.UnixNano())
	}
	if !ticks.ToTime(unit).Equal(t) {
		return fmt.Errorf("%s is out of range for a timestamp in %s", t.Format(time.RFC3339Nano), unit)
	}
	b.Append(ticks)
	return nil
}
