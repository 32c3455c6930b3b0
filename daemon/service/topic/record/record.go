package record

import (
	"encoding/binary"
	"unicode/utf8"
)

// Record is a record of a Batch. A nil key or value is null, which differs from empty.
type Record struct {
	Timestamp   int64 // milliseconds since 1970, or None
	Key, Value  []byte
	HeaderCount int

	headers []byte
}

// Headers yields the names and values of the headers, in order. Names may repeat, and a value may be nil.
func (r Record) Headers(yield func(name, value []byte) bool) {
	in := reader{rest: r.headers}
	for range r.HeaderCount {
		if !yield(in.bytes(), in.bytes()) {
			return
		}
	}
}

func (r Record) hasValidHeaders() bool {
	in := reader{rest: r.headers}
	for range r.HeaderCount {
		if name := in.bytes(); name == nil || !utf8.Valid(name) {
			return false
		}
		in.bytes()
	}
	return !in.failed && len(in.rest) == 0
}

// reader decodes the fields of records. After a failure it returns zero values.
type reader struct {
	rest   []byte
	failed bool
}

func (in *reader) fail() { *in = reader{failed: true} }

func (in *reader) varint() int64 {
	if len(in.rest) > 0 && in.rest[0] < 0x80 {
		b := int64(in.rest[0])
		in.rest = in.rest[1:]
		return b>>1 ^ -(b & 1)
	}
	v, n := binary.Varint(in.rest)
	if n <= 0 {
		in.fail()
		return 0
	}
	in.rest = in.rest[n:]
	return v
}

// bytes reads a field with a length, and returns nil for null.
func (in *reader) bytes() []byte {
	n := in.varint()
	if n < None || n > int64(len(in.rest)) {
		in.fail()
	}
	if n == None || in.failed {
		return nil
	}
	field := in.rest[:n:n]
	in.rest = in.rest[n:]
	return field
}

func (in *reader) record(baseTimestamp int64) (r Record, offsetDelta int64) {
	body := in.bytes()
	if len(body) == 0 {
		in.fail()
		return r, 0
	}
	fields := reader{rest: body[1:]} // after the unused attributes
	r.Timestamp = baseTimestamp + fields.varint()
	offsetDelta = fields.varint()
	r.Key = fields.bytes()
	r.Value = fields.bytes()
	count := fields.varint()
	if fields.failed || count < 0 || count > int64(len(fields.rest)) {
		in.fail()
		return Record{}, 0
	}
	r.HeaderCount = int(count)
	r.headers = fields.rest
	return r, offsetDelta
}
