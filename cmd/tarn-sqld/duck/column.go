package duck

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Column is a column of a statement's result.
type Column struct {
	Name string
	Type arrow.DataType // in results: see schema.ResultType

	// Cast is the SQL type to which DuckDB must cast the values, because its Arrow export would alter them, for example
	// by dropping the zone of a TIMETZ or overflowing a long INTERVAL. It is "" if no cast is needed.
	Cast string
}

// Columns returns the statement's result columns. DuckDB delivers UUIDs, and values that need a cast (see Column.Cast),
// as text.
func (s *Statement) Columns() ([]Column, error) {
	if s.kind == pivotKind {
		return s.pivotColumns()
	}
	return s.conn.columns(duckdb.PreparedStatementColumnCount(s.prepared),
		func(i duckdb.IdxT) (string, duckdb.LogicalType) {
			return duckdb.PreparedStatementColumnName(s.prepared, i),
				duckdb.PreparedStatementColumnLogicalType(s.prepared, i)
		})
}

// pivotColumns reads the values that become the columns of a PIVOT.
func (s *Statement) pivotColumns() ([]Column, error) {
	var result duckdb.Result
	defer duckdb.DestroyResult(&result)
	if duckdb.Query(s.conn.conn, "FROM ("+strings.TrimRight(s.text, "; \t\r\n")+") LIMIT 0",
		&result) == duckdb.StateError {
		return nil, s.conn.failure(duckdb.ResultError(&result))
	}
	return s.conn.columns(duckdb.ColumnCount(&result), func(i duckdb.IdxT) (string, duckdb.LogicalType) {
		return duckdb.ColumnName(&result, i), duckdb.ColumnLogicalType(&result, i)
	})
}

func (c *Conn) columns(count duckdb.IdxT, column func(duckdb.IdxT) (string, duckdb.LogicalType)) ([]Column, error) {
	var options duckdb.ArrowOptions
	duckdb.ConnectionGetArrowOptions(c.conn, &options)
	defer duckdb.DestroyArrowOptions(&options)

	columns := make([]Column, count)
	for i := range count {
		name, logical := column(i)
		f, err := formOf(options, logical)
		if err != nil {
			return nil, err
		}
		columns[i] = Column{Name: c.withParameters(name), Type: f.result}
		if f.cast {
			columns[i].Cast = f.name
		}
	}
	return columns, nil
}

// form describes how values of a DuckDB type are sent to clients.
type form struct {
	name   string // SQL type in which DuckDB sends them; "": no known name
	result arrow.DataType
	cast   bool // name differs from the values' own type
}

var asText = form{name: "VARCHAR", result: arrow.BinaryTypes.String, cast: true}

// formOf returns how values of a DuckDB type are sent to clients. It frees t.
func formOf(options duckdb.ArrowOptions, t duckdb.LogicalType) (form, error) {
	f, err := anyFormOf(options, t)
	if err != nil {
		return f, err
	}

	f.result, err = schema.ResultType(f.result)
	if err != nil || (f.cast && f.name == "") { // a union, or a struct without names, for example
		return asText, nil
	}
	return f, nil
}

// anyFormOf maps a DuckDB type to its Arrow type and any required cast. Unlike formOf, it does not fall back to text
// for types that Tarn's results cannot hold.
func anyFormOf(options duckdb.ArrowOptions, t duckdb.LogicalType) (form, error) {
	switch id := duckdb.GetTypeId(t); id {
	case duckdb.TypeList:
		defer duckdb.DestroyLogicalType(&t)
		return listForm(options, duckdb.ListTypeChildType(t), "[]")
	case duckdb.TypeArray:
		defer duckdb.DestroyLogicalType(&t)
		size := duckdb.ArrayTypeArraySize(t)
		f, err := listForm(options, duckdb.ArrayTypeChildType(t), fmt.Sprintf("[%d]", size))
		if err == nil { // FLOAT[n] becomes a vector, and other arrays become lists
			f.result = arrow.FixedSizeListOf(int32(size), f.result.(*arrow.ListType).Elem())
		}
		return f, err
	case duckdb.TypeMap:
		defer duckdb.DestroyLogicalType(&t)
		return mapForm(options, t)
	case duckdb.TypeStruct:
		defer duckdb.DestroyLogicalType(&t)
		return structForm(options, t)
	default:
		if result, ok := textTypes[id]; ok {
			duckdb.DestroyLogicalType(&t)
			return form{name: "VARCHAR", result: result, cast: id != duckdb.TypeUUID}, nil
		}
		return plainForm(options, t)
	}
}

// textTypes are the types whose values DuckDB sends as text, with their types in results.
var textTypes = map[duckdb.Type]arrow.DataType{
	duckdb.TypeUUID:     schema.UUID,
	duckdb.TypeInterval: schema.Interval,
	duckdb.TypeUHugeInt: &arrow.Decimal256Type{Precision: 39},
	duckdb.TypeBit:      arrow.BinaryTypes.String,
	duckdb.TypeBigNum:   arrow.BinaryTypes.String,
	duckdb.TypeTimeTZ:   arrow.BinaryTypes.String,
	duckdb.TypeVariant:  arrow.BinaryTypes.String,
}

func listForm(options duckdb.ArrowOptions, element duckdb.LogicalType, suffix string) (form, error) {
	f, err := formOf(options, element)
	if err != nil {
		return f, err
	}
	f.result = arrow.ListOf(f.result)
	if f.name != "" {
		f.name += suffix
	}
	return f, nil
}

