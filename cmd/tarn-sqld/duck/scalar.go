package duck

/*
void tarnInitScalar(void *);
void tarnCallScalar(void *, void *, void *);
void tarnDrop(void *);

// The Go bindings lack these functions.
void duckdb_scalar_function_set_init(void *function, void *init);
void duckdb_scalar_function_init_get_client_context(void *info, void **context);
void duckdb_scalar_function_init_set_state(void *info, void *state, void *destroy);
void *duckdb_scalar_function_get_state(void *info);
void *duckdb_client_context_get_config_option(void *context, const char *name, void *scope);
*/
import "C"

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"
	"unsafe"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/schema"
)

// scalarFunction is a Go function as a function of DuckDB. Package pgfunc describes the signatures.
type scalarFunction struct {
	call       reflect.Value
	needsZone  bool
	parameters []reflect.Type // without the zone, and without a variadic parameter
}

func newScalarFunction(implementation any) *scalarFunction {
	t := reflect.TypeOf(implementation)
	f := &scalarFunction{call: reflect.ValueOf(implementation), parameters: slices.Collect(t.Ins())}
	f.needsZone = t.In(0) == reflect.TypeFor[*time.Location]()
	if f.needsZone {
		f.parameters = f.parameters[1:]
	}
	if t.IsVariadic() {
		f.parameters = f.parameters[:len(f.parameters)-1]
	}
	return f
}

// scalarFunctions returns the overloads of the functions that are written in Go.
func scalarFunctions() map[string][]any {
	all := maps.Clone(pgfunc.Functions)
	maps.Copy(all, pgfunc.Helpers)
	return all
}

func (d *DB) registerScalars() error {
	for name, overloads := range scalarFunctions() {
		if !d.registerScalar(name, overloads) {
			return fmt.Errorf("cannot register the function %s in DuckDB", name)
		}
	}
	return nil
}

func (d *DB) registerScalar(name string, overloads []any) (ok bool) {
	set := duckdb.CreateScalarFunctionSet(name)
	defer duckdb.DestroyScalarFunctionSet(&set)
	for _, implementation := range overloads {
		if newScalarFunction(implementation).addTo(set, name) == duckdb.StateError {
			return false
		}
	}
	return duckdb.RegisterScalarFunctionSet(d.convert, set) != duckdb.StateError
}

func (f *scalarFunction) addTo(set duckdb.ScalarFunctionSet, name string) duckdb.State {
	overload := duckdb.CreateScalarFunction()
	defer duckdb.DestroyScalarFunction(&overload)
	declare := func(use func(duckdb.ScalarFunction, duckdb.LogicalType), t reflect.Type) {
		logical := sqlTypeOf(t)
		defer duckdb.DestroyLogicalType(&logical)
		use(overload, logical)
	}

	duckdb.ScalarFunctionSetName(overload, name)
	for _, parameter := range f.parameters {
		declare(duckdb.ScalarFunctionAddParameter, parameter)
	}
	if f.call.Type().IsVariadic() {
		declare(duckdb.ScalarFunctionSetVarargs, anyType)
	}
	declare(duckdb.ScalarFunctionSetReturnType, f.call.Type().Out(0))

	duckdb.ScalarFunctionSetSpecialHandling(overload) // of nulls
	duckdb.ScalarFunctionSetExtraInfo(overload, keep(f), C.tarnDrop)
	duckdb.ScalarFunctionSetFunction(overload, C.tarnCallScalar)
	if f.needsZone {
		C.duckdb_scalar_function_set_init(overload.Ptr, C.tarnInitScalar)
	}
	return duckdb.AddScalarFunctionToSet(set, overload)
}

