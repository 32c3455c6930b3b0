package value

import (
	"bytes"
	"errors"

	"github.com/apache/arrow-go/v18/arrow/array"
)

// maxDimensions is PostgreSQL's limit for arrays.
const maxDimensions = 6

var (
	errDimensions = errors.New("wrong number of array dimensions")
	errBounds     = errors.New("array subscripts must start at 1")
	errElement    = errors.New("wrong element type")
)

// Dimensions returns the nesting depth of the list that holds an array.
func Dimensions(format int16, sent []byte) int {
	n := bytes.Count(sent[:len(sent)-len(bytes.TrimLeft(sent, "{ \t\r\n"))], []byte("{"))
	if format == BinaryFormat && len(sent) >= 4 {
		n = int(order.Uint32(sent))
	}
	return min(max(n, 1), maxDimensions)
}

// appendBinaryArray decodes an array in the format that arrayBinary describes.
func (d *Decoder) appendBinaryArray(b *array.ListBuilder, v []byte) error {
	if len(v) < 12 || uint64(len(v)) < 12+8*uint64(order.Uint32(v)) {
		return errLength
	}
	if decodedType(order.Uint32(v[8:])) != decodedType(d.oid) {
		return errElement
	}

	end := 12 + 8*order.Uint32(v)
	if end == 12 {
		b.Append(true)
		return nil
	}
	rest, err := d.takeBinaryArray(b, v[12:end], v[end:])
	if err == nil && len(rest) > 0 {
		return errLength
	}
	return err
}

// takeBinaryArray decodes the cells of an array, and returns the bytes after them. bounds has the length and the lower
// bound of each dimension.
func (d *Decoder) takeBinaryArray(b array.Builder, bounds, cells []byte) (_ []byte, err error) {
	list, isList := b.(*array.ListBuilder)
	switch {
	case isList != (len(bounds) > 0):
		return nil, errDimensions
	case !isList:
		cell, rest, ok := CutCell(cells)
		if !ok {
			return nil, errLength
		}
		return rest, d.append(b, cell)
	case order.Uint32(bounds) > uint32(len(cells)/4) || (order.Uint32(bounds) == 0 && len(cells) > 0):
		return nil, errLength
	case order.Uint32(bounds[4:]) > 1: // some drivers count from 0
		return nil, errBounds
	}

	list.Append(true)
	for i := uint32(0); i < order.Uint32(bounds) && err == nil; i++ {
		cells, err = d.takeBinaryArray(list.ValueBuilder(), bounds[8:], cells)
	}
	return cells, err
}

// CutCell returns the length-prefixed value at the start of v, which is nil for a null. ok is false if v ends before
// the value.
func CutCell(v []byte) (cell, rest []byte, ok bool) {
	if len(v) < 4 {
		return nil, nil, false
	}
	size := int(int32(order.Uint32(v)))
	v = v[4:]
	switch {
	case size < 0:
		return nil, v, true
	case size > len(v):
		return nil, nil, false
	}
	return v[:size], v[size:], true
}
