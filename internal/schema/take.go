package schema

import (
	"fmt"
	"math"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// none is the row index for which Take returns null.
const none = -1

// Take returns the rows a[rows[0]], a[rows[1]], …. A negative index gives a
// null; other indexes must be in range. The type must be canonical. It fails if
// the result would have more than 2 GiB of text or 2^31 list elements. a is not
// changed; the caller releases the result.
func Take(mem memory.Allocator, a arrow.Array, rows []int32) (arrow.Array, error) {
	if len(rows) == 0 {
		return array.MakeArrayOfNull(mem, a.DataType(), 0), nil
	}
	t := taker{mem: mem, rows: rows}
	defer t.release()
	if err := t.values(Storage(a)); err != nil {
		return nil, err
	}
	nulls := t.validity(a)
	data := array.NewData(a.DataType(), len(rows), t.buffers, t.children, nulls, 0)
	defer data.Release()
	return array.MakeFromData(data), nil
}

// TakeEither is Take from the rows of a, followed by the rows of more. more may be nil.
func TakeEither(mem memory.Allocator, a, more arrow.Array, rows []int32) (arrow.Array, error) {
	if more == nil {
		return Take(mem, a, rows)
	}
	both, err := array.Concatenate([]arrow.Array{a, more}, mem)
	if err != nil {
		return nil, err
	}
	defer both.Release()
	return Take(mem, both, rows)
}

// taker builds the Arrow buffers for an array that is gathered from another array by row index (see Take).
type taker struct {
	mem      memory.Allocator
	rows     []int32
	buffers  []*memory.Buffer // the first is the validity
	children []arrow.ArrayData
}

func (t *taker) release() {
	for _, b := range t.buffers {
		if b != nil {
			b.Release()
		}
	}
	for _, c := range t.children {
		c.Release()
	}
}

// buffer adds a new buffer of size bytes to the gathered Arrow array, and returns it for filling.
func (t *taker) buffer(size int) []byte {
	b := memory.NewResizableBuffer(t.mem)
	b.Resize(size)
	t.buffers = append(t.buffers, b)
	return b.Bytes()
}

// validity builds the gathered array's validity bitmap, if there are nulls, and returns the null count.
func (t *taker) validity(a arrow.Array) (nulls int) {
	if a.NullN() == 0 && !t.anyNone() {
		return 0
	}

	valid, offset := a.NullBitmapBytes(), a.Data().Offset()
	b := memory.NewResizableBuffer(t.mem)
	b.Resize(int(bitutil.BytesForBits(int64(len(t.rows)))))
	bits := b.Bytes()
	clear(bits)
	for i, row := range t.rows {
		if row < 0 || (len(valid) > 0 && !bitutil.BitIsSet(valid, offset+int(row))) {
			nulls++
			continue
		}
		bits[i/8] |= 1 << (i % 8)
	}

	t.buffers[0] = b
	return nulls
}

func (t *taker) anyNone() bool {
	for _, row := range t.rows {
		if row < 0 {
			return true
		}
	}
	return false
}

// values gathers the selected rows of a into new Arrow buffers, except for the validity bitmap.
func (t *taker) values(a arrow.Array) error {
	t.buffers = append(t.buffers, nil)
	switch a := a.(type) {
	case *array.String:
		return t.texts(a.ValueOffsets(), a.ValueBytes())
	case *array.Binary:
		return t.texts(a.ValueOffsets(), a.ValueBytes())
	case *array.Boolean:
		t.bools(a)
		return nil
	case *array.Struct:
		return t.fields(a)
	case array.ListLike:
		return t.lists(a)
	}

	fixed, ok := a.DataType().(arrow.FixedWidthDataType)
	if !ok {
		return fmt.Errorf("BUG: Take does not support type %s", a.DataType())
	}

	t.fixed(a.Data(), fixed.BitWidth()/8)
	return nil
}

func (t *taker) fixed(d arrow.ArrayData, width int) {
	from := d.Buffers()[1].Bytes()[d.Offset()*width:]
	to := t.buffer(len(t.rows) * width)
	switch width {
	case 1:
		copyRows(to, from, t.rows)
	case 2:
		copyRows(as[uint16](to), as[uint16](from), t.rows)
	case 4:
		copyRows(as[uint32](to), as[uint32](from), t.rows)
	case 8:
		copyRows(as[uint64](to), as[uint64](from), t.rows)
	case 16:
		copyRows(as[[2]uint64](to), as[[2]uint64](from), t.rows)
	default:
		copyWide(to, from, t.rows, width)
	}
}

// as reinterprets b as a slice of T.
func as[T any](b []byte) []T {
	var value T
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/int(unsafe.Sizeof(value)))
}

