package source

import (
	"fmt"
	"math/bits"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/schema"
)

// arrayCaster converts an Arrow array from one storable type to another, without loss. A value that the target type
// cannot hold is an error.
type arrayCaster func(arrow.Array) (arrow.Array, error)

// Convert casts a column to type to by the rules for loading files: a lossy conversion is an error, and so are
// incompatible types.
func Convert(a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	if a.NullN() == a.Len() {
		return schema.Nulls(mem, to, a.Len())
	}
	a, err := schema.Canonicalize(mem, a)
	if err != nil {
		return nil, err
	}
	cast := newArrayCaster(a.DataType(), to)
	if cast == nil {
		return nil, fmt.Errorf("type %s cannot be implicitly cast to %s",
			schema.TypeText(a.DataType()), schema.TypeText(to))
	}
	return cast(a)
}

// newArrayCaster returns a converter between two types, or nil if they have no values in common.
func newArrayCaster(from, to arrow.DataType) arrayCaster {
	switch {
	case arrow.TypeEqual(from, to):
		return func(a arrow.Array) (arrow.Array, error) { return a, nil }
	case schema.RoundsToVector(from, to):
		return func(a arrow.Array) (arrow.Array, error) { return schema.RoundToVector(mem, a, to) }
	case isVariant(from) && to.ID() == arrow.STRING:
		return variantText
	case schema.Widens(from, to):
		return func(a arrow.Array) (arrow.Array, error) { return schema.WidenArray(mem, a, to) }
	case from.ID() == arrow.STRING && (to.ID() == arrow.BINARY || schema.IsJSON(to)): // the node validates JSON
		return func(a arrow.Array) (arrow.Array, error) { return relabel(a, to), nil }
	case from.ID() == arrow.STRING:
		return textCaster(to)
	case from.ID() == arrow.BINARY && to.ID() == arrow.STRING:
		return bytesToString
	case from.ID() == arrow.BINARY && to.ID() == arrow.FIXED_SIZE_BINARY:
		return bytesToFixed(to.(*arrow.FixedSizeBinaryType))
	case from.ID() == arrow.DECIMAL128 && to.ID() == arrow.DECIMAL128:
		return rescale(from.(*arrow.Decimal128Type), to.(*arrow.Decimal128Type))
	case arrow.IsInteger(from.ID()) && (arrow.IsInteger(to.ID()) || to.ID() == arrow.DECIMAL128):
		return byText(to)
	case from.ID() == arrow.DECIMAL128 && arrow.IsInteger(to.ID()):
		return wholeDecimals(from.(*arrow.Decimal128Type), to)
	case from.ID() == arrow.TIMESTAMP && to.ID() == arrow.DATE32:
		return midnights(from.(*arrow.TimestampType))
	case arrow.TypeEqual(from, packedInterval) && schema.IsInterval(to):
		return unpackIntervals
	case schema.IsInterval(from) && to.ID() == arrow.DURATION:
		return byText(to)
	case from.ID() == arrow.INT64 && to.ID() == arrow.DURATION:
		return func(a arrow.Array) (arrow.Array, error) { return relabel(a, to), nil }
	case from.ID() == arrow.INT64 && arrow.TypeEqual(to, arrow.FixedWidthTypes.Time64ns): // Iceberg's type for it
		return nanosOfDay
	case isNestedType(from) && from.ID() == to.ID():
		return nestedCaster(from, to)
	}
	if c := scalarCaster(from, to); c != nil {
		return c
	}
	if c := unitCaster(from, to); c != nil {
		return c
	}
	if schema.Converts(from, to) != schema.NoValues {
		return func(a arrow.Array) (arrow.Array, error) { return schema.Convert(mem, a, to) }
	}
	return nil
}

func nanosOfDay(a arrow.Array) (arrow.Array, error) {
	to := arrow.FixedWidthTypes.Time64ns
	for i, v := range a.(*array.Int64).Int64Values() {
		if a.IsValid(i) && (v < 0 || v > secondsPerDay*1e9) {
			return nil, misfit(bytesView(a.ValueStr(i)), to)
		}
	}
	return relabel(a, to), nil
}

