package parquetfile

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/internal/schema"
)

var le = binary.LittleEndian

// appendValues writes a leaf column's non-null values in Parquet's plain encoding.
func appendValues(b []byte, l *leafColumn, parts []schema.Leaf) []byte {
	if l.physical == typeBoolean {
		return appendBools(b, parts)
	}
	for _, part := range parts {
		if part.Count() == 0 { // its array may have no buffers
			continue
		}
		switch a := part.Values.(type) {
		case *array.Int8:
			b = appendWords(b, nonNullValues(a.Int8Values(), part))
		case *array.Int16:
			b = appendWords(b, nonNullValues(a.Int16Values(), part))
		case *array.Uint8:
			b = appendWords(b, nonNullValues(a.Uint8Values(), part))
		case *array.Uint16:
			b = appendWords(b, nonNullValues(a.Uint16Values(), part))
		case *array.Decimal128:
			b = appendDecimals(b, l, nonNullValues(a.Values(), part))
		case *array.Decimal64:
			if l.physical == typeInt32 {
				b = appendWords(b, nonNullValues(a.Values(), part))
			} else {
				b = appendMemory(b, part, 8)
			}
		case *array.Dictionary:
			for _, code := range nonNullValues(codesOf(a), part) {
				b = appendText(b, schema.BytesAt(a.Dictionary(), int(code)))
			}
		case *array.String, *array.Binary:
			offsets, all := textsOf(part)
			for i := range part.Count() {
				row := part.Row(i)
				b = appendText(b, all[offsets[row]:offsets[row+1]])
			}
		default:
			b = appendMemory(b, part, l.plainWidth())
		}
	}
	return b
}

// nonNullValues returns a leaf column's non-null values.
func nonNullValues[T any](values []T, l schema.Leaf) []T {
	if l.Rows == nil {
		return values
	}
	out := make([]T, len(l.Rows))
	for i, row := range l.Rows {
		out[i] = values[row]
	}
	return out
}

// extend grows b by n uninitialized bytes, and returns the whole slice and the added part.
func extend(b []byte, n int) (all, added []byte) {
	all = slices.Grow(b, n)[:len(b)+n]
	return all, all[len(b):]
}

// appendMemory copies fixed-width values, whose Arrow representation equals Parquet's plain encoding.
func appendMemory(b []byte, l schema.Leaf, width int) []byte {
	data := l.Values.Data()
	all := data.Buffers()[1].Bytes()[data.Offset()*width:][:data.Len()*width]
	switch {
	case l.Rows == nil:
		return append(b, all...)
	case width == 4:
		return append(b, arrow.GetBytes(nonNullValues(arrow.GetData[uint32](all), l))...)
	case width == 8:
		return append(b, arrow.GetBytes(nonNullValues(arrow.GetData[uint64](all), l))...)
	}
	for _, row := range l.Rows {
		b = append(b, all[int(row)*width:][:width]...)
	}
	return b
}

func appendWords[T int8 | int16 | uint8 | uint16 | decimal.Decimal64](b []byte, values []T) []byte {
	b, words := extend(b, 4*len(values))
	for i, v := range values {
		le.PutUint32(words[4*i:], uint32(int32(v)))
	}
	return b
}

func appendBools(b []byte, parts []schema.Leaf) []byte {
	n := 0
	for _, part := range parts {
		values := part.Values.(*array.Boolean)
		for i := range part.Count() {
			if n%8 == 0 {
				b = append(b, 0)
			}
			if values.Value(part.Row(i)) {
				b[len(b)-1] |= 1 << (n % 8)
			}
			n++
		}
	}
	return b
}

func appendDecimals(b []byte, l *leafColumn, values []decimal128.Num) []byte {
	b, out := extend(b, l.plainWidth()*len(values))
	switch l.physical {
	case typeInt32:
		for i, v := range values {
			le.PutUint32(out[4*i:], uint32(v.LowBits()))
		}
	case typeInt64:
		for i, v := range values {
			le.PutUint64(out[8*i:], v.LowBits())
		}
	default:
		var wide [16]byte
		for i, v := range values {
			binary.BigEndian.PutUint64(wide[:], uint64(v.HighBits()))
			binary.BigEndian.PutUint64(wide[8:], v.LowBits())
			copy(out[l.width*i:], wide[16-l.width:])
		}
	}
	return b
}

// textsOf returns the offset and data buffers of a non-empty string or binary leaf column.
func textsOf(l schema.Leaf) (offsets []int32, all []byte) {
	if data := l.Values.Data().Buffers()[2]; data != nil {
		all = data.Bytes()
	}
	return arrow.GetOffsets[int32](l.Values.Data(), 1), all
}

func codesOf(a *array.Dictionary) []uint16 { return a.Indices().(*array.Uint16).Values() }

func appendText(b, text []byte) []byte {
	return append(le.AppendUint32(b, uint32(len(text))), text...)
}
