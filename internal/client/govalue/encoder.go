package govalue

import (
	"cmp"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Encoder collects structs in a batch, which has a column for each of their fields. It is not safe for concurrent use.
type Encoder[T any] struct {
	batchEncoder

	row       T    // on the heap, so that Append does not allocate
	isPointer bool // T points to the struct
}

// batchEncoder is the part of an Encoder that is the same for all types.
type batchEncoder struct {
	schema   *arrow.Schema
	plain    []plainColumn
	builders []array.Builder // by column; nil for a plain column
	fields   []fieldEncoder  // of the builders
	required []int           // the NOT NULL columns whose fields can be null
	state    encodeState

	rowBytes int   // of the fields with builders
	rows     int   // including the rejected ones
	rejected []int // the rows that Append has failed for, in ascending order
}

// NewEncoder returns an encoder for some columns of a table. zone is that of the strings without an offset. It fails if
// a field has no column, or one of another type.
func NewEncoder[T any](table []arrow.Field, zone *time.Location) (*Encoder[T], error) {
	t := reflect.TypeFor[T]()
	isPointer := t.Kind() == reflect.Pointer
	if isPointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil, fault.Errorf(fault.InvalidArgument, "the rows must be structs, not %s", t)
	}
	bound, err := bindFields(t, table)
	if err != nil {
		return nil, err
	}

	e := &Encoder[T]{isPointer: isPointer}
	e.state.rules = assignment(zone)
	var columns []arrow.Field
	for _, f := range bound {
		column := table[f.column]
		if err := e.addColumn(f.StructField, column); err != nil {
			return nil, inColumn(column.Name, err)
		}
		columns = append(columns, arrow.Field{Name: column.Name, Type: column.Type, Nullable: true})
	}
	e.schema = arrow.NewSchema(columns, nil)
	return e, nil
}

func (e *batchEncoder) addColumn(f reflect.StructField, column arrow.Field) error {
	index := len(e.builders)
	if plain := newPlainColumn(f, column, index); plain.kind != notPlain {
		e.plain = append(e.plain, plain)
		e.builders = append(e.builders, nil)
		return nil
	}

	b := array.NewBuilder(memory.DefaultAllocator, column.Type)
	encode, err := e.state.compile(f.Type, b)
	e.builders = append(e.builders, b)
	e.fields = append(e.fields, fieldEncoder{encode, f.Offset, column.Name})
	e.rowBytes += int(f.Type.Size())
	mayBeNull := hasNil(f.Type) || isOptional(f.Type) || isValuer(f.Type)
	if mayBeNull && !column.Nullable {
		e.required = append(e.required, index)
	}
	return err
}

// Append copies a row into the batch. A row that fails is left out.
func (e *Encoder[T]) Append(row *T) error {
	e.row = *row
	p := unsafe.Pointer(&e.row)
	if e.isPointer {
		p = *(*unsafe.Pointer)(p)
	}
	if p == nil {
		return fault.Errorf(fault.InvalidArgument, "the row is nil")
	}
	return e.append(p)
}

func (e *batchEncoder) append(row unsafe.Pointer) error {
	err := appendPlain(e.plain, row, e.rows)
	if len(e.fields) > 0 {
		err = cmp.Or(err, e.appendToBuilders(row))
	}
	if err != nil {
		e.rejected = append(e.rejected, e.rows)
	}
	e.rows++
	return err
}

func (e *batchEncoder) appendToBuilders(row unsafe.Pointer) error {
	e.state.bytes += e.rowBytes
	if err := encodeFields(e.fields, row); err != nil {
		return err
	}
	for _, i := range e.required {
		if e.builders[i].IsNull(e.rows) {
			return fault.Errorf(fault.NotNullViolation, "column %q is NOT NULL, but its value is nil",
				e.schema.Field(i).Name)
		}
	}
	return nil
}

// Schema returns the columns of the batches.
func (e *batchEncoder) Schema() *arrow.Schema { return e.schema }

// Size returns the number of rows in the batch, and an estimate of its bytes. Both include the rejected rows.
func (e *batchEncoder) Size() (rows, bytes int) {
	bytes = e.state.bytes
	for i := range e.plain {
		bytes += len(e.plain[i].values)
	}
	return e.rows, bytes
}

// Take returns the batch, which is valid until the next Append, and begins an empty one.
func (e *batchEncoder) Take() (arrow.RecordBatch, error) {
	columns := make([]arrow.Array, len(e.builders))
	for i := range e.plain {
		columns[e.plain[i].index] = e.plain[i].take(e.rows)
	}
	for i, b := range e.builders {
		if b != nil {
			columns[i] = b.NewArray()
			b.Resize(e.rows) // the next batch is likely to be as long
		}
	}
	batch := array.NewRecordBatch(e.schema, columns, int64(e.rows))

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