func mapForm(options duckdb.ArrowOptions, t duckdb.LogicalType) (form, error) {
	key, err := formOf(options, duckdb.MapTypeKeyType(t))
	if err != nil {
		return key, err
	}
	value, err := formOf(options, duckdb.MapTypeValueType(t))
	if err != nil {
		return value, err
	}

	f := form{result: arrow.MapOf(key.result, value.result), cast: key.cast || value.cast}
	if key.name != "" && value.name != "" {
		f.name = "MAP(" + key.name + ", " + value.name + ")"
	}
	return f, nil
}

func structForm(options duckdb.ArrowOptions, t duckdb.LogicalType) (form, error) {
	var fields []arrow.Field
	var names []string
	cast := false
	known := true
	for i := range duckdb.StructTypeChildCount(t) {
		f, err := formOf(options, duckdb.StructTypeChildType(t, i))
		if err != nil {
			return f, err
		}
		name := duckdb.StructTypeChildName(t, i)
		fields = append(fields, arrow.Field{Name: name, Type: f.result, Nullable: true})
		names = append(names, syntax.QuoteName(name)+" "+f.name)
		cast = cast || f.cast
		known = known && f.name != ""
	}

	f := form{result: arrow.StructOf(fields...), cast: cast}
	if known {
		f.name = "STRUCT(" + strings.Join(names, ", ") + ")"
	}
	return f, nil
}

// plainForm describes a DuckDB type that is sent as Arrow without a cast.
func plainForm(options duckdb.ArrowOptions, t duckdb.LogicalType) (form, error) {
	name := typeName(t)
	found, err := arrowSchema(options, []duckdb.LogicalType{t}, []string{""})
	if err != nil {
		return form{}, err
	}
	if name == "JSON" {
		return form{name: name, result: schema.JSON}, nil
	}
	return form{name: name, result: found.Field(0).Type}, nil
}

// typeName returns the SQL name of a DuckDB type, or "" if it is unknown.
func typeName(t duckdb.LogicalType) string {
	if alias := duckdb.LogicalTypeGetAlias(t); alias != "" {
		return alias
	}

	child := func(t duckdb.LogicalType) string {
		defer duckdb.DestroyLogicalType(&t)
		return typeName(t)
	}
	switch duckdb.GetTypeId(t) {
	case duckdb.TypeDecimal:
		return fmt.Sprintf("DECIMAL(%d, %d)", duckdb.DecimalWidth(t), duckdb.DecimalScale(t))
	case duckdb.TypeList:
		return child(duckdb.ListTypeChildType(t)) + "[]"
	case duckdb.TypeArray:
		return fmt.Sprintf("%s[%d]", child(duckdb.ArrayTypeChildType(t)), duckdb.ArrayTypeArraySize(t))
	case duckdb.TypeMap:
		return "MAP(" + child(duckdb.MapTypeKeyType(t)) + ", " + child(duckdb.MapTypeValueType(t)) + ")"
	case duckdb.TypeStruct:
		var fields []string
		for i := range duckdb.StructTypeChildCount(t) {
			fields = append(
				fields, syntax.QuoteName(duckdb.StructTypeChildName(t, i))+" "+child(duckdb.StructTypeChildType(t, i)),
			)
		}
		return "STRUCT(" + strings.Join(fields, ", ") + ")"
	}
	return plainNames[duckdb.GetTypeId(t)]
}

// plainNames maps DuckDB types to SQL names. ENUM becomes text inside a value that needs a cast.
var plainNames = map[duckdb.Type]string{
	duckdb.TypeBoolean:       "BOOLEAN",
	duckdb.TypeTinyInt:       "TINYINT",
	duckdb.TypeSmallInt:      "SMALLINT",
	duckdb.TypeInteger:       "INTEGER",
	duckdb.TypeBigInt:        "BIGINT",
	duckdb.TypeHugeInt:       "HUGEINT",
	duckdb.TypeUTinyInt:      "UTINYINT",
	duckdb.TypeUSmallInt:     "USMALLINT",
	duckdb.TypeUInteger:      "UINTEGER",
	duckdb.TypeUBigInt:       "UBIGINT",
	duckdb.TypeFloat:         "FLOAT",
	duckdb.TypeDouble:        "DOUBLE",
	duckdb.TypeVarchar:       "VARCHAR",
	duckdb.TypeEnum:          "VARCHAR",
	duckdb.TypeBlob:          "BLOB",
	duckdb.TypeGeometry:      "GEOMETRY",
	duckdb.TypeSQLNull:       "VARCHAR",
	duckdb.TypeDate:          "DATE",
	duckdb.TypeTime:          "TIME",
	duckdb.TypeTimeNS:        "TIME_NS",
	duckdb.TypeTimestamp:     "TIMESTAMP",
	duckdb.TypeTimestampS:    "TIMESTAMP_S",
	duckdb.TypeTimestampMS:   "TIMESTAMP_MS",
	duckdb.TypeTimestampNS:   "TIMESTAMP_NS",
	duckdb.TypeTimestampTZ:   "TIMESTAMP WITH TIME ZONE",
	duckdb.TypeTimestampTZNS: "TIMESTAMPTZ_NS",
	duckdb.TypeUUID:          "UUID",
	duckdb.TypeInterval:      "INTERVAL",
}
