package duck

// Only version 2 of DuckDB's C API gives a scan its filters, and a cast the session's time zone. A database that the Go
// bindings have opened offers this API to its extensions, so scans and timeCasts are a statically linked extension.

/*
#include "api_v2.h"

void tarnLoad(extension_input *);
void tarnCast(handle, handle, handle *);
*/
import "C"

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/schema"
)

var timeZoneOption = staticText("TimeZone")

// staticText copies text to C memory, which only freeText frees.
func staticText(text string) C.str { return C.str{C.CString(text), C.uint64_t(len(text))} }

// tarnLoad registers the parts of the extension. Here and in all callbacks, a failed call leaves its error in err, for
// DuckDB.
//
//export tarnLoad
func tarnLoad(in *C.extension_input) {
	var factory C.handle
	ok := C.duckdb_v2_context_get_factory(in.context, &factory, in.err) == 0
	ok = ok && registerScan(in.extension, factory, in.err)
	ok = ok && registerTableNames(in.extension, factory, in.err)
	for _, name := range pgmath.Functions {
		ok = ok && registerArithmetic(in.extension, factory, name, in.err)
	}
	for op := range expr.PostgresAggregates {
		ok = ok && registerAggregate(in.extension, factory, op, in.err)
	}
	for i := range timeCasts {
		ok = ok && registerCast(in.extension, factory, i, in.err)
	}
}

func registerCast(extension, factory C.handle, index int, err *C.handle) bool {
	var f, source, target C.handle
	defer C.duckdb_v2_cast_function_destroy(&f)
	defer C.duckdb_v2_logical_type_destroy(&source)
	defer C.duckdb_v2_logical_type_destroy(&target)

	c := timeCasts[index]
	from := staticText(c.from.name)
	to := staticText(c.to.name)
	return C.duckdb_v2_factory_create_type_from_text(factory, &from, &source, err) == 0 &&
		C.duckdb_v2_factory_create_type_from_text(factory, &to, &target, err) == 0 &&
		C.duckdb_v2_cast_function_create(factory, &f, err) == 0 &&
		C.duckdb_v2_cast_function_set_source_type(f, source, err) == 0 &&
		C.duckdb_v2_cast_function_set_target_type(f, target, err) == 0 &&
		C.duckdb_v2_cast_function_set_implicit_cast_cost(f, C.int64_t(c.cost), err) == 0 &&
		C.duckdb_v2_cast_function_set_user_data(f, &C.opaque{value: C.uintptr_t(index)}, err) == 0 &&
		C.duckdb_v2_cast_function_set_exec_callback(f, C.tarnCast, err) == 0 &&
		C.duckdb_v2_extension_register_cast_function(extension, f, err) == 0
}

// castPanics counts the panics of casts. TRY_CAST ignores their error and keeps the unfinished values, and a cast does
// not know its Conn. So no connection that was open during such a panic returns further rows.
var castPanics atomic.Int64

var errCastPanicked = errors.New("internal error (panic) in a cast of this statement or of a concurrent one")

// tarnCast casts a vector. Values that are out of range become null, for TRY_CAST.
//
//export tarnCast
func tarnCast(info, context C.handle, err *C.handle) {
	if !contain.Do(inCallback, func() { castVector(info, context, err) }) {
		castPanics.Add(1)
		setCastError(err, castPanicked)
	}
}

func castVector(info, context C.handle, err *C.handle) {
	v, ok := castVectorsOf(info, err)
	if !ok {
		return
	}

	var zone *time.Location
	if v.cast.needsZone() {
		zone = sessionZone(context)
		if zone == nil {
			setCastError(err, unknownZone)
			return
		}
	}

	cast := v.cast.in(zone)
	mayClamp := sync.OnceValue(func() bool {
		c, found := openConns.Load(sessionID(context))
		return found && v.cast.widens() && c.(*Conn).clamping.clamp()
	})
	allFit := true
	for row := range v.rows {
		if !v.hasValue.isValid(row) {
			v.hasResult.setNull(row)
			continue
		}
		result, reason := cast(convert.Int(v.value(row)))
		v.setResult(row, result.Int())
		switch {
		case reason == nil:
		case mayClamp():
			v.setResult(row, int64(cmp.Compare(v.value(row), 0))*lastNanosecond)
		default:
			v.hasResult.setNull(row)
			allFit = false
		}
	}
	switch {
	case allFit:
	case v.cast.to == typeTime:
		setCastError(err, infiniteTime)
	default:
		setCastError(err, outOfRange)
	}
}

