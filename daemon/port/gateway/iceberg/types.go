package iceberg

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

const maxDigits = 38

// FileType maps a Tarn column type to the Arrow type that Iceberg data files use for it. Iceberg has no 8-bit, 16-bit
// or unsigned integers, no negative scales, durations, intervals or JSON, and its times are in microseconds.
func FileType(t arrow.DataType) arrow.DataType {
	switch t := t.(type) {
	case *arrow.Int8Type, *arrow.Int16Type, *arrow.Uint8Type, *arrow.Uint16Type:
		return arrow.PrimitiveTypes.Int32
	case *arrow.Uint32Type, *arrow.DurationType:
		return arrow.PrimitiveTypes.Int64
	case *arrow.Uint64Type:
		return &arrow.Decimal128Type{Precision: 20}
	case *arrow.MonthDayNanoIntervalType:
		return arrow.BinaryTypes.String
	case arrow.ExtensionType:
		if schema.IsJSON(t) {
			return arrow.BinaryTypes.String
		}
	case *arrow.Float16Type:
		return arrow.PrimitiveTypes.Float32
	case *arrow.Decimal128Type:
		if t.Scale < 0 {
			return &arrow.Decimal128Type{Precision: min(maxDigits, t.Precision-t.Scale)}
		}
	case *arrow.Time32Type:
		return arrow.FixedWidthTypes.Time64us
	case *arrow.Time64Type:
		if t.Unit == arrow.Nanosecond {
			return arrow.PrimitiveTypes.Int64
		}
	case *arrow.TimestampType:
		return &arrow.TimestampType{Unit: max(t.Unit, arrow.Microsecond), TimeZone: t.TimeZone}
	case *arrow.MapType:
		return arrow.MapOf(FileType(t.KeyType()), FileType(t.ItemType()))
	case *arrow.ListType:
		element := t.ElemField()
		element.Type = FileType(element.Type)
		return arrow.ListOfField(element)
	case *arrow.StructType:
		fields := t.Fields()
		for i := range fields {
			fields[i].Type = FileType(fields[i].Type)
		}
		return arrow.StructOf(fields...)
	}
	return t
}

// primitiveName returns Iceberg's name for a non-nested data file type, such as "long".
func primitiveName(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.Decimal128Type:
		return fmt.Sprintf("decimal(%d, %d)", t.Precision, t.Scale)
	case *arrow.FixedSizeBinaryType:
		return fmt.Sprintf("fixed[%d]", t.ByteWidth)
	case *arrow.TimestampType:
		name := "timestamp"
		if t.TimeZone != "" {
			name += "tz"
		}
		if t.Unit == arrow.Nanosecond {
			name += "_ns"
		}
		return name
	}
	return primitiveNames[t.ID()]
}

var primitiveNames = map[arrow.Type]string{
	arrow.BOOL:      "boolean",
	arrow.INT32:     "int",
	arrow.INT64:     "long",
	arrow.FLOAT32:   "float",
	arrow.FLOAT64:   "double",
	arrow.DATE32:    "date",
	arrow.TIME64:    "time",
	arrow.STRING:    "string",
	arrow.BINARY:    "binary",
	arrow.EXTENSION: "uuid",
}

func isNested(t arrow.DataType) bool { return arrow.IsNested(t.ID()) }

// ToFile converts a column to the type that Iceberg data files use (see FileType). It fails for a value that is out of
// range, such as a timestamp after the year 294,247. The caller releases the result.
func ToFile(a arrow.Array) (arrow.Array, error) {
	from := a.DataType()
	to := FileType(from)
	switch {
	case arrow.TypeEqual(from, to):
		a.Retain()
		return a, nil
	case isNested(from), from.ID() == arrow.DURATION, from.ID() == arrow.TIME64:
		return withType(a, to)
	case from.ID() == arrow.DECIMAL128:
		return unscaled(a.(*array.Decimal128), to)
	}
	return convert.Widen(memory.DefaultAllocator, a, to)
}

// withType reinterprets the buffers of a as another type, and converts its children.
func withType(a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	d := a.Data()
	var children []arrow.ArrayData
	for _, data := range d.Children() {
		stored := array.MakeFromData(data)
		child, err := ToFile(stored)
		stored.Release()
		if err != nil {
			return nil, err
		}
		defer child.Release()
		children = append(children, child.Data())
	}
	data := array.NewData(to, d.Len(), d.Buffers(), children, d.NullN(), d.Offset())
	defer data.Release()
	return array.MakeFromData(data), nil
}

// unscaled returns decimals with a negative scale as whole numbers.
func unscaled(a *array.Decimal128, to arrow.DataType) (arrow.Array, error) {
	b := array.NewBuilder(memory.DefaultAllocator, to).(*array.Decimal128Builder)
	defer b.Release()
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		v, ok := withZeros(a.Value(i), -a.DataType().(*arrow.Decimal128Type).Scale)
		if !ok {
			return nil, fmt.Errorf("%s has more than %d digits", schema.TextOf(a)(nil, i), maxDigits)
		}
		b.Append(v)
	}
	return b.NewArray(), nil
}

// withZeros multiplies v by 10^zeros, and reports whether the result fits in 38 digits.
func withZeros(v decimal128.Num, zeros int32) (decimal128.Num, bool) {
	return v.IncreaseScaleBy(zeros), v.Sign() == 0 || (zeros < maxDigits && v.FitsInPrecision(maxDigits-zeros))
}
