package duck

/*
#include <stdbool.h>
#include <stdint.h>

// The Go bindings lack DuckDB's cast functions.
void *duckdb_create_cast_function(void);
void duckdb_destroy_cast_function(void **);
void duckdb_cast_function_set_source_type(void *, void *);
void duckdb_cast_function_set_target_type(void *, void *);
void duckdb_cast_function_set_implicit_cast_cost(void *, int64_t);
void duckdb_cast_function_set_function(void *, void *);
void duckdb_cast_function_set_error(void *, const char *);
int duckdb_register_cast_function(void *, void *);

bool tarnToMicros(void *, uint64_t, void *, void *);
bool tarnToNanos(void *, uint64_t, void *, void *);
*/
import "C"

import (
	"fmt"
	"math"
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// registerCasts makes the casts between TIMESTAMPTZ_NS and TIMESTAMPTZ implicit, as they are for timestamps without a zone.
// Otherwise year(ts) and ts > now() would be errors for the timestamps that pandas writes. Widening is cheaper, so that
// comparisons keep the nanoseconds.
func (d *DB) registerCasts() error {
	if !d.registerCast(duckdb.TypeTimestampTZNS, duckdb.TypeTimestampTZ, 200, C.tarnToMicros) ||
		!d.registerCast(duckdb.TypeTimestampTZ, duckdb.TypeTimestampTZNS, 150, C.tarnToNanos) {
		return fmt.Errorf("cannot register the casts of TIMESTAMPTZ_NS in DuckDB")
	}
	return nil
}

func (d *DB) registerCast(from, to duckdb.Type, cost C.int64_t, callback unsafe.Pointer) bool {
	source := duckdb.CreateLogicalType(from)
	defer duckdb.DestroyLogicalType(&source)
	target := duckdb.CreateLogicalType(to)
	defer duckdb.DestroyLogicalType(&target)
	f := C.duckdb_create_cast_function()
	defer C.duckdb_destroy_cast_function(&f)

	C.duckdb_cast_function_set_source_type(f, source.Ptr)
	C.duckdb_cast_function_set_target_type(f, target.Ptr)
	C.duckdb_cast_function_set_implicit_cast_cost(f, cost)
	C.duckdb_cast_function_set_function(f, callback)
	return C.duckdb_register_cast_function(d.convert.Ptr, f) == 0
}

// tarnToMicros rounds half away from 1970, like the cast that it replaces.
//
//export tarnToMicros
func tarnToMicros(_ unsafe.Pointer, rows C.uint64_t, in, out unsafe.Pointer) C.bool {
	return castTimestamps(in, out, int(rows), func(nanos int64) (int64, bool) { return nanos/1000 + nanos%1000/500, true })
}

var outOfRange = C.CString("the timestamp is outside the range of TIMESTAMPTZ_NS, the years 1678 to 2261")

//export tarnToNanos
func tarnToNanos(info unsafe.Pointer, rows C.uint64_t, in, out unsafe.Pointer) C.bool {
	ok := castTimestamps(in, out, int(rows), func(micros int64) (int64, bool) { return micros * 1000, micros*1000/1000 == micros })
	if !ok {
		C.duckdb_cast_function_set_error(info, outOfRange)
	}
	return ok
}

// castTimestamps converts the finite values of a vector, and reports whether all fit. The other rows become null, for TRY_CAST.
func castTimestamps(in, out unsafe.Pointer, rows int, convert func(int64) (int64, bool)) (allFit C.bool) {
	duckdb.VectorEnsureValidityWritable(duckdb.Vector{Ptr: out})
	hasValue := validityOf(duckdb.Vector{Ptr: in}, rows)
	hasResult := validityOf(duckdb.Vector{Ptr: out}, rows)
	results := vectorOf[int64](duckdb.Vector{Ptr: out}, rows)

	allFit = true
	for i, v := range vectorOf[int64](duckdb.Vector{Ptr: in}, rows) {
		fits := true
		if hasValue.isValid(i) && !isInfinite(v) {
			v, fits = convert(v)
		}
		if !hasValue.isValid(i) || !fits {
			hasResult.setNull(i)
		}
		results[i] = v
		allFit = allFit && C.bool(fits)
	}
	return allFit
}

func isInfinite(timestamp int64) bool {
	return timestamp == math.MaxInt64 || timestamp == -math.MaxInt64
}
