package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Widens reports whether a column can change from type from to type to. Each value keeps its meaning, its order and its
// index key (see index.AppendKey), so old segments need no rewrite and can still be pruned. Allowed are integers with
// more bits (also from unsigned types below 64 bits to signed types with more bits), wider floats (the index keys of
// float16 are not used), decimals with more digits at the same scale, and from fixed[16] to uuid.
func Widens(from, to arrow.DataType) bool {
	if d, ok := from.(*arrow.Decimal128Type); ok {
		t, ok := to.(*arrow.Decimal128Type)
		return ok && t.Scale == d.Scale && t.Precision > d.Precision
	}
	if IsUUID(to) { // a file may have UUIDs as plain fixed[16]
		return arrow.TypeEqual(from, UUID.Storage)
	}
	if !arrow.IsPrimitive(from.ID()) || !arrow.IsPrimitive(to.ID()) {
		return false
	}

	grows := to.(arrow.FixedWidthDataType).BitWidth() > from.(arrow.FixedWidthDataType).BitWidth()
	switch {
	case arrow.IsSignedInteger(from.ID()):
		return grows && arrow.IsSignedInteger(to.ID())
	case arrow.IsUnsignedInteger(from.ID()):
		// uint64 has a different index key encoding.
		return grows && to.ID() != arrow.UINT64 && arrow.IsInteger(to.ID())
	case arrow.IsFloating(from.ID()):
		return grows && arrow.IsFloating(to.ID())
	}

	return false
}

// WidenArray converts a to the wider type to. The types must be equal, or
// Widens must be true. a is not changed; the caller releases the result.
func WidenArray(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	if arrow.TypeEqual(a.DataType(), to) {
		a.Retain()
		return a, nil
	}
	if !Widens(a.DataType(), to) {
		return nil, fmt.Errorf("type %s cannot be widened to %s", a.DataType(), to)
	}
	if to.ID() == arrow.DECIMAL128 || IsUUID(to) {
		return WithType(a, to), nil
	}
	if a.DataType().ID() == arrow.FLOAT16 {
		return widenFloat16(mem, a.(*array.Float16), to), nil
	}
	return widenNumbers(mem, a, to), nil
}

// widenNumbers returns the values of a as a wider type of integers or floats.
func widenNumbers(mem memory.Allocator, a arrow.Array, to arrow.DataType) arrow.Array {
	values := memory.NewResizableBuffer(mem)
	defer values.Release()
	values.Resize(a.Len() * to.(arrow.FixedWidthDataType).BitWidth() / 8)
	widenInto(values.Bytes(), a, to)

	valid := ValidityOf(mem, a)
	if valid != nil {
		defer valid.Release()
	}
	data := array.NewData(to, a.Len(), []*memory.Buffer{valid, values}, nil, a.NullN(), 0)
	defer data.Release()
	return array.MakeFromData(data)
}

func widenInto(out []byte, a arrow.Array, to arrow.DataType) {
	switch to.ID() {
	case arrow.INT16:
		widenTo(as[int16](out), a)
	case arrow.INT32:
		widenTo(as[int32](out), a)
	case arrow.INT64:
		widenTo(as[int64](out), a)
	case arrow.UINT16:
		widenTo(as[uint16](out), a)
	case arrow.UINT32:
		widenTo(as[uint32](out), a)
	case arrow.FLOAT64:
		widenTo(as[float64](out), a)
	default:
		panic("BUG: no type can be widened to " + to.String())
	}
}

type wide interface {
	int16 | int32 | int64 | uint16 | uint32 | float64
}

func widenTo[W wide](out []W, a arrow.Array) {
	switch a := a.(type) {
	case *array.Int8:
		convert(out, a.Int8Values())
	case *array.Int16:
		convert(out, a.Int16Values())
	case *array.Int32:
		convert(out, a.Int32Values())
	case *array.Uint8:
		convert(out, a.Uint8Values())
	case *array.Uint16:
		convert(out, a.Uint16Values())
	case *array.Uint32:
		convert(out, a.Uint32Values())
	case *array.Float32:
		convert(out, a.Float32Values())
	default:
		panic("BUG: cannot widen type " + a.DataType().String())
	}
}

func convert[W wide, N int8 | int16 | int32 | uint8 | uint16 | uint32 | float32](out []W, values []N) {
	for i, v := range values {
		out[i] = W(v)
	}
}

// WithType returns a with another type of the same physical layout.
func WithType(a arrow.Array, t arrow.DataType) arrow.Array {
	d := a.Data()
	return array.MakeFromData(array.NewData(t, d.Len(), d.Buffers(), d.Children(), d.NullN(), d.Offset()))
}

func widenFloat16(mem memory.Allocator, a *array.Float16, to arrow.DataType) arrow.Array {
	b := array.NewBuilder(mem, to)
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		switch {
		case a.IsNull(i):
			b.AppendNull()
		case to.ID() == arrow.FLOAT32:
			b.(*array.Float32Builder).Append(float32(HalfFloat(a.Value(i))))
		default:
			b.(*array.Float64Builder).Append(HalfFloat(a.Value(i)))
		}
	}
	return b.NewArray()
}
