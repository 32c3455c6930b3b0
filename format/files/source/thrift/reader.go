package thrift

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
)

// Type codes in the Thrift compact protocol.
const (
	kindTrue   = 1
	kindFalse  = 2
	kindByte   = 3
	kindI16    = 4
	kindI32    = 5
	kindI64    = 6
	kindDouble = 7
	kindBinary = 8
	kindList   = 9
	kindSet    = 10
	kindStruct = 12
)

// A compactReader decodes the Thrift compact protocol. After its first error, it returns only zeros. left limits the
// bytes that it may consume.
type compactReader struct {
	r    *bufio.Reader
	left int
	err  error
}

func (t *compactReader) byte() byte {
	if t.err == nil && t.left == 0 {
		t.err = errors.New("Thrift struct exceeds the available bytes")
	}
	if t.err != nil {
		return 0
	}
	t.left--
	b, err := t.r.ReadByte()
	t.err = err
	return b
}

func (t *compactReader) varint() (v uint64) {
	for shift := 0; shift < 64; shift += 7 {
		b := t.byte()
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return v
		}
	}
	t.fail("Thrift varint is longer than 64 bits")
	return 0
}

func (t *compactReader) fail(why string) {
	if t.err == nil {
		t.err = errors.New(why)
	}
}

func (t *compactReader) zigzag() int64 {
	v := t.varint()
	return int64(v>>1) ^ -int64(v&1)
}

// field reads the next Thrift field header: it updates id, and returns the field's type code, or 0 at the end of the
// struct.
func (t *compactReader) field(id *int16) (kind byte) {
	b := t.byte()
	if b == 0 {
		return 0
	}
	if delta := int16(b >> 4); delta != 0 {
		*id += delta
	} else {
		*id = int16(t.zigzag())
	}
	return b & 0x0f
}

// fields yields the id and the kind of each field, until the end of the struct or an error.
// The caller reads or skips each value.
func (t *compactReader) fields() iter.Seq2[int16, byte] {
	return func(yield func(int16, byte) bool) {
		id := int16(0)
		for {
			kind := t.field(&id)
			if t.err != nil || kind == 0 || !yield(id, kind) {
				return
			}
		}
	}
}

func (t *compactReader) skip(kind byte, depth int) {
	if depth > 16 {
		t.fail("Thrift struct is nested too deeply")
	}
	if t.err != nil {
		return
	}
	switch kind {
	case kindTrue, kindFalse:
	case kindByte:
		t.byte()
	case kindI16, kindI32, kindI64:
		t.varint()
	case kindDouble:
		t.discard(8)
	case kindBinary:
		t.discard(t.varint())
	case kindList, kindSet:
		t.skipList(depth)
	case kindStruct:
		for _, inner := range t.fields() {
			t.skip(inner, depth+1)
		}
	default:
		t.fail(fmt.Sprintf("unsupported Thrift type %d", kind)) // page headers have no maps
	}
}

// list reads a Thrift list header, and returns the element count and the element type code.
func (t *compactReader) list() (n uint64, kind byte) {
	b := t.byte()
	n = uint64(b >> 4)
	if n == 15 {
		n = t.varint()
	}
	return n, b & 0x0f
}

func (t *compactReader) skipList(depth int) {
	n, kind := t.list()
	if kind == kindTrue || kind == kindFalse {
		kind = kindByte // a bool in a list takes a byte
	}
	for ; n > 0 && t.err == nil; n-- {
		t.skip(kind, depth+1)
	}
}

func (t *compactReader) discard(n uint64) {
	if n > uint64(t.left) {
		t.fail("too long")
		return
	}
	t.left -= int(n)
	if _, err := t.r.Discard(int(n)); err != nil {
		t.fail(err.Error())
	}
}
