package schema

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Convert converts a to the target type without loss. It fails if the target cannot represent a value exactly, or if
// the types are not convertible (see Converts). a is not modified. Strings that become JSON are not parsed: see
// CheckValues.
func Convert(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	if from := a.DataType(); Converts(from, to) == NoValues {
		return nil, fmt.Errorf("cannot convert %s to %s", TypeText(from), TypeText(to))
	}
	return convertStep(mem, a, to)
}

// convertStep is like Convert, but struct fields may also be dropped or renamed; see SourceField.
func convertStep(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	from := a.DataType()
	switch {
	case arrow.TypeEqual(from, to), Widens(from, to):
		return WidenArray(mem, a, to)
	case Converts(from, to) == NoValues && !IsReshaped(from, to):
		return nil, fmt.Errorf("cannot convert %s to %s", TypeText(from), TypeText(to))
	case IsJSON(from), IsJSON(to):
		return withType(a, to), nil
	case IsInterval(to):
		return durationsAsIntervals(mem, a.(*array.Duration))
	}
	switch a := a.(type) {
	case *array.Struct:
		return convertStruct(mem, a, to.(*arrow.StructType))
	case *array.Map:
		entries := to.(*arrow.MapType).Elem()
		return rebuildList(mem, a, to, func(elems arrow.Array) (arrow.Array, error) {
			return convertStruct(mem, elems.(*array.Struct), entries.(*arrow.StructType))
		})
	case *array.List:
		return rebuildList(mem, a, to, func(elems arrow.Array) (arrow.Array, error) {
			return convertStep(mem, elems, to.(*arrow.ListType).Elem())
		})
	}
	return convertScalars(mem, a, to)
}

// convertStruct converts a struct array to another struct type. New fields are null.
func convertStruct(mem memory.Allocator, a *array.Struct, to *arrow.StructType) (arrow.Array, error) {
	if err := CheckConversion(a, to); err != nil {
		return nil, err
	}

	from := a.DataType().(*arrow.StructType).Fields()
	fields := to.Fields()
	children := make([]arrow.ArrayData, to.NumFields())
	for i, f := range fields {
		at := SourceField(from, fields, i)
		if at < 0 {
			children[i] = UncheckedNulls(mem, f.Type, a.Len()).Data()
			continue
		}
		child, err := convertStep(mem, a.Field(at), f.Type) // already sliced to the rows of a
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		children[i] = child.Data()
	}
	bufs := []*memory.Buffer{validityOf(mem, a)}
	return array.MakeFromData(array.NewData(to, a.Len(), bufs, children, a.NullN(), 0)), nil
}

// convertScalars converts a non-nested array to another type, value by value. It fails at the first value that would
// change.
func convertScalars(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	b := array.NewBuilder(mem, to)
	defer b.Release()
	b.Reserve(a.Len())
	put := putter(a, b, to)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		if !put(i) {
			return nil, fmt.Errorf("%s of type %s cannot be converted exactly to %s",
				TextOf(a)(nil, i), TypeText(a.DataType()), TypeText(to))
		}
	}
	return b.NewArray(), nil
}

// putter returns a function that appends value i of a to b, and reports whether the target type represents the value.
func putter(a arrow.Array, b array.Builder, to arrow.DataType) func(i int) bool {
	switch b := b.(type) {
	case *array.StringBuilder:
		return putText(a, b)
	case *array.Decimal128Builder:
		return putDecimal(a, b, to.(*arrow.Decimal128Type))
	case *array.Uint64Builder:
		value := numbersOf(a)
		return func(i int) bool { b.Append(value(i).LowBits()); return true }
	}
	if arrow.IsFloating(to.ID()) {
		return putFloat(a, b, to)
	}
	return putTime(a, b, to)
}

func putText(a arrow.Array, b *array.StringBuilder) func(i int) bool {
	text := TextOf(a)
	var scratch []byte
	return func(i int) bool {
		scratch = text(scratch[:0], i)
		b.BinaryBuilder.Append(scratch)
		return true
	}
}

func putDecimal(a arrow.Array, b *array.Decimal128Builder, to *arrow.Decimal128Type) func(i int) bool {
	value := numbersOf(a)
	_, scale := digitsOf(a.DataType())
	more := to.Scale - scale
	factor := decimal128.GetScaleMultiplier(int(more))
	return func(i int) bool {
		v := value(i)
		b.Append(v.Mul(factor))
		return FitsPrecision(v, to.Precision-more)
	}
}

