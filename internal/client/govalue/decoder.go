package govalue

import (
	"reflect"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Decoder reads batches into Go values. It is not safe for concurrent use.
type Decoder[T any] struct {
	decode decodeFunc
	column string // the only column, if T is not a row
	isRow  bool
	chunk  []T // reused
}

// chunkBytes is the size of the values that are decoded at once, so that they stay in the CPU's first cache.
const chunkBytes = 16 << 10

// NewDecoder returns the decoder for a result. T is a struct or map[string]any for its columns, or the type of its only
// column. It fails if a field has no column, or one of another type.
func NewDecoder[T any](result *arrow.Schema) (*Decoder[T], error) {
	t := reflect.TypeFor[T]()
	d := &Decoder[T]{chunk: make([]T, max(1, chunkBytes/max(t.Size(), 16)))}
	columns := result.Fields()

	var err error
	d.decode, err = rowDecoder(t, columns)
	d.isRow = d.decode != nil
	// The fields may be those of the only column. JSON is not tried, because it would also accept a mistyped field.
	isOneStruct := len(columns) == 1 && columns[0].Type.ID() == arrow.STRUCT
	switch {
	case d.isRow || (err != nil && !isOneStruct):
		return d, err
	case len(columns) != 1:
		return nil, fault.Errorf(fault.SchemaMismatch, "%d columns cannot be read into one %s", len(columns), t).
			WithHint("use a struct, or map[string]any")
	}
	d.column = columns[0].Name
	d.decode, err = decoderOf(t, columns[0].Type, 0)
	return d, d.wrap(err)
}

// rowDecoder returns nil if t is a single value. The methods that a struct inherits from a field do not apply to a row.
func rowDecoder(t reflect.Type, columns []arrow.Field) (decodeFunc, error) {
	switch {
	case t == reflect.TypeFor[map[string]any]():
		return fieldMapDecoder(t, columns, 0)
	case isRecord(t) || (t.Kind() == reflect.Struct && len(columns) > 1):
		return structDecoder(t, columns, 0)
	case t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct:
		return nil, nil
	}
	decode, err := rowDecoder(t.Elem(), columns)
	if decode == nil {
		return nil, err
	}
	return indirect(t.Elem(), decode, setPointer), nil
}

func (d *Decoder[T]) wrap(err error) error {
	if err == nil || d.column == "" {
		return err
	}
	return inColumn(d.column, err)
}

// Decode passes the rows of a batch to yield, until it returns false. It reports whether all rows were passed. After an
// error, some rows before the faulty one may be missing too.
func (d *Decoder[T]) Decode(batch arrow.RecordBatch, yield func(T, error) bool) (more bool, _ error) {
	var values arrow.Array
	if d.isRow {
		values = array.RecordToStructArray(batch)
		defer values.Release()
	} else {
		values = batch.Column(0)
	}

	for first := 0; first < values.Len(); first += len(d.chunk) {
		rows := d.chunk[:min(len(d.chunk), values.Len()-first)]
		clear(rows)
		err := d.decode(values, span{first, len(rows), unsafe.Pointer(&rows[0]), unsafe.Sizeof(rows[0])})
		if err != nil {
			return false, d.wrap(err)
		}
		for i := range rows {
			if !yield(rows[i], nil) {
				return false, nil
			}
		}
	}
	return true, nil
}

var naturalTypes = map[arrow.Type]reflect.Type{
	arrow.BOOL: reflect.TypeFor[bool](),
	arrow.INT8: reflect.TypeFor[int8](), arrow.UINT8: reflect.TypeFor[uint8](),
	arrow.INT16: reflect.TypeFor[int16](), arrow.UINT16: reflect.TypeFor[uint16](),
	arrow.INT32: reflect.TypeFor[int32](), arrow.UINT32: reflect.TypeFor[uint32](),
	arrow.INT64: reflect.TypeFor[int64](), arrow.UINT64: reflect.TypeFor[uint64](),
	arrow.FLOAT16: reflect.TypeFor[float32](), arrow.FLOAT32: reflect.TypeFor[float32](),
	arrow.FLOAT64: reflect.TypeFor[float64](),
	arrow.BINARY:  reflect.TypeFor[[]byte](), arrow.FIXED_SIZE_BINARY: reflect.TypeFor[[]byte](),
	arrow.DATE32: timeType, arrow.TIMESTAMP: timeType,
	arrow.TIME32: durationType, arrow.TIME64: durationType, arrow.DURATION: durationType,
	arrow.INTERVAL_MONTH_DAY_NANO: intervalType,
	arrow.LIST:                    reflect.TypeFor[[]any](),
	arrow.STRUCT:                  reflect.TypeFor[map[string]any](),
}

// naturalType returns the Go type of the values that a column gives an empty interface.
func naturalType(t arrow.DataType) reflect.Type {
	switch {
	case schema.IsUUID(t):
		return uuidType
	case schema.IsJSON(t):
		return rawJSONType
	case naturalTypes[t.ID()] != nil:
		return naturalTypes[t.ID()]
	case t.ID() != arrow.MAP:
		return reflect.TypeFor[string]()
	}
	key := naturalType(t.(*arrow.MapType).KeyType())
	if !key.Comparable() {
		key = reflect.TypeFor[string]()
	}
	return reflect.MapOf(key, reflect.TypeFor[any]())
}

// driverType returns the type of the driver.Values that a column gives an sql.Scanner.
func driverType(t arrow.DataType) reflect.Type {
	switch id := t.ID(); {
	case arrow.IsInteger(id) && id != arrow.UINT64:
		return reflect.TypeFor[int64]()
	case arrow.IsFloating(id):
		return reflect.TypeFor[float64]()
	case arrow.IsNested(id) || schema.IsJSON(t):
		return reflect.TypeFor[[]byte]()
	case id == arrow.BOOL || isCalendar(t) || (holdsBytes(t) && !schema.IsUUID(t)):
		return naturalType(t)
	}
	return reflect.TypeFor[string]()
}
