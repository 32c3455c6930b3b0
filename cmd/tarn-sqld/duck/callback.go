package duck

/*
#include "api_v2.h"

void tarnBind(handle, handle, handle, handle *);
void tarnPushFilters(handle, handle, handle *);
void tarnInit(handle, handle, handle *);
void tarnInitThread(handle, handle, handle *);
void tarnFill(handle, handle, handle *);
void tarnDrop(void *);
*/
import "C"

import (
	"errors"
	"fmt"
	"io"
	"runtime/cgo"
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
)

// inCallback names callbacks in the reports of panics. Each callback must contain its own panics, because a panic
// would end the process on one of DuckDB's threads, and skip DuckDB's destructors on any other.
const inCallback = "a callback of DuckDB"

// runCallback runs the body of a callback, and passes its error or panic to DuckDB.
func runCallback(out *C.handle, body func() error) {
	if err := contain.Call(inCallback, body); err != nil {
		text := staticText(err.Error())
		defer freeText(text)
		C.duckdb_v2_error_info_set_code(*out, errorCode(err))
		C.duckdb_v2_error_info_set_text(*out, &text)
	}
}

// errorCode returns the kind of DuckDB's errors that has the SQLSTATE of err.
func errorCode(err error) C.int {
	switch fault.FromError(err).State {
	case fault.OutOfRange:
		return C.out_of_range
	case fault.DivisionByZero:
		return C.divide_by_zero
	case fault.InvalidText:
		return C.conversion_error
	}
	return C.invalid_input
}

// must checks the status of a call that can fail only by a programming error. Only callbacks may use it.
func must(status C.int) {
	if status != 0 {
		panic(fmt.Sprint("DuckDB's C API returned the error ", status))
	}
}

func freeText(text C.str) { C.free(unsafe.Pointer(text.ptr)) }

func goText(text C.str) string { return C.GoStringN(text.ptr, C.int(text.len)) }

// keep returns a C handle for v. tarnDrop frees it, and closes v if it is an io.Closer.
func keep(v any) unsafe.Pointer {
	p := (*C.uintptr_t)(C.malloc(C.sizeof_uintptr_t))
	*p = C.uintptr_t(cgo.NewHandle(v))
	return unsafe.Pointer(p)
}

func kept[T any](p unsafe.Pointer) T { return handle(p).Value().(T) }

func handle(p unsafe.Pointer) cgo.Handle { return cgo.Handle(*(*C.uintptr_t)(p)) }

//export tarnDrop
func tarnDrop(p unsafe.Pointer) {
	h := handle(p)
	if c, ok := h.Value().(io.Closer); ok {
		_ = contain.Call("a destructor for DuckDB", c.Close)
	}
	h.Delete()
	C.free(p)
}

// keepOpaque is like keep, for version 2 of the API.
func keepOpaque(v any) *C.opaque {
	return &C.opaque{value: C.uintptr_t(uintptr(keep(v))), destroy: C.tarnDrop}
}

// logicalType is a type in version 2 of the API.
type logicalType struct{ handle C.handle }

// logicalTypeOf returns the type of a vector. The caller must destroy it.
func logicalTypeOf(v duckdb.Vector) (t logicalType) {
	C.duckdb_v2_vector_get_logical_type(C.handle(v.Ptr), &t.handle, nil) // after a failure, tarnBind fails
	return t
}

func (t logicalType) destroy() { C.duckdb_v2_logical_type_destroy(&t.handle) }

// name returns the type in SQL, such as DECIMAL(12,2).
func (t logicalType) name() string {
	name, _ := readText(func(text *C.char, capacity C.uint64_t, length *C.uint64_t) C.int {
		return C.duckdb_v2_logical_type_to_text(t.handle, text, capacity, length, nil)
	})
	return name
}

// scanName is the table function that scans a table supplied by Go. Its arguments are source.number and
// binding.reference.
const scanName = "tarn_scan"

var (
	scanFunction  = staticText(scanName)
	sourceName    = staticText("source")
	referenceName = staticText("reference")
	bigintName    = staticText("BIGINT")
)

