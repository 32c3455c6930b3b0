package govalue

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"reflect"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// plainKind is a pair of a Go type and a column type that needs hardly any conversion.
type plainKind int

const (
	notPlain plainKind = iota
	plain32            // a number of that width, in a column of the same type
	plain64
	plainString
	plainInstant // a time.Time in a TIMESTAMPTZ
)

func plainKindOf(t reflect.Type, to arrow.DataType) plainKind {
	isSameNumber := numberTypes[t.Kind()] != nil && numberTypes[t.Kind()].ID() == to.ID() && !isValuer(t)
	switch {
	case isSameNumber && t.Size() == 4:
		return plain32
	case isSameNumber && t.Size() == 8:
		return plain64
	case t == reflect.TypeFor[string]() && to.ID() == arrow.STRING:
		return plainString
	case t == timeType && schema.IsZoned(to) && to.(*arrow.TimestampType).Unit == arrow.Microsecond:
		return plainInstant
	}
	return notPlain
}

// plainColumn collects a field of a common type, which may be in an sql.Null, in buffers that it reuses. A builder and
// its encodeFunc take three times as long.
type plainColumn struct {
	kind   plainKind
	offset uintptr // of the field
	valid  uintptr // the offset of Valid within the field; 0: it is never null

	index int // in the batch
	field arrow.Field

	values []byte
	ends   []int32 // of the strings in values, after a 0
	nulls  []int
}

// newPlainColumn returns the column for a field. Its kind may be notPlain.
func newPlainColumn(f reflect.StructField, column arrow.Field, index int) plainColumn {
	c := plainColumn{offset: f.Offset, index: index, field: column, ends: []int32{0}}
	t := f.Type
	if isOptional(t) && column.Nullable {
		c.valid = t.Field(1).Offset
		t = t.Field(0).Type
	}
	c.kind = plainKindOf(t, column.Type)
	return c
}

// maxPlainSeconds is the distance from 1970 up to which all times fit a timestamp in microseconds.
const maxPlainSeconds = 1<<63/1_000_000 - 1

// zeroValue is as large as each plain type, and all its bytes are zero.
var zeroValue time.Time

// appendPlain appends row number n to some columns, and returns the first error. Like an encodeFunc, it appends a value
// in any case.
func appendPlain(columns []plainColumn, row unsafe.Pointer, n int) (first error) {
	for i := range columns {
		c := &columns[i]
		p := unsafe.Add(row, c.offset)
		if c.valid != 0 && !*(*bool)(unsafe.Add(p, c.valid)) {
			c.nulls = append(c.nulls, n)
			p = unsafe.Pointer(&zeroValue)
		}

		switch c.kind {
		case plain32:
			c.values = binary.NativeEndian.AppendUint32(c.values, *(*uint32)(p))
		case plain64:
			c.values = binary.NativeEndian.AppendUint64(c.values, *(*uint64)(p))
		case plainInstant:
			at := (*time.Time)(p)
			if seconds := at.Unix(); first == nil && (seconds < -maxPlainSeconds || seconds > maxPlainSeconds) {
				first = c.misfit(at.String(), convert.ErrRange)
			}
			c.values = binary.NativeEndian.AppendUint64(c.values, uint64(at.UnixMicro()))
		case plainString:
			text := *(*string)(p)
			if len(text) > maxStringBytes || !utf8.ValidString(text) {
				first = cmp.Or(first, c.misfit(text, errText))
				text = ""
			}
			c.values = append(c.values, text...)
			c.ends = append(c.ends, int32(len(c.values)))
		}
	}
	return first
}

// maxStringBytes keeps the offsets of a batch within 32 bits.
const maxStringBytes = 1 << 30

var errText = errors.New("it is not valid UTF-8, or longer than 1 GiB")

func (c *plainColumn) misfit(text string, reason error) error {
	return inColumn(c.field.Name, convert.Misfit(text, c.field.Type, reason))
}

// take returns the column's rows, which are valid until the next append, and empties it.
func (c *plainColumn) take(rows int) arrow.Array {
	buffers := []*memory.Buffer{nil}
	if len(c.nulls) > 0 {
		validity := bytes.Repeat([]byte{0xff}, int(bitutil.BytesForBits(int64(rows))))
		for _, row := range c.nulls {
			bitutil.ClearBit(validity, row)
		}
		buffers[0] = memory.NewBufferBytes(validity)
	}
	if c.kind == plainString {
		buffers = append(buffers, memory.NewBufferBytes(arrow.GetBytes(c.ends)))
	}
	buffers = append(buffers, memory.NewBufferBytes(c.values))
	data := array.NewData(c.field.Type, rows, buffers, nil, len(c.nulls), 0)

	c.values = c.values[:0]
	c.ends = c.ends[:1]
	c.nulls = c.nulls[:0]
	return array.MakeFromData(data)
}