// tarnInitScalar keeps the session's time zone for the calls of one thread. After a failure, these calls fail.
//
//export tarnInitScalar
func tarnInitScalar(info unsafe.Pointer) {
	contain.Do(inCallback, func() {
		var client duckdb.ClientContext
		C.duckdb_scalar_function_init_get_client_context(info, &client.Ptr)
		defer duckdb.DestroyClientContext(&client)
		name := duckdb.Value{Ptr: C.duckdb_client_context_get_config_option(client.Ptr, timeZoneOption.ptr, nil)}
		if name.Ptr == nil {
			return
		}
		defer duckdb.DestroyValue(&name)
		if zone, err := schema.LoadZone(duckdb.GetVarchar(name)); err == nil {
			C.duckdb_scalar_function_init_set_state(info, keep(zone), C.tarnDrop)
		}
	})
}

// These prefixes keep the kind of a function's error, because DuckDB calls them all invalid input.
const (
	refusalPrefix    = "Not implemented Error: "
	conversionPrefix = "Conversion Error: "
)

//export tarnCallScalar
func tarnCallScalar(p, in, out unsafe.Pointer) {
	info := duckdb.FunctionInfo{Ptr: p}
	f := kept[*scalarFunction](duckdb.ScalarFunctionGetExtraInfo(info))
	run := func() error { return f.apply(info, duckdb.DataChunk{Ptr: in}, duckdb.Vector{Ptr: out}) }
	switch err := contain.Call(inCallback, run); {
	case fault.IsCode(err, fault.Unsupported):
		duckdb.ScalarFunctionSetError(info, refusalPrefix+err.Error())
	case err != nil && fault.FromError(err).State == fault.InvalidText:
		duckdb.ScalarFunctionSetError(info, conversionPrefix+err.Error())
	case err != nil:
		duckdb.ScalarFunctionSetError(info, err.Error())
	}
}

func (f *scalarFunction) apply(info duckdb.FunctionInfo, in duckdb.DataChunk, out duckdb.Vector) error {
	rows := int(duckdb.DataChunkGetSize(in))
	var columns [][]any
	for i := range duckdb.DataChunkGetColumnCount(in) {
		column, err := readValues(duckdb.DataChunkGetVector(in, i), rows)
		if err != nil {
			return err
		}
		columns = append(columns, column)
	}

	leading := make([]reflect.Value, 0, 1+len(columns))
	if f.needsZone {
		zone := C.duckdb_scalar_function_get_state(info.Ptr)
		if zone == nil {
			return errors.New("the session's time zone is unavailable in this function")
		}
		leading = append(leading, reflect.ValueOf(kept[*time.Location](zone)))
	}

	for row := range rows {
		result, err := f.callRow(leading, columns, row)
		if err != nil {
			return err
		}
		if err := writeValue(out, row, result); err != nil {
			return err
		}
	}
	return nil
}

// callRow appends the values of a row to the arguments, and calls the function. A null result may be the zero Value.
func (f *scalarFunction) callRow(arguments []reflect.Value, columns [][]any, row int) (reflect.Value, error) {
	for i, column := range columns {
		v := reflect.ValueOf(column[row])
		switch {
		case i >= len(f.parameters):
			v = reflect.ValueOf(&column[row]).Elem()
		case f.parameters[i].Kind() == reflect.Pointer:
			v = pointerTo(v, f.parameters[i])
		case !v.IsValid():
			return v, nil
		case v.Type() != f.parameters[i] && f.parameters[i] != anyType:
			v = v.Convert(f.parameters[i])
		}
		arguments = append(arguments, v)
	}

	results := f.call.Call(arguments)
	if len(results) > 1 && !results[1].IsNil() {
		return reflect.Value{}, results[1].Interface().(error)
	}
	return results[0], nil
}

// pointerTo returns a pointer of type t to a copy of v. It is nil for the zero Value.
func pointerTo(v reflect.Value, t reflect.Type) reflect.Value {
	if !v.IsValid() {
		return reflect.Zero(t)
	}
	pointer := reflect.New(t.Elem())
	pointer.Elem().Set(v.Convert(t.Elem()))
	return pointer
}
