package duck

// #include "api_v2.h"
import "C"

import (
	"strings"
	"sync"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/schema"
)

// operandTypes has the types that package pgmath describes in another way than a table does.
var operandTypes = map[string]arrow.DataType{
	"HUGEINT":  convert.Hugeint,
	"INTERVAL": pgmath.IntervalType,
	"VARCHAR":  arrow.BinaryTypes.String,
	"JSON":     arrow.BinaryTypes.String,
	"NULL":     arrow.Null,
	"UNKNOWN":  arrow.Null, // a parameter, also of a macro that is being created
}

// operandType returns the type of package pgmath for the name of one of DuckDB's types.
func operandType(name string) arrow.DataType {
	if t := operandTypes[strings.Trim(name, `"`)]; t != nil {
		return t
	}
	if t, err := schema.ParseType(name); err == nil && convert.IsNumber(t) {
		return t
	}
	return pgmath.Other
}

// resultTypes caches DuckDB's types of numbers and intervals by name. There are fewer than a thousand, and they belong
// to no database.
var resultTypes sync.Map

// resultType is the inverse of operandType for a result. The caller must not destroy the type.
func resultType(context C.handle, t arrow.DataType) C.handle {
	name := "INTERVAL"
	if convert.IsNumber(t) {
		name = schema.TypeText(t)
	}
	if known, ok := resultTypes.Load(name); ok {
		return known.(C.handle)
	}

	text := staticText(name)
	defer freeText(text)
	var factory, created C.handle
	must(C.duckdb_v2_context_get_factory(context, &factory, nil))
	must(C.duckdb_v2_factory_create_type_from_text(factory, &text, &created, nil))
	resultTypes.Store(name, created)
	return created
}

// layoutOf returns the type in which DuckDB stores the values of an operand or a result.
func layoutOf(t arrow.DataType) arrow.Type {
	switch d, isDecimal := t.(*arrow.Decimal128Type); {
	case t.ID() == pgmath.IntervalType.ID():
		return arrow.DECIMAL128
	case !isDecimal || d.Precision > 18:
		return t.ID()
	case d.Precision > 9:
		return arrow.INT64
	case d.Precision > 4:
		return arrow.INT32
	}
	return arrow.INT16
}

// numberVector has the operands or the results of a function of package pgmath. It is valid during one callback.
type numberVector struct {
	layout    arrow.Type
	data      unsafe.Pointer
	valid     unsafe.Pointer // a bitmap; nil: no nulls
	selection unsafe.Pointer // the position of each row in data and valid; nil: its number
}

func readNumbers(vector C.handle, t arrow.DataType) numberVector {
	var view C.vector_view
	if C.duckdb_v2_vector_get_view(vector, &view, nil) != 0 { // it is compressed
		must(C.duckdb_v2_vector_flatten(vector, nil))
		must(C.duckdb_v2_vector_get_view(vector, &view, nil))
	}
	return numberVector{layoutOf(t), view.data, view.validity, view.selection}
}

func writeNumbers(vector C.handle, t arrow.DataType) numberVector {
	var data, valid unsafe.Pointer
	must(C.duckdb_v2_vector_get_data_mutable(vector, &data, nil))
	must(C.duckdb_v2_vector_flat_get_validity_mutable(vector, &valid, nil))
	return numberVector{layout: layoutOf(t), data: data, valid: valid}
}

// elementAt returns an element of a C array.
func elementAt[T any](array unsafe.Pointer, i int) *T {
	return (*T)(unsafe.Add(array, uintptr(i)*unsafe.Sizeof(*new(T))))
}

// get returns the value of a row. ok is false if it is null.
func (v *numberVector) get(row int) (_ convert.Value, ok bool) {
	if v.selection != nil {
		row = int(*elementAt[uint32](v.selection, row))
	}
	if v.valid != nil && *elementAt[uint8](v.valid, row>>3)&(1<<(row&7)) == 0 {
		return convert.Value{}, false
	}

	switch v.layout {
	case arrow.INT8:
		return convert.Int(int64(*elementAt[int8](v.data, row))), true
	case arrow.INT16:
		return convert.Int(int64(*elementAt[int16](v.data, row))), true
	case arrow.INT32:
		return convert.Int(int64(*elementAt[int32](v.data, row))), true
	case arrow.INT64:
		return convert.Int(*elementAt[int64](v.data, row)), true
	case arrow.UINT8:
		return convert.Uint(uint64(*elementAt[uint8](v.data, row))), true
	case arrow.UINT16:
		return convert.Uint(uint64(*elementAt[uint16](v.data, row))), true
	case arrow.UINT32:
		return convert.Uint(uint64(*elementAt[uint32](v.data, row))), true
	case arrow.UINT64:
		return convert.Uint(*elementAt[uint64](v.data, row)), true
	case arrow.FLOAT32:
		return convert.Float(float64(*elementAt[float32](v.data, row))), true
	case arrow.FLOAT64:
		return convert.Float(*elementAt[float64](v.data, row)), true
	case arrow.DECIMAL128:
		return convert.Decimal(*elementAt[decimal128.Num](v.data, row)), true
	case arrow.STRING:
		return convert.Text(elementAt[duckString](v.data, row).text()), true
	}
	return convert.Value{}, false // an untyped NULL
}

func (v *numberVector) set(row int, x convert.Value) {
	switch v.layout {
	case arrow.INT16:
		*elementAt[int16](v.data, row) = int16(x.Int())
	case arrow.INT32:
		*elementAt[int32](v.data, row) = int32(x.Int())
	case arrow.INT64:
		*elementAt[int64](v.data, row) = x.Int()
	case arrow.FLOAT32:
		*elementAt[float32](v.data, row) = float32(x.Float())
	case arrow.FLOAT64:
		*elementAt[float64](v.data, row) = x.Float()
	case arrow.DECIMAL128:
		*elementAt[decimal128.Num](v.data, row) = x.Decimal()
	default:
		panic("BUG: no result has the layout " + v.layout.String())
	}
}

func (v *numberVector) setNull(row int) { *elementAt[uint8](v.valid, row>>3) &^= 1 << (row & 7) }