// FitsPrecision reports whether v has at most precision digits. Arrow's own check accepts -2^127, whose absolute
// value overflows.
func FitsPrecision(v decimal128.Num, precision int32) bool {
	return v.Abs().Sign() >= 0 && v.FitsInPrecision(precision)
}

// numbersOf returns an accessor that reads an integer or decimal array's values as unscaled 128-bit integers.
func numbersOf(a arrow.Array) func(i int) decimal128.Num {
	switch a := a.(type) {
	case *array.Decimal128:
		return a.Value
	case *array.Uint64:
		return func(i int) decimal128.Num { return decimal128.FromU64(a.Value(i)) }
	}
	value := countsOf(a)
	return func(i int) decimal128.Num { return decimal128.FromI64(value(i)) }
}

// countsOf returns an int64 accessor for integers (except uint64), dates, times, timestamps and durations.
func countsOf(a arrow.Array) func(i int) int64 {
	switch a := a.(type) {
	case *array.Int8:
		return count(a.Value)
	case *array.Int16:
		return count(a.Value)
	case *array.Int32:
		return count(a.Value)
	case *array.Int64:
		return a.Value
	case *array.Uint8:
		return count(a.Value)
	case *array.Uint16:
		return count(a.Value)
	case *array.Uint32:
		return count(a.Value)
	case *array.Date32:
		return count(a.Value)
	case *array.Time32:
		return count(a.Value)
	case *array.Time64:
		return count(a.Value)
	case *array.Timestamp:
		return count(a.Value)
	case *array.Duration:
		return count(a.Value)
	}
	panic("BUG: type " + a.DataType().String() + " is not integer-based")
}

func count[T ~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32](value func(int) T) func(int) int64 {
	return func(i int) int64 { return int64(value(i)) }
}

// putFloat returns a function that appends an integer to a float builder, and reports whether it is within the float
// type's contiguous exact range. Some larger integers are exact too, but accepting them would prevent checking a column
// by its min and max.
func putFloat(a arrow.Array, b array.Builder, to arrow.DataType) func(i int) bool {
	value := numbersOf(a)
	most := decimal128.FromU64(1 << mantissaBits(to))
	return func(i int) bool {
		v := value(i)
		fits := !most.Less(v.Abs())
		f := float64(int64(v.LowBits()))
		switch b := b.(type) {
		case *array.Float16Builder:
			half, _ := ToHalf(f) // in range, because limit is in range
			b.Append(half)
		case *array.Float32Builder:
			b.Append(float32(f))
		case *array.Float64Builder:
			b.Append(f)
		}
		return fits
	}
}

func putTime(a arrow.Array, b array.Builder, to arrow.DataType) func(i int) bool {
	value := countsOf(a)
	f, _ := clockOf(a.DataType())
	t, _ := clockOf(to)
	factor := f.nanos / t.nanos
	most := int64(math.MaxInt64)
	if to.ID() == arrow.TIME32 {
		most = math.MaxInt32
	}
	most /= factor
	return func(i int) bool {
		v := value(i)
		switch b := b.(type) {
		case *array.TimestampBuilder:
			b.Append(arrow.Timestamp(v * factor))
		case *array.Time32Builder:
			b.Append(arrow.Time32(v * factor))
		case *array.Time64Builder:
			b.Append(arrow.Time64(v * factor))
		case *array.DurationBuilder:
			b.Append(arrow.Duration(v * factor))
		}
		return -most <= v && v <= most
	}
}

// ConvertThrough converts an array to each of types in turn, replaying a column's type changes. The intermediate types
// affect strings: the int32 5 becomes the decimal(12,2) 5.00, and then "5.00". A struct field that is dropped and added
// again is null.
func ConvertThrough(mem memory.Allocator, a arrow.Array, types []arrow.DataType) (arrow.Array, error) {
	last := types[len(types)-1]
	if (arrow.TypeEqual(a.DataType(), last) && !arrow.IsNested(last.ID())) || Widens(a.DataType(), last) {
		return WidenArray(mem, a, last)
	}
	for _, t := range types {
		var err error
		a, err = convertStep(mem, a, t)
		if err != nil {
			return nil, err
		}
	}
	return a, nil
}
