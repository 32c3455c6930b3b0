package value

import (
	"encoding/binary"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

var order = binary.BigEndian

func binaryOf(a arrow.Array) schema.AppendText {
	switch a := a.(type) {
	case *array.Boolean:
		return func(dst []byte, i int) []byte { return append(dst, byte(bit(a.Value(i)))) }
	case *array.Int8:
		return int2(a.Value)
	case *array.Uint8:
		return int2(a.Value)
	case *array.Int16:
		return int2(a.Value)
	case *array.Uint16:
		return int4(a.Value)
	case *array.Int32:
		return int4(a.Value)
	case *array.Uint32:
		return int8s(a.Value)
	case *array.Int64:
		return int8s(a.Value)
	case *array.Float16:
		return func(dst []byte, i int) []byte { return order.AppendUint32(dst, math.Float32bits(a.Value(i).Float32())) }
	case *array.Float32:
		return func(dst []byte, i int) []byte { return order.AppendUint32(dst, math.Float32bits(a.Value(i))) }
	case *array.Float64:
		return func(dst []byte, i int) []byte { return order.AppendUint64(dst, math.Float64bits(a.Value(i))) }
	case *array.Uint64, *array.Decimal128, *array.Decimal256:
		return numericBinary(a)
	case *array.Binary:
		return func(dst []byte, i int) []byte { return append(dst, a.Value(i)...) }
	case *array.FixedSizeBinary:
		return func(dst []byte, i int) []byte { return append(dst, a.Value(i)...) }
	case array.ExtensionArray:
		return binaryOf(a.Storage())
	case *array.Map: // before list, which it also is
		return schema.CellOf(a)
	case *array.List:
		if t := TypeOf(a.DataType()); t.OID != JSON {
			return arrayBinary(a, elementOf(t.OID))
		}
	}
	return timeBinary(a)
}

func int2[T int8 | uint8 | int16](value func(int) T) schema.AppendText {
	return func(dst []byte, i int) []byte { return order.AppendUint16(dst, uint16(int16(value(i)))) }
}

func int4[T uint16 | int32](value func(int) T) schema.AppendText {
	return func(dst []byte, i int) []byte { return order.AppendUint32(dst, uint32(int32(value(i)))) }
}

func int8s[T uint32 | int64](value func(int) T) schema.AppendText {
	return func(dst []byte, i int) []byte { return order.AppendUint64(dst, uint64(int64(value(i)))) }
}

// timeBinary returns the binary encoder for temporal types, or the text encoder for other types.
func timeBinary(a arrow.Array) schema.AppendText {
	switch a := a.(type) {
	case *array.Date32:
		return func(dst []byte, i int) []byte { return order.AppendUint32(dst, uint32(dateToBinary(a.Value(i)))) }
	case *array.Time32:
		micros := microsOf(a.DataType().(*arrow.Time32Type).Unit)
		return func(dst []byte, i int) []byte { return order.AppendUint64(dst, uint64(micros(int64(a.Value(i))))) }
	case *array.Time64:
		micros := microsOf(a.DataType().(*arrow.Time64Type).Unit)
		return func(dst []byte, i int) []byte { return order.AppendUint64(dst, uint64(micros(int64(a.Value(i))))) }
	case *array.Timestamp:
		micros := microsOf(a.DataType().(*arrow.TimestampType).Unit)
		return func(dst []byte, i int) []byte {
			return order.AppendUint64(dst, uint64(timestampToBinary(micros(int64(a.Value(i))))))
		}
	case *array.MonthDayNanoInterval:
		return func(dst []byte, i int) []byte { return appendInterval(dst, a.Value(i)) }
	}
	return schema.CellOf(a)
}

// arrayBinary returns the encoder for PostgreSQL's binary array format: dimension count, null flag, element type,
// length, first index, and the length-prefixed elements.
func arrayBinary(a *array.List, element uint32) schema.AppendText {
	values := a.ListValues()
	cell := binaryOf(values)
	return func(dst []byte, i int) []byte {
		from, to := a.ValueOffsets(i)
		if from == to {
			return order.AppendUint32(order.AppendUint64(dst, 0), element)
		}
		dst = order.AppendUint32(order.AppendUint64(dst, 1<<32|1), element)
		dst = order.AppendUint32(order.AppendUint32(dst, uint32(to-from)), 1)
		for v := from; v < to; v++ {
			dst = AppendCell(dst, values, cell, int(v))
		}
		return dst
	}
}

// AppendCell appends a length-prefixed value. The length of a null is -1.
func AppendCell(dst []byte, a arrow.Array, cell schema.AppendText, i int) []byte {
	if a.IsNull(i) {
		return order.AppendUint32(dst, math.MaxUint32)
	}
	start := len(dst)
	dst = cell(order.AppendUint32(dst, 0), i)
	order.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}