// castVectors are the input and output of one call of a cast.
type castVectors struct {
	cast      timeCast
	rows      int
	values    unsafe.Pointer
	hasValue  validity
	results   unsafe.Pointer
	hasResult validity
}

func castVectorsOf(info C.handle, err *C.handle) (castVectors, bool) {
	var (
		index         C.uintptr_t
		rows          C.uint64_t
		input, output C.handle
		view          C.vector_view
		results, mask unsafe.Pointer
	)
	ok := C.duckdb_v2_cast_function_exec_get_user_data(info, &index, err) == 0 &&
		C.duckdb_v2_cast_function_exec_get_row_count(info, &rows, err) == 0 &&
		C.duckdb_v2_cast_function_exec_get_input(info, &input, err) == 0 &&
		C.duckdb_v2_cast_function_exec_get_output(info, &output, err) == 0 &&
		C.duckdb_v2_vector_flatten(input, err) == 0 &&
		C.duckdb_v2_vector_get_view(input, &view, err) == 0 &&
		C.duckdb_v2_vector_get_data_mutable(output, &results, err) == 0 &&
		C.duckdb_v2_vector_flat_get_validity_mutable(output, &mask, err) == 0
	if !ok {
		return castVectors{}, false
	}

	v := castVectors{cast: timeCasts[index], rows: int(rows), values: view.data, results: results}
	v.hasResult = unsafe.Slice((*byte)(mask), (rows+7)/8)
	if view.validity != nil {
		v.hasValue = unsafe.Slice((*byte)(view.validity), (rows+7)/8)
	}
	return v, true
}

func (v *castVectors) value(row int) int64 {
	if v.cast.from == typeDate {
		return int64(*(*int32)(unsafe.Add(v.values, 4*row)))
	}
	return *(*int64)(unsafe.Add(v.values, 8*row))
}

func (v *castVectors) setResult(row int, result int64) {
	if v.cast.to == typeDate {
		*(*int32)(unsafe.Add(v.results, 4*row)) = int32(result)
		return
	}
	*(*int64)(unsafe.Add(v.results, 8*row)) = result
}

// sessionZone returns the time zone of the connection that runs a cast, or nil if it is unavailable.
func sessionZone(context C.handle) *time.Location {
	var (
		config, value C.handle
		scope         C.int
		name          C.str
	)
	defer C.duckdb_v2_value_destroy(&value)
	if C.duckdb_v2_context_get_config(context, &config, nil) != 0 ||
		C.duckdb_v2_config_get_option_value(config, &timeZoneOption, &value, &scope, nil) != 0 ||
		C.duckdb_v2_value_get_varchar(value, &name, nil) != 0 {
		return nil
	}
	zone, _ := schema.LoadZone(C.GoStringN(name.ptr, C.int(name.len))) // SetTimeZone has validated it
	return zone
}

var (
	outOfRange = staticText(
		"the timestamp is outside the range of nanoseconds, the years 1678 to 2261; " +
			"cast the operands that have nanoseconds to TIMESTAMP or TIMESTAMPTZ",
	)
	infiniteTime = staticText("an infinite timestamp has no time of day")
	castPanicked = staticText(errCastPanicked.Error())
	unknownZone  = staticText(
		"the session's time zone is unavailable in this cast of nanoseconds; cast to microseconds first",
	)
)

func setCastError(err *C.handle, message C.str) {
	C.duckdb_v2_error_info_set_code(*err, C.conversion_error)
	C.duckdb_v2_error_info_set_text(*err, &message)
}
