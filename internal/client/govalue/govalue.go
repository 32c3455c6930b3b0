// Package govalue converts between Go values and Arrow arrays, for the public package client:
//
//	Encoder[T]   structs become a batch
//	Decoder[T]   a batch becomes structs
//	Parameter    a value becomes a parameter of a statement
//
// A conversion is compiled once for a Go type and a column type, into closures over field offsets. Package convert
// decides what fits a type. The table of types is in docs/guides/go.md, and the design in
// docs/internals/protocol.md#go-values.
//
// # Invariants
//
//   - The column's type decides what a value means. A value that could mean something else there is an error.
//   - An encodeFunc appends exactly one value, even if it fails, so the columns of a batch have one length.
//   - A decoded value shares no memory with its batch.
package govalue

import (
	"database/sql"
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/internal/schema"
)

// Decimal has the fields of client.Decimal, which is recognized by them.
type Decimal struct {
	Unscaled decimal128.Num
	Scale    int32
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
	intervalType = reflect.TypeFor[arrow.MonthDayNanoInterval]()
	uuidType     = reflect.TypeFor[uuid.UUID]()
	rawJSONType  = reflect.TypeFor[json.RawMessage]()
)

// maxDepth limits the pointers, interfaces and driver.Valuers around a value, which may be cyclic.
const maxDepth = 4 * schema.MaxDepth

var errTooDeep = fmt.Errorf("the value is nested more than %d levels deep", maxDepth)

// numberTypes has the column type for each kind of number.
var numberTypes = map[reflect.Kind]arrow.DataType{
	reflect.Int:  intType(arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Int64),
	reflect.Uint: intType(arrow.PrimitiveTypes.Uint32, arrow.PrimitiveTypes.Uint64),

	reflect.Int8: arrow.PrimitiveTypes.Int8, reflect.Uint8: arrow.PrimitiveTypes.Uint8,
	reflect.Int16: arrow.PrimitiveTypes.Int16, reflect.Uint16: arrow.PrimitiveTypes.Uint16,
	reflect.Int32: arrow.PrimitiveTypes.Int32, reflect.Uint32: arrow.PrimitiveTypes.Uint32,
	reflect.Int64: arrow.PrimitiveTypes.Int64, reflect.Uint64: arrow.PrimitiveTypes.Uint64,
	reflect.Float32: arrow.PrimitiveTypes.Float32, reflect.Float64: arrow.PrimitiveTypes.Float64,
}

// intType chooses by the width of int.
func intType(narrow, wide arrow.DataType) arrow.DataType {
	if unsafe.Sizeof(int(0)) == 4 {
		return narrow
	}
	return wide
}

// implements reports whether an addressable value of type t has the methods of I.
func implements[I any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[I]())
}

// as returns the value at p, of a type that implements I.
func as[I any](t reflect.Type, p unsafe.Pointer) I { return reflect.NewAt(t, p).Interface().(I) }

// addressOf returns the address of a copy of v.
func addressOf(v reflect.Value) unsafe.Pointer {
	copied := reflect.New(v.Type())
	copied.Elem().Set(v)
	return copied.UnsafePointer()
}

// isOptional reports whether t is sql.Null[T], sql.NullString or a sibling. Their first field is the value, and their
// second Valid. Their methods would allocate for each value.
func isOptional(t reflect.Type) bool {
	return t.PkgPath() == "database/sql" && t.Kind() == reflect.Struct && strings.HasPrefix(t.Name(), "Null")
}

// isValuer and isScanner are false for the types whose methods this package bypasses.
func isValuer(t reflect.Type) bool {
	return implements[driver.Valuer](t) && t != uuidType && !isOptional(t)
}
func isScanner(t reflect.Type) bool {
	return implements[sql.Scanner](t) && t != uuidType && !isOptional(t)
}

func isDecimal(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[Decimal]())
}

// isTime includes types such as type Day time.Time, and struct{ time.Time }.
func isTime(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	isWrapper := t.NumField() == 1 && t.Field(0).Anonymous && t.Field(0).Type == timeType
	return isWrapper || t.ConvertibleTo(timeType)
}

// hasElementsOf reports whether a slice or a map is stored by its elements, even if it converts itself. The arrays of
// lib/pq would have PostgreSQL's text.
func hasElementsOf(t reflect.Type, column arrow.DataType) bool {
	isList := t.Kind() == reflect.Slice && !isByteSlice(t) && column.ID() == arrow.LIST
	return isList || (t.Kind() == reflect.Map && column.ID() == arrow.MAP)
}

func isByteSlice(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}
func isByteArray(t reflect.Type) bool {
	return t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8
}

// hasNil reports whether the zero value of t stands for NULL.
func hasNil(t reflect.Type) bool {
	return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map}, t.Kind())
}

// isRecord reports whether t is a struct whose fields are columns, and not the parts of a single value.
func isRecord(t reflect.Type) bool {
	isValue := isTime(t) || isDecimal(t) || isOptional(t) || t == intervalType
	convertsItself := isValuer(t) || isScanner(t) ||
		implements[encoding.TextMarshaler](t) || implements[encoding.TextUnmarshaler](t)
	return t.Kind() == reflect.Struct && !isValue && !convertsItself
}

// isJSONText reports whether the values of t are the text of a document, as strings and bytes are in pgx, unless they
// implement I.
func isJSONText[I any](t reflect.Type) bool {
	isText := t.Kind() == reflect.String || isByteSlice(t)
	return t == rawJSONType || (isText && !implements[I](t))
}

func hasStringKeys(t reflect.Type) bool {
	return t.Kind() == reflect.Map && t.Key().Kind() == reflect.String
}

func holdsBytes(t arrow.DataType) bool {
	return t.ID() == arrow.BINARY || t.ID() == arrow.FIXED_SIZE_BINARY || schema.IsUUID(t)
}

func isCalendar(t arrow.DataType) bool { return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP }
func isClock(t arrow.DataType) bool    { return t.ID() == arrow.TIME32 || t.ID() == arrow.TIME64 }
func isLength(t arrow.DataType) bool   { return t.ID() == arrow.DURATION || schema.IsInterval(t) }

// nanoseconds is the column type of a time.Duration.
var nanoseconds = arrow.FixedWidthTypes.Duration_ns
