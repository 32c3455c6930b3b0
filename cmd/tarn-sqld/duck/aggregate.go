package duck

// The aggregates of the PostgreSQL port. DuckDB owns their states, and so can group, filter, window and spill them like
// its own.

/*
#include "aggregate.h"

void tarnBindAggregate(handle, handle, handle, handle *);
void tarnUpdate(handle, handle *);
void tarnCombine(handle, handle *);
void tarnFinalize(handle, handle *);
void tarnDrop(void *);
*/
import "C"

import (
	"runtime/cgo"
	"sync"
	"unsafe"

	"github.com/tarnlake/tarn/api/expr"
)

func registerAggregate(extension, factory C.handle, op expr.Op, err *C.handle) bool {
	var f, signature C.handle
	defer C.duckdb_v2_aggregate_function_destroy(&f)
	name := staticText(string(op))
	defer freeText(name)

	info := (*C.aggregate_info)(C.malloc(C.sizeof_aggregate_info))
	info.op = C.uintptr_t(cgo.NewHandle(op))
	info.state_bytes = C.uint64_t(stateBytes(op))
	data := &C.opaque{value: C.uintptr_t(uintptr(unsafe.Pointer(info))), destroy: C.tarnDrop}

	return C.duckdb_v2_aggregate_function_create(factory, &f, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_user_data(f, data, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_name(f, &name, err) == 0 &&
		C.duckdb_v2_aggregate_function_get_signature(f, &signature, err) == 0 &&
		acceptAnyTypes(factory, signature, 1, err) &&
		C.set_state_callbacks(f, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_bind_callback(f, C.tarnBindAggregate, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_update_callback(f, C.tarnUpdate, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_combine_callback(f, C.tarnCombine, err) == 0 &&
		C.duckdb_v2_aggregate_function_set_finalize_callback(f, C.tarnFinalize, err) == 0 &&
		C.duckdb_v2_extension_register_aggregate_function(extension, f, err) == 0
}

// accumulators has the bind data for each aggregate and type of number. DuckDB recognizes equal calls by its address,
// so it is never freed.
var accumulators sync.Map

//export tarnBindAggregate
func tarnBindAggregate(call, result, context C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		must(C.duckdb_v2_function_bind_get_user_data(call, &data, nil))
		op := kept[expr.Op](data)
		argument := argumentType(call, 0)
		defer argument.destroy()

		a := newAccumulator(op, operandType(argument.name()))
		if a == nil {
			return noOverload(string(op), argument.name())
		}
		own := keep(a)
		shared, isKnown := accumulators.LoadOrStore(string(op)+" "+argument.name(), uintptr(own))
		if isKnown {
			tarnDrop(own)
		}

		must(C.duckdb_v2_function_bind_set_bind_data(call, &C.opaque{value: C.uintptr_t(shared.(uintptr))}, nil))
		must(C.duckdb_v2_aggregate_function_bind_set_return_type(result, resultType(context, a.resultType), nil))
		return nil
	})
}

//export tarnUpdate
func tarnUpdate(info C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var rows C.uint64_t
		var vector C.handle
		var states *unsafe.Pointer
		must(C.duckdb_v2_aggregate_function_update_get_bind_data(info, &data, nil))
		must(C.duckdb_v2_aggregate_function_update_get_row_count(info, &rows, nil))
		must(C.duckdb_v2_aggregate_function_update_get_arg(info, 0, &vector, nil))
		must(C.duckdb_v2_aggregate_function_update_get_states(info, &states, nil))

		a := kept[*accumulator](data)
		values := readNumbers(vector, a.argumentType)
		for row, state := range unsafe.Slice(states, rows) {
			x, ok := values.get(row)
			if !ok {
				continue
			}
			if err := a.add(state, x); err != nil {
				return err
			}
		}
		return nil
	})
}

//export tarnCombine
func tarnCombine(info C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var count C.uint64_t
		var sources, targets *unsafe.Pointer
		must(C.duckdb_v2_aggregate_function_combine_get_bind_data(info, &data, nil))
		must(C.duckdb_v2_aggregate_function_combine_get_state_count(info, &count, nil))
		must(C.duckdb_v2_aggregate_function_combine_get_sources(info, &sources, nil))
		must(C.duckdb_v2_aggregate_function_combine_get_targets(info, &targets, nil))

		a := kept[*accumulator](data)
		others := unsafe.Slice(sources, count)
		for i, state := range unsafe.Slice(targets, count) {
			if err := a.merge(state, others[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

//export tarnFinalize
func tarnFinalize(info C.handle, err *C.handle) {
	runCallback(err, func() error {
		var data unsafe.Pointer
		var count, offset C.uint64_t
		var vector C.handle
		var states *unsafe.Pointer
		must(C.duckdb_v2_aggregate_function_finalize_get_bind_data(info, &data, nil))
		must(C.duckdb_v2_aggregate_function_finalize_get_state_count(info, &count, nil))
		must(C.duckdb_v2_aggregate_function_finalize_get_states(info, &states, nil))
		must(C.duckdb_v2_aggregate_function_finalize_get_result(info, &vector, nil))
		must(C.duckdb_v2_aggregate_function_finalize_get_result_offset(info, &offset, nil))

		a := kept[*accumulator](data)
		results := writeNumbers(vector, a.resultType)
		for i, state := range unsafe.Slice(states, count) {
			switch result, ok, err := a.result(state); {
			case err != nil:
				return err
			case ok:
				results.set(int(offset)+i, result)
			default:
				results.setNull(int(offset) + i)
			}
		}
		return nil
	})
}
