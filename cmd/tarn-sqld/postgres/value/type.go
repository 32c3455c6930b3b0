package value

import (
	"cmp"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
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
	Bpchar      = 1042
	Varchar     = 1043
	Date        = 1082
	Time        = 1083
	Timestamp   = 1114
	TimestampTZ = 1184
	Interval    = 1186
	Numeric     = 1700
	UUID        = 2950
	JSONB       = 3802
)

// types describes the scalar types that have a binary format. Values of all other types are strings.
var types = map[uint32]struct {
	name    string // in SQL, for PostgreSQL and DuckDB
	array   uint32
	size    int16          // in bytes; 0: variable
	decoded arrow.DataType // nil: string
	sample  string
}{
	Bool:        {"boolean", 1000, 1, arrow.FixedWidthTypes.Boolean, "t"},
	Int2:        {"smallint", 1005, 2, arrow.PrimitiveTypes.Int16, "1"},
	Int4:        {"integer", 1007, 4, arrow.PrimitiveTypes.Int32, "1"},
	Int8:        {"bigint", 1016, 8, arrow.PrimitiveTypes.Int64, "1"},
	OID:         {"oid", 1028, 4, arrow.PrimitiveTypes.Int64, "1"},
	Float4:      {"real", 1021, 4, arrow.PrimitiveTypes.Float32, "1"},
	Float8:      {"double precision", 1022, 8, arrow.PrimitiveTypes.Float64, "1"},
	Numeric:     {"numeric", 1231, 0, nil, "1.0"},
	Bytea:       {"bytea", 1001, 0, arrow.BinaryTypes.Binary, ""},
	Date:        {"date", 1182, 4, arrow.FixedWidthTypes.Date32, "2000-01-01"},
	Time:        {"time", 1183, 8, arrow.FixedWidthTypes.Time64us, "00:00"},
	Timestamp:   {"timestamp", 1115, 8, &arrow.TimestampType{Unit: arrow.Microsecond}, "2000-01-01"},
	TimestampTZ: {"timestamptz", 1185, 8, arrow.FixedWidthTypes.Timestamp_us, "2000-01-01"},
	Interval:    {"interval", 1187, 16, schema.Interval, "1 day"},
	UUID:        {"uuid", 2951, 16, schema.UUID, "00000000-0000-0000-0000-000000000000"},
	JSON:        {"json", 199, 0, nil, "1"},
	JSONB:       {"json", 3807, 0, nil, "1"},
	Text:        {"text", TextArray, 0, nil, ""},
	Varchar:     {"varchar", 1015, 0, nil, ""},
	18:          {"text", 1002, 0, nil, ""}, // "char"
	19:          {"text", 1003, 0, nil, ""}, // name
	Bpchar:      {"text", 1014, 0, nil, ""},
}

// elements maps array OIDs to element OIDs.
var elements = func() map[uint32]uint32 {
	of := map[uint32]uint32{}
	for element, t := range types {
		of[t.array] = element
	}
	return of
}()

// IsArray reports whether oid is an array type.
func IsArray(oid uint32) bool { return elements[oid] != 0 }

// ArrayOf returns the array type for an element type, or text[] if there is none.
func ArrayOf(element uint32) uint32 { return cmp.Or(types[element].array, TextArray) }

// elementOf returns the element type of an array type, text for the unknown type, and other types unchanged.
func elementOf(oid uint32) uint32 { return cmp.Or(elements[oid], oid, Text) }

func nameOf(oid uint32) string { return cmp.Or(types[oid].name, strconv.Itoa(int(oid))) }

// Name returns the name in SQL of the type that a parameter is decoded to.
func (p Parameter) Name() string {
	name := cmp.Or(types[elementOf(p.OID)].name, "text")
	if IsArray(p.OID) {
		return name + "[]"
	}
	return name
}

func fixed(oid uint32) Type { return Type{OID: oid, Size: cmp.Or(types[oid].size, -1), Modifier: -1} }

// TypeOf returns the PostgreSQL type for a result type. Types that PostgreSQL lacks, such as structs, are sent as JSON.
func TypeOf(t arrow.DataType) Type {
	if schema.IsUUID(t) {
		return fixed(UUID)
	}

	switch t := t.(type) {
	case *arrow.Decimal128Type:
		if schema.IsPlainNumeric(t) {
			return fixed(Numeric)
		}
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
			return fixed(ArrayOf(JSON))
		}
		return listOf(TypeOf(t.Elem()))
	}

	oid, ok := simple[t.ID()]
	if !ok {
		return fixed(JSON)
	}
	return fixed(oid)
}

// declaredOIDs has the declared types that are not the type of their stored values.
var declaredOIDs = map[string]uint32{
	schema.DeclaredVarchar: Varchar,
	schema.DeclaredChar:    Bpchar,
	schema.DeclaredJSONB:   JSONB,
}

// AsDeclared returns the type of a column that is stored as t.
func (t Type) AsDeclared(d schema.DeclaredType) Type {
	oid, differs := declaredOIDs[d.Name]
	isNestedList := t.OID == JSON && oid != JSONB
	if !differs || isNestedList {
		return t
	}
	if IsArray(t.OID) {
		oid = ArrayOf(oid)
	}
	t.OID = oid
	if d.Length > 0 {
		t.Modifier = int32(d.Length) + 4 // see numeric
	}
	return t
}

var simple = map[arrow.Type]uint32{
	arrow.BOOL: Bool, arrow.INT8: Int2, arrow.INT16: Int2, arrow.INT32: Int4, arrow.INT64: Int8,
	arrow.UINT8: Int2, arrow.UINT16: Int4, arrow.UINT32: Int8, arrow.UINT64: Numeric,
	arrow.FLOAT16: Float4, arrow.FLOAT32: Float4, arrow.FLOAT64: Float8,
	arrow.STRING: Text, arrow.BINARY: Bytea, arrow.FIXED_SIZE_BINARY: Bytea, arrow.DURATION: Text,
	arrow.DATE32: Date, arrow.TIME32: Time, arrow.TIME64: Time, arrow.INTERVAL_MONTH_DAY_NANO: Interval,
	arrow.DECIMAL256: Numeric,
}

// numeric returns the type of decimals. PostgreSQL adds 4, the length of a header, to the modifier.
func numeric(precision, scale int32) Type {
	if scale < 0 {
		return fixed(Numeric)
	}
	return Type{OID: Numeric, Size: -1, Modifier: precision<<16 | scale + 4}
}

// listOf returns the type of a list. Nested lists are sent as JSON, because PostgreSQL's multidimensional arrays must
// be rectangular.
func listOf(element Type) Type {
	if IsArray(element.OID) || element.OID == JSON {
		return fixed(JSON)
	}
	return fixed(ArrayOf(element.OID))
}