func relabel(a arrow.Array, t arrow.DataType) arrow.Array {
	d := a.Data()
	return array.MakeFromData(array.NewData(t, d.Len(), d.Buffers(), d.Children(), d.NullN(), d.Offset()))
}

// convert builds an array of type t, value by value.
func convert(a arrow.Array, t arrow.DataType, value func(b array.Builder, i int) error) (arrow.Array, error) {
	b := array.NewBuilder(mem, t)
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

// textCaster parses strings like the cells of a CSV file.
func textCaster(to arrow.DataType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		var add cellAppender
		s := a.(*array.String)
		return convert(a, to, func(b array.Builder, i int) error {
			if add == nil {
				add = newTextAppender(b, nil)
			}
			return add(bytesView(s.Value(i)))
		})
	}
}

func bytesToString(a arrow.Array) (arrow.Array, error) {
	s := a.(*array.Binary)
	for i := range s.Len() {
		if s.IsValid(i) && !utf8.Valid(s.Value(i)) {
			return nil, fmt.Errorf("row %d: %s is not valid UTF-8", i, quoted(s.Value(i)))
		}
	}
	return relabel(a, arrow.BinaryTypes.String), nil
}

func bytesToFixed(to *arrow.FixedSizeBinaryType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		return convert(a, to, func(b array.Builder, i int) error {
			v := a.(*array.Binary).Value(i)
			if len(v) != to.ByteWidth {
				return misfit(v, to)
			}
			b.(*array.FixedSizeBinaryBuilder).Append(v)
			return nil
		})
	}
}

func rescale(from, to *arrow.Decimal128Type) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		d := a.(*array.Decimal128)
		return convert(a, to, func(b array.Builder, i int) error {
			v, err := d.Value(i).Rescale(from.Scale, to.Scale)
			if err != nil || !v.FitsInPrecision(to.Precision) {
				return misfit(bytesView(d.ValueStr(i)), to)
			}
			b.(*array.Decimal128Builder).Append(v)
			return nil
		})
	}
}

// unitCaster converts the unit of timestamps, times and durations. It does not convert between timestamps
// with and without a zone.
func unitCaster(from, to arrow.DataType) arrayCaster {
	fromUnit, fromClass, ok1 := unitOf(from)
	toUnit, toClass, ok2 := unitOf(to)
	if !ok1 || !ok2 || fromClass != toClass {
		return nil
	}
	f := int64(fromUnit.Multiplier())
	t := int64(toUnit.Multiplier())
	return func(a arrow.Array) (arrow.Array, error) {
		return convert(a, to, func(b array.Builder, i int) error {
			v, ok := inUnit(count64(a, i), f, t)
			if !ok || !appendCount(b, v) {
				return misfit(bytesView(a.ValueStr(i)), to)
			}
			return nil
		})
	}
}

// midnights returns a cast from timestamps without a zone to dates. The cast fails for any time other than midnight.
func midnights(from *arrow.TimestampType) arrayCaster {
	if from.TimeZone != "" {
		return nil
	}
	perDay := 86400 * int64(1e9) / int64(from.Unit.Multiplier())
	return func(a arrow.Array) (arrow.Array, error) {
		return convert(a, arrow.FixedWidthTypes.Date32, func(b array.Builder, i int) error {
			v := count64(a, i)
			days := v / perDay
			if v%perDay != 0 || int64(int32(days)) != days {
				return misfit(bytesView(a.ValueStr(i)), b.Type())
			}
			b.(*array.Date32Builder).Append(arrow.Date32(days))
			return nil
		})
	}
}

