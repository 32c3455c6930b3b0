package parquetfile

import (
	"encoding/binary"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
)

// RowGroup has the chunks of all leaf columns for some rows.
type RowGroup struct {
	Rows   int
	Chunks []Chunk
}

// AppendFooter appends the end of a file: the FileMetaData, its length and Magic.
func (s *Schema) AppendFooter(b []byte, groups []RowGroup) []byte {
	start := len(b)
	rows := int64(0)
	leaves := 0
	for _, g := range groups {
		rows += int64(g.Rows)
	}
	for _, l := range s.leaves {
		leaves += len(l)
	}

	c := thriftWriter{b: b}
	c.begin()
	c.i32(1, 2)                                      // version
	c.structures(2, len(s.elements)+1, func(i int) { // schema
		if i == 0 {
			c.i32(3, required)
			c.bytes(4, []byte("schema"))
			c.i32(5, int32(len(s.leaves)))
			return
		}
		s.elements[i-1].write(&c)
	})
	c.i64(3, rows)                                                    // num_rows
	c.structures(4, len(groups), func(i int) { groups[i].write(&c) }) // row_groups
	c.bytes(6, []byte("tarn"))                                        // created_by
	// column_orders says that min_value and max_value use the order of each type.
	c.structures(7, leaves, func(int) { c.structure(1, func() {}) })
	c.end()
	b = le.AppendUint32(c.b, uint32(len(c.b)-start))
	return append(b, Magic...)
}

// Magic begins and ends a file.
const Magic = "PAR1"

func (g *RowGroup) write(c *thriftWriter) {
	size := int64(0)
	for i := range g.Chunks {
		size += g.Chunks[i].Size()
	}
	c.structures(1, len(g.Chunks), func(i int) {
		c.i64(2, 0)                                     // file_offset
		c.structure(3, func() { g.Chunks[i].write(c) }) // meta_data
	})
	c.i64(2, size)          // total_byte_size
	c.i64(3, int64(g.Rows)) // num_rows
}

// write encodes a column chunk's ColumnMetaData for the Parquet footer.
func (p *Chunk) write(c *thriftWriter) {
	const uncompressed, zstd = 0, 6
	codec := int32(zstd)
	stored := p.compressed
	if stored.data == 0 {
		codec = uncompressed
		stored = p.sizes()
	}

	c.i32(1, p.leaf.physical)
	if encoding := p.encoding(); encoding != plain {
		c.i32s(2, plain, rle, encoding)
	} else {
		c.i32s(2, plain, rle)
	}
	c.texts(3, p.leaf.path)
	c.i32(4, codec)
	c.i64(5, int64(p.Entries))                  // num_values
	c.i64(6, p.Size())                          // total_uncompressed_size
	c.i64(7, stored.total())                    // total_compressed_size
	c.i64(9, p.Offset+int64(stored.dictionary)) // data_page_offset
	if p.Distinct > 0 {
		c.i64(11, p.Offset) // dictionary_page_offset
	}
	if p.leaf.maxRep > 0 {
		return
	}
	c.structure(12, func() { // statistics
		c.i64(3, int64(p.Entries-p.Values)) // null_count
		if p.min != nil && p.max != nil {
			c.bytes(5, p.max)
			c.bytes(6, p.min)
		}
	})
}

// plainBound converts a zone map's min or max (upper) from its key encoding (see index.AppendKey) to Parquet's plain
// encoding, for column statistics. It returns nil if the value is unknown. t is the table column's type.
func (l *leafColumn) plainBound(t arrow.DataType, key []byte, upper bool) []byte {
	if (len(key) == 0 && l.physical != typeByteArray) || key == nil {
		return nil
	}
	switch t.ID() {
	case arrow.BOOL:
		return key
	case arrow.STRING, arrow.BINARY, arrow.FIXED_SIZE_BINARY:
		return key
	case arrow.FLOAT32, arrow.FLOAT64:
		return floatBound(t, key, upper)
	case arrow.UINT64:
		return le.AppendUint64(nil, binary.BigEndian.Uint64(key))
	case arrow.DECIMAL128:
		return l.decimalBound(t.(*arrow.Decimal128Type), key)
	case arrow.FLOAT16, arrow.EXTENSION, arrow.TIME32: // no order, or stored in another unit
		return nil
	case arrow.TIMESTAMP:
		if t.(*arrow.TimestampType).Unit == arrow.Second {
			return nil
		}
	}
	v := binary.BigEndian.Uint64(key) ^ 1<<63
	if l.physical == typeInt32 {
		return le.AppendUint32(nil, uint32(v))
	}
	return le.AppendUint64(nil, v)
}

// floatBound converts a float column's zone map min or max to Parquet's plain encoding. Zero becomes -0 as a min and +0
// as a max.
func floatBound(t arrow.DataType, key []byte, upper bool) []byte {
	v := index.FloatOfKey(key)
	if math.IsNaN(v) {
		return nil
	}
	if v == 0 && !upper {
		v = math.Copysign(0, -1)
	}
	if t.ID() == arrow.FLOAT32 {
		return le.AppendUint32(nil, math.Float32bits(float32(v)))
	}
	return le.AppendUint64(nil, math.Float64bits(v))
}

func (l *leafColumn) decimalBound(t *arrow.Decimal128Type, key []byte) []byte {
	if t.Scale < 0 || len(key) != 16 {
		return nil
	}
	low := binary.BigEndian.Uint64(key[8:])
	switch l.physical {
	case typeInt32:
		return le.AppendUint32(nil, uint32(low))
	case typeInt64:
		return le.AppendUint64(nil, low)
	}
	wide := append([]byte(nil), key...)
	wide[0] ^= 0x80
	return wide[16-l.width:]
}
