package parquetfile

import (
	"fmt"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
)

// parquetType returns the type in which Parquet stores t. Parquet has no times in seconds, no
// durations, and no decimals with a negative scale. Its intervals have no microseconds and no
// sign, and many programs read a decimal of more than 38 digits as a float, so both are text.
func parquetType(t arrow.DataType) (arrow.DataType, error) {
	switch t := t.(type) {
	case *arrow.TimestampType:
		if t.Unit == arrow.Second {
			return &arrow.TimestampType{Unit: arrow.Millisecond, TimeZone: t.TimeZone}, nil
		}
	case *arrow.Time32Type:
		return arrow.FixedWidthTypes.Time32ms, nil
	case *arrow.DurationType:
		return arrow.PrimitiveTypes.Int64, nil
	case *arrow.MonthDayNanoIntervalType, *arrow.Decimal256Type:
		return arrow.BinaryTypes.String, nil
	case *arrow.Decimal128Type:
		if t.Scale < 0 && t.Precision-t.Scale > 38 {
			return nil, fmt.Errorf(
				"DECIMAL(%d,%d) cannot be written to Parquet, which does not support a negative scale",
				t.Precision, t.Scale)
		}
		if t.Scale < 0 {
			return &arrow.Decimal128Type{Precision: t.Precision - t.Scale}, nil
		}
	case *arrow.MapType:
		key, err := parquetType(t.KeyType())
		if err != nil {
			return nil, err
		}
		item, err := parquetType(t.ItemType())
		if err != nil {
			return nil, err
		}
		return arrow.MapOf(key, item), nil
	case *arrow.ListType:
		elem, err := parquetType(t.Elem())
		if err != nil {
			return nil, err
		}
		return arrow.ListOfField(arrow.Field{Name: "element", Type: elem, Nullable: true}), nil
	case *arrow.StructType:
		return parquetStruct(t)
	}
	return t, nil
}

func parquetStruct(t *arrow.StructType) (arrow.DataType, error) {
	fields := make([]arrow.Field, t.NumFields())
	for i, f := range t.Fields() {
		ft, err := parquetType(f.Type)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		f.Type = ft
		fields[i] = f
	}
	return arrow.StructOf(fields...), nil
}

// toParquet converts a column to the result of parquetType.
func toParquet(a arrow.Array, t arrow.DataType) (arrow.Array, error) {
	if arrow.TypeEqual(a.DataType(), t) {
		return a, nil
	}
	switch a := a.(type) {
	case *array.Timestamp:
		return rebuild(a, t, func(b array.Builder, i int) error {
			hi, lo := bits.Mul64(uint64(max(a.Value(i), -a.Value(i))), 1000)
			if hi != 0 || lo > 1<<63-1 {
				return fmt.Errorf(
					"row %d: timestamp %s (seconds since 1970) is out of range for Parquet's milliseconds",
					i, a.ValueStr(i))
			}
			b.(*array.TimestampBuilder).Append(a.Value(i) * 1000)
			return nil
		})
	case *array.Time32:
		return rebuild(a, t, func(b array.Builder, i int) error {
			b.(*array.Time32Builder).Append(a.Value(i) * 1000)
			return nil
		})
	case *array.Decimal128:
		scale := a.DataType().(*arrow.Decimal128Type).Scale
		return rebuild(a, t, func(b array.Builder, i int) error {
			b.(*array.Decimal128Builder).Append(a.Value(i).Mul(decimal128.GetScaleMultiplier(int(-scale))))
			return nil
		})
	case *array.Duration:
		return withChildren(a, t, nil)
	case *array.MonthDayNanoInterval, *array.Decimal256:
		return convert.Widen(memory.DefaultAllocator, a, t)
	}
	return withChildren(a, t, func(child arrow.Array, i int) (arrow.Array, error) {
		return toParquet(child, childType(t, i))
	})
}

// rebuild builds an array of type t with the nulls of a, and calls value to append each of the other rows.
func rebuild(a arrow.Array, t arrow.DataType, value func(array.Builder, int) error) (arrow.Array, error) {
	b := array.NewBuilder(memory.DefaultAllocator, t)
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else if err := value(b, i); err != nil {
			return nil, err
		}
	}
	return b.NewArray(), nil
}

// withChildren rebuilds a nested array as type t, converting each child array with change.
func withChildren(
	a arrow.Array, t arrow.DataType, change func(arrow.Array, int) (arrow.Array, error),
) (arrow.Array, error) {
	d := a.Data()
	children := make([]arrow.ArrayData, len(d.Children()))
	for i, c := range d.Children() {
		child, err := change(array.MakeFromData(c), i)
		if err != nil {
			return nil, err
		}
		children[i] = child.Data()
	}
	return array.MakeFromData(array.NewData(t, d.Len(), d.Buffers(), children, d.NullN(), d.Offset())), nil
}

func childType(t arrow.DataType, i int) arrow.DataType {
	switch t := t.(type) {
	case *arrow.StructType:
		return t.Field(i).Type
	case *arrow.MapType:
		return t.Elem() // the struct of key and value
	}
	return t.(arrow.ListLikeType).Elem()
}