// unitOf returns a temporal type's unit and kind. Only types of the same kind can be converted to each other.
func unitOf(t arrow.DataType) (arrow.TimeUnit, string, bool) {
	switch t := t.(type) {
	case *arrow.TimestampType:
		if t.TimeZone == "" {
			return t.Unit, "wall clock", true
		}
		return t.Unit, "instant", true
	case *arrow.Time32Type:
		return t.Unit, "time of day", true
	case *arrow.Time64Type:
		return t.Unit, "time of day", true
	case *arrow.DurationType:
		return t.Unit, "duration", true
	}
	return 0, "", false
}

// inUnit converts v between two time units, each given in nanoseconds, and reports whether the result is exact.
func inUnit(v, from, to int64) (int64, bool) {
	if from < to {
		return v / (to / from), v%(to/from) == 0
	}
	factor := from / to
	hi, lo := bits.Mul64(uint64(max(v, -v)), uint64(factor))
	out := v * factor
	return out, hi == 0 && lo <= 1<<63-1
}

func count64(a arrow.Array, i int) int64 {
	switch a := a.(type) {
	case *array.Timestamp:
		return int64(a.Value(i))
	case *array.Time32:
		return int64(a.Value(i))
	case *array.Time64:
		return int64(a.Value(i))
	case *array.Duration:
		return int64(a.Value(i))
	}
	panic("BUG: not a temporal type: " + a.DataType().String())
}

func appendCount(b array.Builder, v int64) bool {
	switch b := b.(type) {
	case *array.TimestampBuilder:
		b.Append(arrow.Timestamp(v))
	case *array.Time32Builder:
		b.Append(arrow.Time32(v))
		return int64(int32(v)) == v
	case *array.Time64Builder:
		b.Append(arrow.Time64(v))
	case *array.DurationBuilder:
		b.Append(arrow.Duration(v))
	}
	return true
}

func isNestedType(t arrow.DataType) bool {
	return t.ID() == arrow.LIST || t.ID() == arrow.STRUCT || t.ID() == arrow.MAP
}

// nestedCaster returns a converter between nested types. Struct fields are matched by name, and missing fields are
// null.
func nestedCaster(from, to arrow.DataType) arrayCaster {
	var children []columnMapping
	if from.ID() == arrow.STRUCT {
		children = structCasters(from.(*arrow.StructType), to.(*arrow.StructType))
	} else if c := newArrayCaster(elemOf(from), elemOf(to)); c != nil {
		children = []columnMapping{{field: schema.Field{Type: elemOf(to)}, cast: c}}
	}
	if children == nil {
		return nil
	}

	return func(a arrow.Array) (arrow.Array, error) {
		if err := schema.CheckConversion(a, to); err != nil {
			return nil, err
		}

		d := a.Data()
		out := make([]arrow.ArrayData, len(children))
		for i, c := range children {
			if c.fileColumn < 0 {
				out[i] = schema.UncheckedNulls(mem, c.field.Type, d.Offset()+d.Len()).Data()
				continue
			}
			child, err := c.cast(array.MakeFromData(d.Children()[c.fileColumn]))
			if err != nil {
				return nil, err
			}
			out[i] = child.Data()
		}
		return array.MakeFromData(array.NewData(to, d.Len(), d.Buffers(), out, d.NullN(), d.Offset())), nil
	}
}

func elemOf(t arrow.DataType) arrow.DataType {
	if m, ok := t.(*arrow.MapType); ok {
		return m.Elem() // the struct of key and value
	}
	return t.(arrow.ListLikeType).Elem()
}

func structCasters(from, to *arrow.StructType) []columnMapping {
	for _, f := range from.Fields() {
		if _, ok := to.FieldIdx(f.Name); !ok && !strings.HasPrefix(f.Name, droppedPrefix) {
			return nil // a field that would be lost
		}
	}
	children := make([]columnMapping, to.NumFields())
	for i, f := range to.Fields() {
		children[i] = columnMapping{field: schema.Field{Type: f.Type}, fileColumn: -1}
		if at, ok := from.FieldIdx(f.Name); ok {
			children[i].fileColumn = at
			children[i].cast = newArrayCaster(from.Field(at).Type, f.Type)
			if children[i].cast == nil {
				return nil
			}
		}
	}
	return children
}
