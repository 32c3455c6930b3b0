package format

import (
	"fmt"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// columnReader decodes one page into Arrow buffers.
type columnReader struct {
	*codec.Decoder
	mem memory.Allocator
}

// readColumn is a function that decodes n values of type t from a page into Arrow array data.
type readColumn func(c columnReader, t arrow.DataType, n int) (*array.Data, error)

// column decodes a column's validity bitmap and its n values of type t into Arrow array data.
func (c columnReader) column(t arrow.DataType, n int) (*array.Data, error) {
	validity, nulls, err := c.validity(n)
	if err != nil {
		return nil, err
	}
	return c.values(t, n, validity, nulls)
}

// values decodes a column's n values, which follow its validity bitmap in the page, into Arrow array data. The data of
// a nested type lacks its children.
func (c columnReader) values(t arrow.DataType, n int, validity *memory.Buffer, nulls int) (_ *array.Data, err error) {
	bufs := []*memory.Buffer{validity}
	switch t := schema.StorageType(t).(type) {
	case *arrow.BooleanType:
		bufs, err = c.bools(bufs, n)
	case *arrow.StringType, *arrow.BinaryType:
		bufs, err = c.strings(bufs, n)
	case *arrow.FixedSizeBinaryType:
		bufs, err = c.readFixedBinary(bufs, t.ByteWidth, n)
	case *arrow.Decimal128Type, *arrow.MonthDayNanoIntervalType:
		bufs, err = c.wide(bufs, n)
	case *arrow.StructType:
	case *arrow.MapType, *arrow.ListType:
		bufs, err = c.offsets(bufs, n)
	default:
		bufs, err = c.words(bufs, t.(arrow.FixedWidthDataType), n)
	}
	if err != nil {
		return nil, err
	}

	return newOwningData(t, n, bufs, nulls), nil
}

// newOwningData returns Arrow array data that takes ownership of the given buffers.
func newOwningData(t arrow.DataType, n int, bufs []*memory.Buffer, nulls int) *array.Data {
	data := array.NewData(t, n, bufs, nil, nulls, 0)
	for _, b := range bufs {
		if b != nil {
			b.Release()
		}
	}
	return data
}

// buffer allocates n bytes and charges them to the page's memory budget.
func (c columnReader) buffer(n int) (*memory.Buffer, error) {
	if err := c.Spend(int64(n)); err != nil {
		return nil, err
	}
	return c.prepaidBuffer(n), nil
}

// prepaidBuffer allocates an Arrow buffer of n bytes that were already charged to the page's memory budget.
func (c columnReader) prepaidBuffer(n int) *memory.Buffer {
	b := memory.NewResizableBuffer(c.mem)
	b.Resize(n)
	return b
}

func wordsOf[T kern.Uint | int32](b *memory.Buffer) []T {
	var v T
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b.Bytes()))), b.Len()/int(unsafe.Sizeof(v)))
}

// validity reads the validity bitmap of n rows. It returns no buffer if there are no nulls.
func (c columnReader) validity(n int) (*memory.Buffer, int, error) {
	valid, constant, err := c.GetConstantBits(n)
	switch {
	case err != nil:
		return nil, 0, fmt.Errorf("validity: %w", err)
	case constant && (valid || n == 0):
		return nil, 0, nil
	}

	b, err := c.buffer((n + 7) / 8)
	if err != nil {
		return nil, 0, err
	}

	clear(b.Bytes())
	if constant {
		return b, n, nil
	}
	if err := c.GetBits(b.Bytes(), n); err != nil {
		return nil, 0, fmt.Errorf("validity: %w", err)
	}

	return b, n - codec.CountOnes(b.Bytes(), n), nil
}

func (c columnReader) bools(bufs []*memory.Buffer, n int) ([]*memory.Buffer, error) {
	b, err := c.buffer((n + 7) / 8)
	if err != nil {
		return nil, err
	}
	clear(b.Bytes())
	return append(bufs, b), c.GetBits(b.Bytes(), n)
}

func (c columnReader) words(bufs []*memory.Buffer, t arrow.FixedWidthDataType, n int) ([]*memory.Buffer, error) {
	b, err := c.buffer(n * t.BitWidth() / 8)
	if err != nil {
		return nil, err
	}
	switch t.BitWidth() {
	case 8:
		err = codec.GetInts(c.Decoder, wordsOf[uint8](b))
	case 16:
		err = codec.GetInts(c.Decoder, wordsOf[uint16](b))
	case 32:
		err = codec.GetInts(c.Decoder, wordsOf[uint32](b))
	case 64:
		err = codec.GetInts(c.Decoder, wordsOf[uint64](b))
	}
	return append(bufs, b), err
}

func (c columnReader) wide(bufs []*memory.Buffer, n int) ([]*memory.Buffer, error) {
	b, err := c.buffer(n * 16)
	if err != nil {
		return nil, err
	}
	return append(bufs, b), c.GetWide(wordsOf[uint64](b))
}

func (c columnReader) strings(bufs []*memory.Buffer, n int) ([]*memory.Buffer, error) {
	offsets, err := c.buffer((n + 1) * 4)
	if err != nil {
		return nil, err
	}
	data := memory.NewBufferBytes(nil)
	err = c.GetStrings(wordsOf[int32](offsets), func(n int) []byte {
		data = c.prepaidBuffer(n)
		return data.Bytes()
	})
	return append(bufs, offsets, data), err
}

// readFixedBinary decodes n fixed-size binary or UUID values, which are stored as strings, and verifies their width.
func (c columnReader) readFixedBinary(bufs []*memory.Buffer, width, n int) ([]*memory.Buffer, error) {
	bufs, err := c.strings(bufs, n)
	if err != nil {
		return nil, err
	}
	defer bufs[1].Release() // offsets, which a fixed-width array does not need
	for i, at := range wordsOf[int32](bufs[1]) {
		if int(at) != i*width {
			return nil, fmt.Errorf("fixed-width value %d does not have %d bytes", i-1, width)
		}
	}
	return []*memory.Buffer{bufs[0], bufs[2]}, nil
}

// offsets decodes the lengths of n lists or maps into an Arrow offset buffer.
func (c columnReader) offsets(bufs []*memory.Buffer, n int) ([]*memory.Buffer, error) {
	b, err := c.buffer((n + 1) * 4)
	if err != nil {
		return nil, err
	}
	total, err := c.GetOffsets(wordsOf[int32](b))
	if err != nil {
		return nil, err
	}
	if total > codec.MaxElements {
		return nil, fmt.Errorf("the page has %d list elements; the limit is %d", total, codec.MaxElements)
	}
	return append(bufs, b), nil
}
