package part

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/schema"
	"github.com/zeebo/xxh3"
)

// appendValues writes the values of a leaf that are not null, in Parquet's plain encoding.
func appendValues(b []byte, l *leaf, parts []schema.Leaf) []byte {
	if l.physical == typeBoolean {
		return appendBools(b, parts)
	}
	for _, part := range parts {
		if part.Count() == 0 { // its array may have no buffers
			continue
		}
		switch a := part.Values.(type) {
		case *array.Int8:
			b = appendWords(b, present(a.Int8Values(), part))
		case *array.Int16:
			b = appendWords(b, present(a.Int16Values(), part))
		case *array.Uint8:
			b = appendWords(b, present(a.Uint8Values(), part))
		case *array.Uint16:
			b = appendWords(b, present(a.Uint16Values(), part))
		case *array.Decimal128:
			b = appendDecimals(b, l, present(a.Values(), part))
		case *array.String, *array.Binary:
			for text := range textsOf(part) {
				b = appendText(b, text)
			}
		default:
			b = appendMemory(b, part, l.plainWidth())
		}
	}
	return b
}

// present returns those of the values of a leaf that are not null.
func present[T any](values []T, l schema.Leaf) []T {
	if l.Rows == nil {
		return values
	}
	out := make([]T, len(l.Rows))
	for i, row := range l.Rows {
		out[i] = values[row]
	}
	return out
}

// extend returns b with n more bytes, and these. They are not cleared.
func extend(b []byte, n int) (all, added []byte) {
	all = slices.Grow(b, n)[:len(b)+n]
	return all, all[len(b):]
}

// appendMemory writes values whose memory is their plain encoding.
func appendMemory(b []byte, l schema.Leaf, width int) []byte {
	data := l.Values.Data()
	all := data.Buffers()[1].Bytes()[data.Offset()*width:][:data.Len()*width]
	switch {
	case l.Rows == nil:
		return append(b, all...)
	case width == 4:
		return append(b, arrow.GetBytes(present(arrow.GetData[uint32](all), l))...)
	case width == 8:
		return append(b, arrow.GetBytes(present(arrow.GetData[uint64](all), l))...)
	}
	for _, row := range l.Rows {
		b = append(b, all[int(row)*width:][:width]...)
	}
	return b
}

func appendWords[T int8 | int16 | uint8 | uint16](b []byte, values []T) []byte {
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
			if part.Rows != nil {
				i = int(part.Rows[i])
			}
			if n%8 == 0 {
				b = append(b, 0)
			}
			if values.Value(i) {
				b[len(b)-1] |= 1 << (n % 8)
			}
			n++
		}
	}
	return b
}

func appendDecimals(b []byte, l *leaf, values []decimal128.Num) []byte {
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

// textsOf yields the strings or binaries of a leaf that are not null. They share the memory of the array.
func textsOf(l schema.Leaf) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		if l.Count() == 0 {
			return
		}
		offsets := offsetsOf(run{l.Values, 0, l.Values.Len()})
		var all string
		if data := l.Values.Data().Buffers()[2]; data != nil {
			all = unsafe.String(unsafe.SliceData(data.Bytes()), data.Len())
		}
		for i := range l.Count() {
			if l.Rows != nil {
				i = int(l.Rows[i])
			}
			if !yield(all[offsets[i]:offsets[i+1]]) {
				return
			}
		}
	}
}

func appendText(b []byte, text string) []byte {
	return append(le.AppendUint32(b, uint32(len(text))), text...)
}

// dictionary numbers texts in the order in which they first come. It is a hash table with linear probing, because a map takes three times as
// long, and every row of a column passes through it.
type dictionary struct {
	texts []string // by code
	bytes int      // of all texts
	slots []slot   // at most a quarter is in use
}

// slot has the key of a text, and its code plus 1; 0: it is free.
type slot struct {
	key  uint64
	code uint32
}

// encodeTexts returns the dictionary of a leaf, and the code of each value. It returns false if there are more than so many distinct ones.
func encodeTexts(parts []schema.Leaf, distinct, values int) (d *dictionary, codes []uint32, ok bool) {
	d = &dictionary{texts: make([]string, 0, distinct), slots: make([]slot, 4<<bits.Len(uint(distinct)))}
	codes = make([]uint32, 0, values)
	for _, part := range parts {
		for text := range textsOf(part) {
			if len(d.texts) > distinct {
				return nil, nil, false
			}
			codes = append(codes, d.codeOf(text))
		}
	}
	return d, codes, true
}

// codeOf returns the code of a text, and adds the text if it is new. The key of a text below 8 bytes is the text itself with its length, so
// it needs no comparison. Other keys are hashes with their highest bit set.
func (d *dictionary) codeOf(text string) uint32 {
	key := uint64(len(text))
	if len(text) < 8 {
		for i := range len(text) {
			key = key<<8 | uint64(text[i])
		}
	} else {
		key = xxh3.HashString(text) | 1<<63
	}

	for at := key * 0x9e3779b97f4a7c15 >> (64 - bits.TrailingZeros(uint(len(d.slots)))); ; at++ {
		s := &d.slots[at&uint64(len(d.slots)-1)]
		if s.code == 0 {
			d.texts = append(d.texts, text)
			d.bytes += len(text)
			*s = slot{key, uint32(len(d.texts))}
		}
		if s.key == key && (len(text) < 8 || d.texts[s.code-1] == text) {
			return s.code - 1
		}
	}
}
