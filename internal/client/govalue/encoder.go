package govalue

import (
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// Encoder collects structs in a batch, which has a column for each of their fields. It is not safe for concurrent use.
type Encoder[T any] struct {
	state    encodeState
	builder  *array.RecordBuilder
	fields   []fieldEncoder
	required []int // the NOT NULL columns whose fields can be null

	row      T     // on the heap, so that Append does not allocate
	rows     int   // including the rejected ones
	rejected []int // the rows that Append has failed for, in ascending order
}

// NewEncoder returns an encoder for some columns of a table. zone is that of the strings without an offset. It fails if
// a field has no column, or one of another type.
func NewEncoder[T any](table []arrow.Field, zone *time.Location) (*Encoder[T], error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Struct {
		return nil, fault.Errorf(fault.InvalidArgument, "the rows must be structs, not %s", t)
	}
	bound, err := bindFields(t, table)
	if err != nil {
		return nil, err
	}
	var columns []arrow.Field
	for _, f := range bound {
		columns = append(columns, arrow.Field{Name: table[f.column].Name, Type: table[f.column].Type, Nullable: true})
	}

	e := &Encoder[T]{builder: array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(columns, nil))}
	e.state.rules = assignment(zone)
	for i, f := range bound {
		encode, err := e.state.compile(f.Type, e.builder.Field(i))
		if err != nil {
			return nil, inColumn(columns[i].Name, err)
		}
		e.fields = append(e.fields, fieldEncoder{encode, f.Offset, columns[i].Name})
		mayBeNull := hasNil(f.Type) || isOptional(f.Type) || isValuer(f.Type)
		if mayBeNull && !table[f.column].Nullable {
			e.required = append(e.required, i)
		}
	}
	return e, nil
}

// Append copies a row into the batch. A row that fails is left out.
func (e *Encoder[T]) Append(row *T) error {
	e.row = *row
	err := encodeFields(e.fields, unsafe.Pointer(&e.row))
	for _, i := range e.required {
		if err == nil && e.builder.Field(i).IsNull(e.rows) {
			err = fault.Errorf(fault.NotNullViolation, "column %q is NOT NULL, but its value is nil", e.fields[i].name)
		}
	}
	if err != nil {
		e.rejected = append(e.rejected, e.rows)
	}
	e.rows++
	return err
}

// Size returns the number of rows in the batch, and an estimate of its bytes. Both include the rejected rows.
func (e *Encoder[T]) Size() (rows, bytes int) {
	return e.rows, e.rows*int(unsafe.Sizeof(e.row)) + e.state.bytes
}

// Take returns the batch, in garbage-collected memory, and begins an empty one.
func (e *Encoder[T]) Take() (arrow.RecordBatch, error) {
	batch := e.builder.NewRecordBatch()
	e.reserveLike(batch)
	rejected := e.rejected
	e.rows = 0
	e.rejected = nil
	e.state.bytes = 0
	if len(rejected) == 0 {
		return batch, nil
	}
	return schema.Filter(batch, func(row int) bool {
		_, isRejected := slices.BinarySearch(rejected, row)
		return !isRejected
	})
}

// reserveLike makes room for a batch of the same size. Reserve would round it up to twice as much.
func (e *Encoder[T]) reserveLike(batch arrow.RecordBatch) {
	for i, column := range batch.Columns() {
		b := e.builder.Field(i)
		b.Resize(column.Len())
		if texts, ok := column.(*array.String); ok {
			bytes := len(texts.ValueBytes())
			b.(*array.StringBuilder).ReserveData(bytes + bytes/8)
		}
	}
}
