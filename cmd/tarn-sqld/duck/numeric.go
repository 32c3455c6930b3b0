package duck

// The scalar functions of package pgmath accept any types, and derive the type of their result when DuckDB binds them.

/*
#include "api_v2.h"

void tarnResolveArithmetic(handle, handle, handle, handle *);
void tarnArithmetic(handle, handle, handle *);
*/
import "C"

import (
	"fmt"
	"strings"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/pgmath"
)

func registerArithmetic(extension, factory C.handle, name string, err *C.handle) bool {
	const nullHandling, special = 65792, 65793 // otherwise, the result for a NULL would have no type
	var f, signature C.handle
	defer C.duckdb_v2_scalar_function_destroy(&f)
	text := staticText(name)
	defer freeText(text)

	return C.duckdb_v2_scalar_function_create(factory, &f, err) == 0 &&
		C.duckdb_v2_scalar_function_set_name(f, &text, err) == 0 &&
		C.duckdb_v2_scalar_function_get_signature(f, &signature, err) == 0 &&
		acceptAnyTypes(factory, signature, expr.Functions[name].Most, err) &&
		C.duckdb_v2_scalar_function_set_property(f, nullHandling, special, err) == 0 &&
		C.duckdb_v2_scalar_function_set_user_data(f, keepOpaque(name), err) == 0 &&
		C.duckdb_v2_scalar_function_set_resolve_types_callback(f, C.tarnResolveArithmetic, err) == 0 &&
		C.duckdb_v2_scalar_function_set_exec_callback(f, C.tarnArithmetic, err) == 0 &&
		C.duckdb_v2_extension_register_scalar_function(extension, f, err) == 0
}

var operandNames = []C.str{staticText("x"), staticText("y")}

// acceptAnyTypes gives a signature one or two parameters and a result, all of the type ANY.
func acceptAnyTypes(factory, signature C.handle, parameters int, err *C.handle) bool {
	const anyID, positional = 3, 0
	var t C.handle
	defer C.duckdb_v2_logical_type_destroy(&t)

	ok := C.duckdb_v2_factory_create_type_from_id(factory, anyID, nil, nil, 0, &t, err) == 0
	for _, name := range operandNames[:parameters] {
		ok = ok && C.duckdb_v2_function_signature_add_parameter(signature, &name, t, nil, positional, err) == 0
	}
	return ok && C.duckdb_v2_function_signature_set_return_type(signature, t, err) == 0
}

// bindArithmetic returns a function for DuckDB's types, and these as the types of package pgmath.
func bindArithmetic(name string, arguments []logicalType) (pgmath.Function, []arrow.DataType, error) {
	names := make([]string, len(arguments))
	types := make([]arrow.DataType, len(arguments))
	for i, t := range arguments {
		names[i] = t.name()
		types[i] = operandType(names[i])
	}
	f, err := pgmath.Bind(name, types...)
	if err != nil {
		return f, nil, noOverload(name, names...)
	}
	return f, types, nil
}

// noOverload returns the error for arguments of the wrong types, in the words that DuckDB has for its own functions.
func noOverload(function string, types ...string) error {
	return &Error{Kind: "Binder", Message: fmt.Sprintf(
		"No function matches the given name and argument types '%s(%s)'. You might need to add explicit type casts.",
		strings.TrimPrefix(function, "pg_"), strings.Join(types, ", "))}
}

// argumentType returns the type of an argument of a call that is being bound. The caller must destroy it.
func argumentType(call C.handle, index int) (t logicalType) {
	must(C.duckdb_v2_function_bind_get_arg_type(call, C.uint64_t(index), &t.handle, nil))
	return t
}

//export tarnResolveArithmetic
func tarnResolveArithmetic(call, result, context C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		must(C.duckdb_v2_function_bind_get_user_data(call, &data, nil))
		name := kept[string](data)

		arguments := make([]logicalType, expr.Functions[name].Most)
		for i := range arguments {
			arguments[i] = argumentType(call, i)
			defer arguments[i].destroy()
		}
		f, _, err := bindArithmetic(name, arguments)
		if err != nil {
			return err
		}

		t := arguments[0].handle
		if f.Apply != nil {
			t = resultType(context, f.Type)
		}
		must(C.duckdb_v2_scalar_function_resolve_types_set_return_type(result, t, nil))
		return nil
	})
}

// tarnArithmetic binds its function again for each chunk. With bind data, DuckDB would not recognize equal calls.
//
//export tarnArithmetic
func tarnArithmetic(info, _ C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var rows C.uint64_t
		var result C.handle
		must(C.duckdb_v2_scalar_function_exec_get_user_data(info, &data, nil))
		must(C.duckdb_v2_scalar_function_exec_get_row_count(info, &rows, nil))
		must(C.duckdb_v2_scalar_function_exec_get_result(info, &result, nil))
		name := kept[string](data)

		vectors := make([]C.handle, expr.Functions[name].Most)
		arguments := make([]logicalType, len(vectors))
		for i := range vectors {
			must(C.duckdb_v2_scalar_function_exec_get_arg(info, C.uint64_t(i), &vectors[i], nil))
			must(C.duckdb_v2_vector_get_logical_type(vectors[i], &arguments[i].handle, nil))
			defer arguments[i].destroy()
		}
		f, types, err := bindArithmetic(name, arguments)
		if err != nil {
			return err
		}
		if f.Apply == nil {
			must(C.duckdb_v2_vector_reference(result, vectors[0], nil))
			return nil
		}

		x := readNumbers(vectors[0], types[0])
		y := x
		if len(vectors) > 1 {
			y = readNumbers(vectors[1], types[1])
		}
		return applyToRows(f, x, y, writeNumbers(result, f.Type), int(rows))
	})
}

func applyToRows(f pgmath.Function, xs, ys, results numberVector, rows int) error {
	for row := range rows {
		x, hasX := xs.get(row)
		y, hasY := ys.get(row)
		if !hasX || !hasY {
			results.setNull(row)
			continue
		}
		result, err := f.Apply(x, y)
		if err != nil {
			return err
		}
		results.set(row, result)
	}
	return nil
}
