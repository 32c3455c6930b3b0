package schema

import (
	"cmp"

	"github.com/apache/arrow-go/v18/arrow"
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
