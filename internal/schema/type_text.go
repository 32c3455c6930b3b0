package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// scalarType is a type without parameters, and its names in upper case. TypeText writes the first name.
type scalarType struct {
	typ   arrow.DataType
	names []string
}

func scalar(t arrow.DataType, names ...string) scalarType { return scalarType{t, names} }

// duckDBTypes have the names that DuckDB's duckdb_types() lists.
var duckDBTypes = []scalarType{
	scalar(arrow.FixedWidthTypes.Boolean, "BOOLEAN", "BOOL", "LOGICAL"),
	scalar(arrow.PrimitiveTypes.Int8, "TINYINT", "INT1"),
	scalar(arrow.PrimitiveTypes.Int16, "SMALLINT", "INT2", "INT16", "SHORT"),
	scalar(arrow.PrimitiveTypes.Int32, "INTEGER", "INT", "INT4", "INT32", "INTEGRAL", "SIGNED"),
	scalar(arrow.PrimitiveTypes.Int64, "BIGINT", "INT8", "INT64", "LONG", "OID"),
	scalar(arrow.PrimitiveTypes.Uint8, "UTINYINT", "UINT8"),
	scalar(arrow.PrimitiveTypes.Uint16, "USMALLINT", "UINT16"),
	scalar(arrow.PrimitiveTypes.Uint32, "UINTEGER", "UINT32"),
	scalar(arrow.PrimitiveTypes.Uint64, "UBIGINT", "UINT64"),
	scalar(arrow.PrimitiveTypes.Float32, "FLOAT", "FLOAT4", "REAL"),
	scalar(arrow.PrimitiveTypes.Float64, "DOUBLE", "FLOAT8"),
	scalar(&arrow.Decimal128Type{Precision: 18, Scale: 3}, "DECIMAL", "DEC", "NUMERIC"),
	scalar(arrow.BinaryTypes.String, "VARCHAR", "TEXT", "STRING", "CHAR", "CHARACTER", "NCHAR", "NVARCHAR", "BPCHAR"),
	scalar(arrow.BinaryTypes.Binary, "BLOB", "BYTEA", "BINARY", "VARBINARY"),
	scalar(UUID, "UUID", "GUID"),
	scalar(JSON, "JSON"),
	scalar(arrow.FixedWidthTypes.Date32, "DATE"),
	scalar(timeType(arrow.Microsecond), "TIME"),
	scalar(timeType(arrow.Nanosecond), "TIME_NS"),
	scalar(timestampType(arrow.Second, ""), "TIMESTAMP_S"),
	scalar(timestampType(arrow.Millisecond, ""), "TIMESTAMP_MS"),
	scalar(timestampType(arrow.Microsecond, ""), "TIMESTAMP", "DATETIME", "TIMESTAMP_US"),
	scalar(timestampType(arrow.Nanosecond, ""), "TIMESTAMP_NS"),
	scalar(timestampType(arrow.Microsecond, "UTC"), "TIMESTAMP WITH TIME ZONE", "TIMESTAMPTZ"),
	scalar(timestampType(arrow.Nanosecond, "UTC"), "TIMESTAMPTZ_NS"),
	scalar(Interval, "INTERVAL"),
}

// tarnTypes are the types that DuckDB lacks, named by its pattern.
var tarnTypes = []scalarType{
	scalar(arrow.FixedWidthTypes.Float16, "FLOAT16"),
	scalar(timeType(arrow.Second), "TIME_S"),
	scalar(timeType(arrow.Millisecond), "TIME_MS"),
	scalar(timestampType(arrow.Second, "UTC"), "TIMESTAMPTZ_S"),
	scalar(timestampType(arrow.Millisecond, "UTC"), "TIMESTAMPTZ_MS"),
	scalar(arrow.FixedWidthTypes.Duration_s, "DURATION_S"),
	scalar(arrow.FixedWidthTypes.Duration_ms, "DURATION_MS"),
	scalar(arrow.FixedWidthTypes.Duration_us, "DURATION"),
	scalar(arrow.FixedWidthTypes.Duration_ns, "DURATION_NS"),
}