// registerScan registers the table function through which DuckDB reads rows from Go. DuckDB calls, in this order,
// tarnBind for the columns, tarnPushFilters with its conditions, tarnInit with the columns that it needs,
// tarnInitThread for each thread, and tarnFill for rows.
func registerScan(extension, factory C.handle, err *C.handle) bool {
	const positional = 0
	var f, signature, bigint C.handle
	defer C.duckdb_v2_table_function_destroy(&f)
	defer C.duckdb_v2_logical_type_destroy(&bigint)
	return C.duckdb_v2_factory_create_type_from_text(factory, &bigintName, &bigint, err) == 0 &&
		C.duckdb_v2_table_function_create(factory, &f, err) == 0 &&
		C.duckdb_v2_table_function_set_name(f, &scanFunction, err) == 0 &&
		C.duckdb_v2_table_function_get_signature(f, &signature, err) == 0 &&
		C.duckdb_v2_function_signature_add_parameter(signature, &sourceName, bigint, nil, positional, err) == 0 &&
		C.duckdb_v2_function_signature_add_parameter(signature, &referenceName, bigint, nil, positional, err) == 0 &&
		C.duckdb_v2_table_function_set_projection_pushdown(f, true, err) == 0 &&
		C.duckdb_v2_table_function_set_bind_callback(f, C.tarnBind, err) == 0 &&
		C.duckdb_v2_table_function_set_filter_pushdown_callback(f, C.tarnPushFilters, err) == 0 &&
		C.duckdb_v2_table_function_set_init_global_callback(f, C.tarnInit, err) == 0 &&
		C.duckdb_v2_table_function_set_init_local_callback(f, C.tarnInitThread, err) == 0 &&
		C.duckdb_v2_table_function_set_exec_callback(f, C.tarnFill, err) == 0 &&
		C.duckdb_v2_extension_register_table_function(extension, f, err) == 0
}

//export tarnBind
func tarnBind(call, result, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		found, ok := allSources.Load(integerArgument(call, 0))
		if !ok {
			return errors.New("no table with this number is registered in DuckDB")
		}

		s := found.(*source)
		for i, c := range s.columns {
			name := staticText(s.Schema.Field(i).Name)
			defer freeText(name)
			must(C.duckdb_v2_table_function_bind_add_result_column(result, &name, c.logical.handle, nil))
		}
		must(C.duckdb_v2_table_function_bind_set_cardinality(result, C.uint64_t(s.Rows()), false, nil))

		b := s.conn.bindings.add(s, integerArgument(call, 1))
		must(C.duckdb_v2_function_bind_set_bind_data(call, keepOpaque(b), nil))
		return nil
	})
}

func integerArgument(call C.handle, index C.uint64_t) int64 {
	var value C.handle
	defer C.duckdb_v2_value_destroy(&value)
	var n C.int64_t
	must(C.duckdb_v2_function_bind_get_arg_value(call, index, &value, nil))
	must(C.duckdb_v2_value_get_bigint(value, &n, nil))
	return int64(n)
}

// tarnPushFilters records the conditions above a scan. It accepts none, so DuckDB still checks them.
//
//export tarnPushFilters
func tarnPushFilters(info, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var count C.uint64_t
		must(C.duckdb_v2_table_function_filter_pushdown_get_bind_data(info, &data, nil))
		must(C.duckdb_v2_table_function_filter_pushdown_get_filter_count(info, &count, nil))

		filters := make([]*Expression, count)
		for i := range filters {
			var filter C.handle
			must(C.duckdb_v2_table_function_filter_pushdown_get_filter(info, C.uint64_t(i), &filter, nil))
			filters[i] = readExpression(info, filter)
		}
		b := kept[*binding](data)
		b.filters = append(b.filters, filters...)
		return nil
	})
}

// maxThreads is the limit given to DuckDB for threads per table scan. It exceeds the actual number of threads.
const maxThreads = 1024

//export tarnInit
func tarnInit(info, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var count, column C.uint64_t
		must(C.duckdb_v2_table_function_init_global_get_bind_data(info, &data, nil))
		must(C.duckdb_v2_table_function_init_global_get_column_count(info, &count, nil))

		columns := make([]int, count)
		for i := range columns {
			must(C.duckdb_v2_table_function_init_global_get_column_index(info, C.uint64_t(i), &column, nil))
			columns[i] = int(column)
		}

		s := newScan(kept[*binding](data), columns)
		must(C.duckdb_v2_table_function_init_global_set_global_state(info, keepOpaque(s), nil))
		must(C.duckdb_v2_table_function_init_global_set_max_threads(info, maxThreads, nil))
		return nil
	})
}

//export tarnInitThread
func tarnInitThread(info, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		var state unsafe.Pointer
		must(C.duckdb_v2_table_function_init_local_get_global_state(info, &state, nil))
		r := kept[*scan](state).newReader()
		must(C.duckdb_v2_table_function_init_local_set_local_state(info, keepOpaque(r), nil))
		return nil
	})
}

//export tarnFill
func tarnFill(info, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		var state unsafe.Pointer
		var chunk C.handle
		must(C.duckdb_v2_table_function_exec_get_local_state(info, &state, nil))
		must(C.duckdb_v2_table_function_exec_get_output_chunk(info, &chunk, nil))
		return kept[*reader](state).fill(duckdb.DataChunk{Ptr: unsafe.Pointer(chunk)})
	})
}
