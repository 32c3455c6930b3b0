package format

import (
	"bytes"
	"fmt"
	"math/bits"
	"sync"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/seeded"
)

// encodedSchema is a segment's schema in serialized form. Opening a file verifies all of it, but decodes a field only
// when it is used, and the whole schema only when Schema is called, because wide files have thousands of fields and
// queries read few of them.
type encodedSchema struct {
	id     int
	b      []byte
	starts []uint32 // offset of each field in b
	types  map[string]arrow.DataType
	once   sync.Once
	whole  *schema.Schema // set by once
}

// fieldFixed is the minimum encoded size of a schema field in bytes. It bounds the field count.
const fieldFixed = 4 + 4 + 3*4

func parseSchema(b []byte) (*encodedSchema, error) {
	c := byteCursor{b: b}
	f := &encodedSchema{b: b, id: int(c.u32()), types: map[string]arrow.DataType{}}
	n := c.u32()
	if c.err != nil || uint64(n)*fieldFixed > uint64(len(c.b)) {
		return nil, fmt.Errorf("%d fields do not fit in %d bytes", n, len(b))
	}

	f.starts = make([]uint32, n)
	names := newNameSet(int(n))
	at := len(b) - len(c.b)
	ambiguous := n == 0
	var last []byte // last type; adjacent fields often have the same
	for i := range f.starts {
		f.starts[i] = uint32(at)
		name, typ, end, err := fieldAt(b, at)
		if err != nil {
			return nil, fmt.Errorf("field %d: %w", i, err)
		}
		if i == 0 || !bytes.Equal(typ, last) {
			if err := f.parseType(typ); err != nil {
				return nil, fmt.Errorf("field %d: %w", i, err)
			}
			last = typ
		}
		ambiguous = ambiguous || !names.add(name)
		at = end
	}
	if at != len(b) {
		return nil, fmt.Errorf("%d unexpected bytes after the last schema field", len(b)-at)
	}
	if ambiguous { // a name occurs twice, or two names have the same hash
		return f, f.schema().Validate()
	}

	return f, nil
}

// fieldAt verifies the serialized schema field at an offset, with the rules of schema.Validate, and returns its name,
// type and end offset.
func fieldAt(b []byte, at int) (name, typ []byte, end int, err error) {
	if len(b)-at < fieldFixed {
		return nil, nil, 0, fmt.Errorf("truncated field: only %d bytes left", len(b)-at)
	}

	id := int32(le.Uint32(b[at:]))
	flags := le.Uint32(b[at+4:])
	name, at = textAt(b, at+8)
	typ, at = textAt(b, at)
	_, at = textAt(b, at)
	switch {
	case at < 0:
		return nil, nil, 0, fmt.Errorf("a name, type or description extends past the end of the schema")
	case flags > 1:
		return nil, nil, 0, fmt.Errorf("the nullable and reserved bytes have the invalid value %#x", flags)
	case id <= 0:
		return nil, nil, 0, fmt.Errorf("field id %d is not positive", id)
	case !isValidName(name):
		return nil, nil, 0, fmt.Errorf("%.40q is not a valid column name", name)
	}

	return name, typ, at, nil
}

func isValidName(name []byte) bool {
	if len(name) == 0 || len(name) > schema.MaxNameBytes {
		return false
	}
	return bytes.IndexByte(name, 0) < 0 && utf8.Valid(name)
}

// textAt returns the length-prefixed string at an offset of b, and its end offset. The end is -1 after an error, or if
// at is -1.
func textAt(b []byte, at int) (text []byte, end int) {
	if at < 0 || len(b)-at < 4 {
		return nil, -1
	}
	n := int(le.Uint32(b[at:]))
	at += 4
	if n > len(b)-at {
		return nil, -1
	}
	return b[at : at+n], at + n
}

// parseType parses and validates a column type from its text form, and caches the result for other schema fields.
func (f *encodedSchema) parseType(text []byte) error {
	if f.types[string(text)] != nil {
		return nil
	}
	t, err := schema.ParseArrowText(string(text))
	if err != nil {
		return err
	}
	one := schema.Schema{Fields: []schema.Field{{ID: 1, Name: "x", Type: t}}}
	if err := one.Validate(); err != nil {
		return err
	}
	f.types[string(text)] = t
	return nil
}