var scalarTypes = slices.Concat(duckDBTypes, tarnTypes)

func timestampType(unit arrow.TimeUnit, zone string) arrow.DataType {
	return &arrow.TimestampType{Unit: unit, TimeZone: zone}
}

func timeType(unit arrow.TimeUnit) arrow.DataType {
	if unit <= arrow.Millisecond {
		return &arrow.Time32Type{Unit: unit}
	}
	return &arrow.Time64Type{Unit: unit}
}

// TypeText returns the SQL name of a canonical type or a result type (see ResultType), and panics for other types. It
// is DuckDB's name if DuckDB has the type. ParseType restores a canonical type exactly.
//
//	BIGINT   DECIMAL(10,2)   TIMESTAMP WITH TIME ZONE
//	VARCHAR[]   STRUCT(a INTEGER, "b c" DATE)   MAP(VARCHAR, DOUBLE)
//	FLOAT16  BINARY(20)      TIMESTAMPTZ_MS('Europe/Berlin')        TIME_S      DURATION_NS         (not in DuckDB)
func TypeText(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.FixedSizeBinaryType:
		return fmt.Sprintf("BINARY(%d)", t.ByteWidth)
	case arrow.DecimalType:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.GetPrecision(), t.GetScale())
	case *arrow.TimestampType:
		if t.TimeZone != "" && t.TimeZone != "UTC" {
			return fmt.Sprintf("TIMESTAMPTZ%s('%s')", unitSuffixes[t.Unit], t.TimeZone)
		}
	case *arrow.MapType:
		return fmt.Sprintf("MAP(%s, %s)", TypeText(t.KeyType()), TypeText(t.ItemType()))
	case *arrow.ListType:
		if n := Dimensions(t); n > 0 {
			return fmt.Sprintf("FLOAT[%d]", n)
		}
		return TypeText(t.Elem()) + "[]"
	case *arrow.StructType:
		parts := make([]string, t.NumFields())
		for i, f := range t.Fields() {
			parts[i] = quoteField(f.Name) + " " + TypeText(f.Type)
		}
		return "STRUCT(" + strings.Join(parts, ", ") + ")"
	}

	for _, s := range scalarTypes {
		if arrow.TypeEqual(s.typ, t) {
			return s.names[0]
		}
	}

	panic(fmt.Sprintf("BUG: type %s is not canonical", t))
}

var unitSuffixes = map[arrow.TimeUnit]string{arrow.Second: "_S", arrow.Millisecond: "_MS", arrow.Nanosecond: "_NS"}

// quoteField returns a struct field's name as an SQL identifier.
func quoteField(name string) string {
	if isIdentifier(name) && !slices.Contains(reservedWords, strings.ToLower(name)) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// reservedWords cannot name a struct field in DuckDB without quotes: the categories reserved and type_function of
// duckdb_keywords().
var reservedWords = strings.Fields(`
	all analyse analyze and anti any array as asc asof asymmetric at authorization binary both by case cast check
	collate collation column columns concurrently constraint create cross default deferrable desc describe distinct do
	else end except false fetch for foreign freeze from full generated glob group having ilike in initially inner
	intersect into is isnull join lambda lateral leading left like limit map natural not notnull null offset on only or
	order outer overlaps pivot pivot_longer pivot_wider placing positional primary qualify references returning right
	select semi show similar some struct summarize symmetric table tablesample then to trailing true try_cast tuple
	union unique unpack unpivot using variadic verbose when where window with`)

func isIdentifier(s string) bool {
	for i, r := range s {
		if !identRune(r, i) {
			return false
		}
	}
	return true
}

func identRune(r rune, i int) bool {
	return r == '_' || ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || (i > 0 && '0' <= r && r <= '9')
}
