package thrift

import (
	"encoding/binary"
	"io"

	"github.com/apache/thrift/lib/go/thrift"
)

// Ids of fields in the footer of a Parquet file.
const (
	schemaOfFile       = 2  // FileMetaData.schema
	logicalTypeOfField = 10 // SchemaElement.logicalType
	timeType           = 7  // LogicalType.TIME
	timestampType      = 8  // LogicalType.TIMESTAMP
	unitOfTime         = 2  // TimeType.unit, TimestampType.unit
	newestType         = 18 // LogicalType.GEOGRAPHY, the newest that arrow-go knows
	newestUnit         = 3  // TimeUnit.NANOS
	unusedType         = 9
)

// WithKnownTypes returns a Parquet file without the logical types that arrow-go does not know, because it panics on
// them. Their columns then have their physical type, as the format demands of older readers. It rejects a footer
// that is damaged, or whose schema exceeds the limits in limits.go. The result keeps the checked bytes, because a
// remote server could answer a second read with others.
func WithKnownTypes(at io.ReaderAt, size int64) (io.ReaderAt, error) {
	const tail = 8 // length of the footer and "PAR1"
	end := make([]byte, tail)
	if size < tail {
		return at, nil // arrow-go reports the error
	}
	if _, err := at.ReadAt(end, size-tail); err != nil && err != io.EOF {
		return nil, err
	}
	at = &patchedFile{at, size - tail, end}
	length := int64(binary.LittleEndian.Uint32(end))
	if string(end[4:]) != "PAR1" || length > size-tail {
		return at, nil
	}

	footer := make([]byte, length)
	start := size - tail - length
	if _, err := at.ReadAt(footer, start); err != nil && err != io.EOF {
		return nil, err
	}
	for _, head := range unknownTypes(footer) {
		hide(footer, head)
	}
	if err := checkFooter(footer); err != nil { // after hide, which also changes the ids of later fields
		return nil, err
	}
	return &patchedFile{at, start, footer}, nil
}

// hide makes readers skip the Parquet logicalType field whose header is at offset head, by changing its field id to an
// unknown id. The footer length stays the same.
func hide(footer []byte, head int) {
	if footer[head]>>4 != 0 { // the difference to the id before
		footer[head] += 1 << 4
		return
	}
	footer[head+1] += 2 // the id itself, in zigzag
}

// unknownTypes returns the offsets of the logical types that arrow-go does not know.
func unknownTypes(footer []byte) (heads []int) {
	t, rest := newFooterReader(footer)
	offset := func() int { return len(footer) - rest.Len() }
	for id, kind := range t.fields() {
		if id != schemaOfFile || kind != thrift.LIST {
			t.skip(kind)
			continue
		}

		for n := t.list(); n > 0 && t.err == nil; n-- {
			heads = append(heads, t.unknownTypeOf(offset)...)
		}
		if t.err == nil {
			return heads
		}
	}
	return nil // the footer is damaged; checkFooter reports the error
}

// unknownTypeOf reads one Parquet SchemaElement, and returns the footer offset of its logical type if arrow-go does not
// know that type.
func (t *compactReader) unknownTypeOf(offset func() int) (head []int) {
	at := offset()
	for id, kind := range t.fields() {
		if id != logicalTypeOfField || kind != thrift.STRUCT {
			t.skip(kind)
		} else if !t.isKnownType() {
			head = []int{at}
		}
		at = offset()
	}
	return head
}

// isKnownType reads a Parquet LogicalType, and reports whether arrow-go supports it.
func (t *compactReader) isKnownType() (known bool) {
	for id, kind := range t.fields() {
		known = kind == thrift.STRUCT && 0 < id && id <= newestType && id != unusedType
		if known && (id == timeType || id == timestampType) {
			known = t.isKnownTime()
			continue
		}
		t.skip(kind)
	}
	return known
}

// isKnownTime reads a Parquet TimeType or TimestampType, and reports whether arrow-go supports its unit.
func (t *compactReader) isKnownTime() bool {
	unit := int16(0)
	for id, kind := range t.fields() {
		if id == unitOfTime && kind == thrift.STRUCT {
			unit = t.member()
		} else {
			t.skip(kind)
		}
	}
	return 0 < unit && unit <= newestUnit
}

// member reads a Thrift union, and returns the field id that is set, or 0.
func (t *compactReader) member() (member int16) {
	for id, kind := range t.fields() {
		member = id
		t.skip(kind)
	}
	return member
}

// patchedFile is a Parquet file in which the footer, or the bytes after it, are replaced by a copy of the same length.
type patchedFile struct {
	io.ReaderAt
	start  int64
	footer []byte
}

// ReadAt implements io.ReaderAt.
func (f *patchedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(p, off)
	from := max(off, f.start)
	to := min(off+int64(n), f.start+int64(len(f.footer)))
	if from < to {
		copy(p[from-off:to-off], f.footer[from-f.start:to-f.start])
	}
	return n, err
}