// bytesOf reinterprets values as bytes.
func bytesOf[T any](values []T) []byte {
	var value T
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), len(values)*int(unsafe.Sizeof(value)))
}

func copyRows[T any](to, from []T, rows []int32) {
	var zero T
	for i, row := range rows {
		if row < 0 {
			to[i] = zero
			continue
		}
		to[i] = from[row]
	}
}

func copyWide(to, from []byte, rows []int32, width int) {
	for i, row := range rows {
		value := to[i*width : (i+1)*width]
		if row < 0 {
			clear(value)
			continue
		}
		copy(value, from[int(row)*width:])
	}
}

func (t *taker) bools(a *array.Boolean) {
	to := t.buffer(int(bitutil.BytesForBits(int64(len(t.rows)))))
	clear(to)
	for i, row := range t.rows {
		if row >= 0 && a.Value(int(row)) {
			to[i/8] |= 1 << (i % 8)
		}
	}
}

// texts gathers the selected strings into new Arrow offset and data buffers. data starts at offsets[0].
func (t *taker) texts(offsets []int32, data []byte) error {
	ends := as[int32](t.buffer(4 * (len(t.rows) + 1)))
	ends[0] = 0
	total := int64(0)
	for i, row := range t.rows {
		if row >= 0 {
			total += int64(offsets[row+1] - offsets[row])
		}
		if total > math.MaxInt32 {
			return tooManyBytes(len(t.rows))
		}
		ends[i+1] = int32(total)
	}

	to := t.buffer(int(total))
	for i, row := range t.rows {
		if row >= 0 {
			copy(to[ends[i]:], data[offsets[row]-offsets[0]:offsets[row+1]-offsets[0]])
		}
	}
	return nil
}

func (t *taker) fields(a *array.Struct) error {
	for i := range a.NumField() {
		if err := t.child(a.Field(i), t.rows); err != nil {
			return err
		}
	}
	return nil
}

func (t *taker) child(a arrow.Array, rows []int32) error {
	taken, err := Take(t.mem, a, rows)
	if err != nil {
		return err
	}
	defer taken.Release()
	taken.Data().Retain()
	t.children = append(t.children, taken.Data())
	return nil
}

func (t *taker) lists(a array.ListLike) error {
	ends := as[int32](t.buffer(4 * (len(t.rows) + 1)))
	ends[0] = 0
	var elements []int32
	for i, row := range t.rows {
		if row >= 0 && a.IsValid(int(row)) { // a null list may span elements, which PlainBytes does not count
			start, end := a.ValueOffsets(int(row))
			if int64(len(elements))+end-start > math.MaxInt32 {
				return tooManyBytes(len(t.rows))
			}
			for e := start; e < end; e++ {
				elements = append(elements, int32(e))
			}
		}
		ends[i+1] = int32(len(elements))
	}

	return t.child(a.ListValues(), elements)
}

// FieldOf returns field i of a struct array, with a null wherever the struct is null. The caller releases the result.
func FieldOf(mem memory.Allocator, a *array.Struct, i int) (arrow.Array, error) {
	field := a.Field(i)
	hidesValue := false
	for row := 0; row < a.Len() && a.NullN() > 0 && !hidesValue; row++ {
		hidesValue = a.IsNull(row) && field.IsValid(row)
	}
	if !hidesValue {
		field.Retain()
		return field, nil
	}

	rows := make([]int32, a.Len())
	for row := range rows {
		rows[row] = int32(row)
		if a.IsNull(row) {
			rows[row] = none
		}
	}
	return Take(mem, field, rows)
}
