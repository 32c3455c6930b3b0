package parquetfile

import "encoding/binary"

// thriftWriter writes Thrift's compact protocol, in which Parquet has its headers and its footer. Fields of a struct
// are written in ascending order of their ids. Source: Apache Thrift, doc/specs/thrift-compact-protocol.md.
type thriftWriter struct {
	b    []byte
	last []int16 // id of the last field of each open struct
}

// Type codes of Thrift's compact protocol.
const (
	compactTrue   = 1
	compactFalse  = 2
	compactByte   = 3
	compactI32    = 5
	compactI64    = 6
	compactBinary = 8
	compactList   = 9
	compactStruct = 12
)

func (c *thriftWriter) begin() { c.last = append(c.last, 0) }

func (c *thriftWriter) end() {
	c.b = append(c.b, 0)
	c.last = c.last[:len(c.last)-1]
}

func (c *thriftWriter) field(id int16, kind byte) {
	last := &c.last[len(c.last)-1]
	if delta := id - *last; delta > 0 && delta <= 15 {
		c.b = append(c.b, byte(delta)<<4|kind)
	} else {
		c.b = binary.AppendVarint(append(c.b, kind), int64(id))
	}
	*last = id
}

func (c *thriftWriter) i32(id int16, v int32) {
	c.field(id, compactI32)
	c.b = binary.AppendVarint(c.b, int64(v))
}

func (c *thriftWriter) i64(id int16, v int64) {
	c.field(id, compactI64)
	c.b = binary.AppendVarint(c.b, v)
}

func (c *thriftWriter) bool(id int16, v bool) {
	if v {
		c.field(id, compactTrue)
	} else {
		c.field(id, compactFalse)
	}
}

func (c *thriftWriter) bytes(id int16, v []byte) {
	c.field(id, compactBinary)
	c.text(v)
}

func (c *thriftWriter) text(v []byte) { c.b = append(binary.AppendUvarint(c.b, uint64(len(v))), v...) }

// structure writes a Thrift struct field, whose members the write callback adds.
func (c *thriftWriter) structure(id int16, write func()) {
	c.field(id, compactStruct)
	c.begin()
	write()
	c.end()
}

// list writes the header of a Thrift list field. The caller then writes its n elements.
func (c *thriftWriter) list(id int16, kind byte, n int) {
	c.field(id, compactList)
	if n < 15 {
		c.b = append(c.b, byte(n)<<4|kind)
	} else {
		c.b = binary.AppendUvarint(append(c.b, 0xf0|kind), uint64(n))
	}
}

func (c *thriftWriter) i32s(id int16, values ...int32) {
	c.list(id, compactI32, len(values))
	for _, v := range values {
		c.b = binary.AppendVarint(c.b, int64(v))
	}
}

func (c *thriftWriter) texts(id int16, values []string) {
	c.list(id, compactBinary, len(values))
	for _, v := range values {
		c.text([]byte(v))
	}
}

// structures writes a Thrift field that is a list of n structs.
func (c *thriftWriter) structures(id int16, n int, write func(i int)) {
	c.list(id, compactStruct, n)
	for i := range n {
		c.begin()
		write(i)
		c.end()
	}
}
