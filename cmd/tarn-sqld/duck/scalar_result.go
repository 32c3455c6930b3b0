package duck

import (
	"errors"
	"reflect"
	"strings"
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
)

var (
	anyType   = reflect.TypeFor[any]()
	bytesType = reflect.TypeFor[[]byte]()
)

// scalarTypes has the Go types of parameters and results that are neither JSON nor nested.
var scalarTypes = map[reflect.Type]duckdb.Type{
	anyType:                               duckdb.TypeAny,
	bytesType:                             duckdb.TypeBlob,
	reflect.TypeFor[bool]():               duckdb.TypeBoolean,
	reflect.TypeFor[int32]():              duckdb.TypeInteger,
	reflect.TypeFor[int64]():              duckdb.TypeBigInt,
	reflect.TypeFor[float64]():            duckdb.TypeDouble,
	reflect.TypeFor[string]():             duckdb.TypeVarchar,
	reflect.TypeFor[pgfunc.Date]():        duckdb.TypeDate,
	reflect.TypeFor[pgfunc.Time]():        duckdb.TypeTime,
	reflect.TypeFor[pgfunc.Timestamp]():   duckdb.TypeTimestamp,
	reflect.TypeFor[pgfunc.TimestampTZ](): duckdb.TypeTimestampTZ,
	reflect.TypeFor[pgfunc.Interval]():    duckdb.TypeInterval,
}

// sqlTypeOf returns the type for a parameter or result of a scalarFunction. The caller destroys it.
func sqlTypeOf(t reflect.Type) duckdb.LogicalType {
	if id, ok := scalarTypes[t]; ok {
		return duckdb.CreateLogicalType(id)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return sqlTypeOf(t.Elem())
	case reflect.String:
		json := duckdb.CreateLogicalType(duckdb.TypeVarchar)
		duckdb.LogicalTypeSetAlias(json, "JSON")
		return json
	case reflect.Slice:
		element := sqlTypeOf(t.Elem())
		defer duckdb.DestroyLogicalType(&element)
		return duckdb.CreateListType(element)
	}

	types := make([]duckdb.LogicalType, t.NumField())
	names := make([]string, t.NumField())
	for i := range types {
		names[i] = strings.ToLower(t.Field(i).Name)
		types[i] = sqlTypeOf(t.Field(i).Type)
		defer duckdb.DestroyLogicalType(&types[i])
	}
	return duckdb.CreateStructType(types, names)
}

// writeValue stores a result in a vector of its sqlTypeOf.
func writeValue(out duckdb.Vector, row int, v reflect.Value) error {
	switch v = reflect.Indirect(v); {
	case !v.IsValid() || (v.Kind() == reflect.Slice && v.IsNil() && v.Type() != bytesType):
		duckdb.VectorEnsureValidityWritable(out)
		validityOf(out, row+1).setNull(row)
	case v.Kind() == reflect.String:
		duckdb.VectorAssignStringElementLen(out, duckdb.IdxT(row), []byte(v.String()))
	case v.Type() == bytesType:
		duckdb.UnsafeVectorAssignStringElementLen(out, duckdb.IdxT(row), v.Bytes())
	case v.Kind() == reflect.Slice:
		return writeList(out, row, v)
	case scalarTypes[v.Type()] != duckdb.TypeInvalid: // it has the same layout in Go
		address := unsafe.Add(duckdb.VectorGetData(out), uintptr(row)*v.Type().Size())
		reflect.NewAt(v.Type(), address).Elem().Set(v)
	default:
		for i := range v.NumField() {
			if err := writeValue(duckdb.StructVectorGetChild(out, duckdb.IdxT(i)), row, v.Field(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

func writeList(out duckdb.Vector, row int, list reflect.Value) error {
	start := int(duckdb.ListVectorGetSize(out))
	end := duckdb.IdxT(start + list.Len())
	if duckdb.ListVectorReserve(out, end) == duckdb.StateError ||
		duckdb.ListVectorSetSize(out, end) == duckdb.StateError {
		return errors.New("the array that a function returns is too large")
	}
	vectorOf[listEntry](out, row+1)[row] = listEntry{start, list.Len()}

	elements := duckdb.ListVectorGetChild(out)
	for i := range list.Len() {
		if err := writeValue(elements, start+i, list.Index(i)); err != nil {
			return err
		}
	}
	return nil
}
