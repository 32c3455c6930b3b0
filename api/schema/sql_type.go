package schema

import (
	"cmp"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// SQLType returns the type that a column of type t has in SQL results, in the engine and in DuckDB. zone is the
// session's time zone; "" is UTC. Only types that DuckDB lacks change, also inside lists, structs and maps:
//
//	float16                        float32
//	decimal with a negative scale  decimal with scale 0
//	fixed-size binary              binary
//	time[s], time[ms]              time[us]
//	duration                       Interval
//	timestamp with a zone          the session's zone, in microseconds unless it has nanoseconds
func SQLType(t arrow.DataType, zone string) arrow.DataType {
	switch t := t.(type) {
	case *arrow.Float16Type:
		return arrow.PrimitiveTypes.Float32
	case *arrow.Decimal128Type:
		if t.Scale < 0 {
			return &arrow.Decimal128Type{Precision: min(38, t.Precision-t.Scale)}
		}
	case *arrow.FixedSizeBinaryType:
		return arrow.BinaryTypes.Binary
	case *arrow.Time32Type:
		return arrow.FixedWidthTypes.Time64us
	case *arrow.DurationType:
		return Interval
	case *arrow.TimestampType:
		if t.TimeZone != "" {
			return &arrow.TimestampType{Unit: max(t.Unit, arrow.Microsecond), TimeZone: cmp.Or(zone, "UTC")}
		}
	case *arrow.MapType:
		return arrow.MapOf(SQLType(t.KeyType(), zone), SQLType(t.ItemType(), zone))
	case *arrow.ListType:
		if Dimensions(t) == 0 {
			return arrow.ListOf(SQLType(t.Elem(), zone))
		}
	case *arrow.StructType:
		fields := t.Fields()
		for i, f := range fields {
			fields[i].Type = SQLType(f.Type, zone)
		}
		return arrow.StructOf(fields...)
	}
	return t
}

// SQLValues converts a to SQLType(a.DataType(), zone). It fails if a value is out of range. The result may share memory
// with a.
func SQLValues(mem memory.Allocator, a arrow.Array, zone string) (arrow.Array, error) {
	return sqlValues(mem, a, SQLType(a.DataType(), zone))
}

func sqlValues(mem memory.Allocator, a arrow.Array, want arrow.DataType) (arrow.Array, error) {
	if arrow.TypeEqual(a.DataType(), want) || Widens(a.DataType(), want) {
		return WidenArray(mem, a, want)
	}

	switch a := a.(type) {
	case *array.FixedSizeBinary:
		return copyBytes(a, array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary))
	case *array.Duration:
		return durationsAsIntervals(mem, a)
	case *array.Timestamp:
		if a.DataType().(*arrow.TimestampType).Unit == want.(*arrow.TimestampType).Unit {
			return withType(a, want), nil
		}
	case array.ListLike:
		return rebuildList(mem, a, want, func(elems arrow.Array) (arrow.Array, error) {
			return sqlValues(mem, elems, want.(arrow.ListLikeType).Elem())
		})
	case *array.Struct:
		return sqlStruct(mem, a, want.(*arrow.StructType))
	}
	return convertScalars(mem, a, want)
}

func sqlStruct(mem memory.Allocator, a *array.Struct, want *arrow.StructType) (arrow.Array, error) {
	children := make([]arrow.ArrayData, want.NumFields())
	for i, f := range want.Fields() {
		child, err := sqlValues(mem, a.Field(i), f.Type)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		children[i] = child.Data()
	}
	return array.MakeFromData(array.NewData(
		want, a.Len(), []*memory.Buffer{validityOf(mem, a)}, children, a.NullN(), 0,
	)), nil
}

// durationsAsIntervals converts durations to intervals without days, as DuckDB does: a day of an interval may have 23
// or 25 hours.
func durationsAsIntervals(mem memory.Allocator, a *array.Duration) (arrow.Array, error) {
	b := array.NewMonthDayNanoIntervalBuilder(mem)
	defer b.Release()
	b.Reserve(a.Len())
	nanos := int64(a.DataType().(*arrow.DurationType).Unit.Multiplier())
	for i, v := range a.DurationValues() {
		switch v := int64(v); {
		case a.IsNull(i):
			b.AppendNull()
		case v > math.MaxInt64/nanos || v < math.MinInt64/nanos:
			return nil, fmt.Errorf("the duration %s is out of range for an INTERVAL, which holds 292 years of hours",
				TextOf(a)(nil, i))
		default:
			b.Append(arrow.MonthDayNanoInterval{Nanoseconds: v * nanos})
		}
	}
	return b.NewArray(), nil
}