func (f *encodedSchema) len() int { return len(f.starts) }

// idOf returns the id of the i-th schema field.
func (f *encodedSchema) idOf(i uint32) int32 { return int32(le.Uint32(f.b[f.starts[i]:])) }

// at decodes the i-th schema field.
func (f *encodedSchema) at(i uint32) schema.Field {
	b := f.b
	at := int(f.starts[i])
	id := int32(le.Uint32(b[at:]))
	nullable := b[at+4] == 1
	name, at := textAt(b, at+8)
	typ, at := textAt(b, at)
	doc, _ := textAt(b, at)
	return schema.Field{ID: id, Name: string(name), Type: f.types[string(typ)], Nullable: nullable, Doc: string(doc)}
}

// typeOf returns the type of the i-th schema field, and whether it may be null.
func (f *encodedSchema) typeOf(i uint32) (t arrow.DataType, nullable bool) {
	at := int(f.starts[i])
	_, end := textAt(f.b, at+8)
	typ, _ := textAt(f.b, end)
	return f.types[string(typ)], f.b[at+4] == 1
}

// schema returns the segment's whole schema, which it decodes on first use.
func (f *encodedSchema) schema() *schema.Schema {
	f.once.Do(func() {
		f.whole = &schema.Schema{ID: f.id, Fields: make([]schema.Field, len(f.starts))}
		for i := range f.whole.Fields {
			f.whole.Fields[i] = f.at(uint32(i))
		}
	})
	return f.whole
}

// nameSet is a hash set that detects duplicate column names, ignoring case.
type nameSet struct{ slots []uint64 } // length is a power of two; 0 is a free slot

func newNameSet(n int) nameSet { return nameSet{make([]uint64, 2<<bits.Len(uint(n)*3/4))} }

// add inserts a column name's hash. It returns false if the name may be a duplicate.
func (s nameSet) add(name []byte) bool {
	var lower [schema.MaxNameBytes]byte
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower[i] = c
	}

	h := seeded.Bytes(lower[:len(name)]) | 1
	for at := h >> 32; ; at++ {
		switch slot := &s.slots[at%uint64(len(s.slots))]; *slot {
		case 0:
			*slot = h
			return true
		case h:
			return false
		}
	}
}

// columnDirectory is a segment's encoded column list: 32 bytes per column, sorted by field id.
type columnDirectory []byte

func (d columnDirectory) len() int { return len(d) / columnSize }

func (d columnDirectory) idOf(i int) int32 { return int32(le.Uint32(d[i*columnSize:])) }

func (d columnDirectory) at(i int) directoryEntry {
	b := d[i*columnSize:][:columnSize]
	return directoryEntry{
		fieldID:  int32(le.Uint32(b)),
		position: le.Uint32(b[4:]),
		meta:     fileSpan{off: le.Uint64(b[8:]), len: le.Uint64(b[16:]), sum: le.Uint64(b[24:])},
	}
}

// parseDirectory verifies a segment's column directory against the schema fields. All column metadata must end before
// offset limit.
func parseDirectory(b []byte, f *encodedSchema, limit uint64) (columnDirectory, error) {
	d := columnDirectory(b)
	if len(b) != f.len()*columnSize {
		return nil, fmt.Errorf("invalid column directory size: %d bytes for %d columns", len(b), f.len())
	}
	for i := range d.len() {
		col := d.at(i)
		if i > 0 && col.fieldID <= d.idOf(i-1) {
			return nil, fmt.Errorf("field id %d is out of order", col.fieldID)
		}
		if int64(col.position) >= int64(f.len()) || f.idOf(col.position) != col.fieldID {
			return nil, fmt.Errorf("field id %d is not at position %d of the schema", col.fieldID, col.position)
		}
		if err := col.meta.checkWithin(limit); err != nil {
			return nil, fmt.Errorf("meta of field %d: %w", col.fieldID, err)
		}
	}
	return d, nil
}

// find returns a field's position in the column directory, or false if it is absent.
func (d columnDirectory) find(fieldID int32) (place int, ok bool) {
	lo := 0
	hi := d.len()
	for lo < hi {
		if mid := (lo + hi) / 2; d.idOf(mid) < fieldID {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, lo < d.len() && d.idOf(lo) == fieldID
}
