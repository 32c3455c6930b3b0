package catalog

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// builtinType is a row of pg_type.
type builtinType struct {
	oid      int64
	name     string
	sqlName  string // as format_type prints it
	length   int64
	category string
	array    int64 // the OID of its array type, or 0
	element  int64 // of an array type
}

var builtinTypes = withArrayTypes([]builtinType{
	{16, "bool", "boolean", 1, "B", 1000, 0},
	{17, "bytea", "bytea", -1, "U", 1001, 0},
	{18, "char", `"char"`, 1, "Z", 1002, 0},
	{19, "name", "name", 64, "S", 1003, 0},
	{20, "int8", "bigint", 8, "N", 1016, 0},
	{21, "int2", "smallint", 2, "N", 1005, 0},
	{22, "int2vector", "int2vector", -1, "A", 1006, 0},
	{23, "int4", "integer", 4, "N", 1007, 0},
	{24, "regproc", "regproc", 4, "N", 1008, 0},
	{25, "text", "text", -1, "S", 1009, 0},
	{26, "oid", "oid", 4, "N", 1028, 0},
	{114, "json", "json", -1, "U", 199, 0},
	{700, "float4", "real", 4, "N", 1021, 0},
	{701, "float8", "double precision", 8, "N", 1022, 0},
	{705, "unknown", "unknown", -2, "X", 0, 0},
	{1042, "bpchar", "character", -1, "S", 1014, 0},
	{1043, "varchar", "character varying", -1, "S", 1015, 0},
	{1082, "date", "date", 4, "D", 1182, 0},
	{1083, "time", "time without time zone", 8, "D", 1183, 0},
	{1114, "timestamp", "timestamp without time zone", 8, "D", 1115, 0},
	{1184, "timestamptz", "timestamp with time zone", 8, "D", 1185, 0},
	{1186, "interval", "interval", 16, "T", 1187, 0},
	{1700, "numeric", "numeric", -1, "N", 1231, 0},
	{2205, "regclass", "regclass", 4, "N", 2210, 0},
	{2206, "regtype", "regtype", 4, "N", 2211, 0},
	{2950, "uuid", "uuid", 16, "U", 2951, 0},
	{3802, "jsonb", "jsonb", -1, "U", 3807, 0},
})

func withArrayTypes(types []builtinType) []builtinType {
	for _, t := range types {
		if t.array != 0 {
			types = append(types, builtinType{t.array, "_" + t.name, t.sqlName + "[]", -1, "A", 0, t.oid})
		}
	}
	return types
}

// builtinTypeOf returns the type with an OID, or the zero value.
func builtinTypeOf(oid uint32) builtinType {
	i := slices.IndexFunc(builtinTypes, func(t builtinType) bool { return t.oid == int64(oid) })
	if i < 0 {
		return builtinType{}
	}
	return builtinTypes[i]
}

func (*definer) typeTable() duck.Table {
	var rows [][]any
	for _, t := range builtinTypes {
		rows = append(rows, []any{t.oid, t.name, t.sqlName, t.length, t.category, t.array, t.element})
	}
	names := []string{"oid", "typname", "long", "typlen", "typcategory", "typarray", "typelem"}
	return tableOf(names, []arrow.DataType{integers, texts, texts, integers, texts, integers, integers}, rows)
}
