// Package value encodes result values in PostgreSQL's text and binary formats, and decodes parameters.
//
//	column := value.TypeOf(arrow.PrimitiveTypes.Int64) // int8
//	cell := value.Cells(values, value.BinaryFormat)
//	row = cell(row, 0)
package value

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// Type is a PostgreSQL type as it appears in a RowDescription.
type Type struct {
	OID      uint32
	Size     int16 // in bytes; -1: variable
	Modifier int32 // digits of a numeric; -1: none
}

// OIDs of types, as in PostgreSQL's pg_type.dat.
const (
	Bool        = 16
	Bytea       = 17
	Int8        = 20
	Int2        = 21
	Int4        = 23
	Text        = 25
	OID         = 26
	JSON        = 114
	TextArray   = 1009
	Float4      = 700
	Float8      = 701
	Unknown     = 705
	Varchar     = 1043
	Date        = 1082
	Time        = 1083
	Timestamp   = 1114
	TimestampTZ = 1184
	Interval    = 1186
	Numeric     = 1700
	UUID        = 2950
)

// arrays maps element OIDs to array OIDs.
var arrays = map[uint32]uint32{
	Bool: 1000, Bytea: 1001, Int2: 1005, Int4: 1007, Text: TextArray, Varchar: 1015, Int8: 1016, Float4: 1021, Float8: 1022, OID: 1028,
	Timestamp: 1115, Date: 1182, Time: 1183, TimestampTZ: 1185, Interval: 1187, Numeric: 1231, UUID: 2951, JSON: 199,
}

// elements maps array OIDs to element OIDs.
var elements = func() map[uint32]uint32 {
	of := map[uint32]uint32{}
	for element, array := range arrays {
		of[array] = element
	}
	return of
}()

// IsArray reports whether oid is an array type.
func IsArray(oid uint32) bool { return elements[oid] != 0 }

// ArrayOf returns the array type for an element type, or text[] if there is none.
func ArrayOf(element uint32) uint32 {
	if array, ok := arrays[element]; ok {
		return array
	}
	return TextArray
}

var sizes = map[uint32]int16{Bool: 1, Int8: 8, Int2: 2, Int4: 4, OID: 4, Float4: 4, Float8: 8, Date: 4, Time: 8, Timestamp: 8, TimestampTZ: 8, Interval: 16, UUID: 16}

func fixed(oid uint32) Type {
	size, ok := sizes[oid]
	if !ok {
		size = -1
	}
	return Type{OID: oid, Size: size, Modifier: -1}
}

// TypeOf returns the PostgreSQL type for a result type. Types that PostgreSQL lacks, such as structs, are sent as JSON.
func TypeOf(t arrow.DataType) Type {
	if schema.IsUUID(t) {
		return fixed(UUID)
	}

	switch t := t.(type) {
	case *arrow.Decimal128Type:
		return numeric(t.Precision, t.Scale)
	case *arrow.TimestampType:
		if t.TimeZone != "" {
			return fixed(TimestampTZ)
		}
		return fixed(Timestamp)
	case *arrow.MapType:
		return fixed(JSON)
	case *arrow.ListType:
		if schema.IsJSON(t.Elem()) {
			return fixed(arrays[JSON])
		}
		return listOf(TypeOf(t.Elem()))
	}

	oid, ok := simple[t.ID()]
	if !ok {
		return fixed(JSON)
	}
	return fixed(oid)
}

var simple = map[arrow.Type]uint32{
	arrow.BOOL: Bool, arrow.INT8: Int2, arrow.INT16: Int2, arrow.INT32: Int4, arrow.INT64: Int8,
	arrow.UINT8: Int2, arrow.UINT16: Int4, arrow.UINT32: Int8, arrow.UINT64: Numeric,
	arrow.FLOAT16: Float4, arrow.FLOAT32: Float4, arrow.FLOAT64: Float8,
	arrow.STRING: Text, arrow.BINARY: Bytea, arrow.FIXED_SIZE_BINARY: Bytea, arrow.DURATION: Text,
	arrow.DATE32: Date, arrow.TIME32: Time, arrow.TIME64: Time, arrow.INTERVAL_MONTH_DAY_NANO: Interval, arrow.DECIMAL256: Numeric,
}

// numeric returns the type of decimals. PostgreSQL adds 4, the length of a header, to the modifier.
func numeric(precision, scale int32) Type {
	if scale < 0 {
		return fixed(Numeric)
	}
	return Type{OID: Numeric, Size: -1, Modifier: precision<<16 | scale + 4}
}

// listOf returns the type of a list. Nested lists are sent as JSON, because PostgreSQL's multidimensional arrays must be
// rectangular.
func listOf(element Type) Type {
	array, ok := arrays[element.OID]
	if !ok || element.OID == JSON {
		return fixed(JSON)
	}
	return fixed(array)
}
