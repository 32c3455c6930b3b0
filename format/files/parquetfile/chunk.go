package parquetfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Encodings of Parquet.
const (
	plain         = 0
	rle           = 3
	deltaPacked   = 5
	rleDictionary = 8
)

// Chunk is a column chunk: one leaf column of one row group, with an optional dictionary page and a data page. Its
// size follows from its statistics, because levels, dictionary codes and deltas are packed with fixed widths.
type Chunk struct {
	Offset int64 // in the file

	leaf *leafColumn
	wire.LeafSize
	min, max   []byte // in Parquet's plain encoding; nil: unknown
	base       uint64 // first value of an integer dictionary; see useRange
	deltaBits  int    // 0: it has no deltas; see useDeltas
	compressed pageSizes
}

// pageSizes has the bytes of a chunk's pages, including their headers.
type pageSizes struct{ dictionary, data int }

func (p pageSizes) total() int64 { return int64(p.dictionary + p.data) }

// Size returns the bytes of the chunk without compression.
func (c *Chunk) Size() int64 { return c.sizes().total() }

func (c *Chunk) dictionaryBytes() int {
	if c.leaf.physical == typeInt64 {
		return 8 * c.Distinct
	}
	return 4*c.Distinct + c.DistinctBytes
}

func (c *Chunk) sizes() (p pageSizes) {
	if c.Distinct > 0 {
		n := c.dictionaryBytes()
		p.dictionary = len(c.dictionaryHeader(n)) + n
	}
	n := c.dataBytes()
	p.data = len(c.dataHeader(n)) + n
	return p
}

func (c *Chunk) encoding() int32 {
	switch {
	case c.Distinct > 0:
		return rleDictionary
	case c.deltaBits > 0:
		return deltaPacked
	}
	return plain
}

func (c *Chunk) dataBytes() int {
	n := levelBytes(c.leaf.maxRep, c.Entries, false) + levelBytes(c.leaf.maxDef, c.Entries, c.isFlat())
	switch {
	case c.Distinct > 0:
		return n + 1 + packedBytes(c.Values, codeBits(c.Distinct))
	case c.deltaBits > 0:
		return n + c.leaf.deltaBytes(c.Values, c.deltaBits)
	case c.leaf.physical == typeBoolean:
		return n + (c.Values+7)/8
	case c.leaf.physical == typeByteArray:
		return n + 4*c.Values + c.Bytes
	}
	return n + c.Values*c.leaf.plainWidth()
}

func (l *leafColumn) plainWidth() int {
	switch l.physical {
	case typeInt32, typeFloat:
		return 4
	case typeInt64, typeDouble:
		return 8
	}
	return l.width
}

// isFlat reports whether all entries of a Parquet column chunk have the same definition level, because the column is
// not nested and all or none of its values are null.
func (c *Chunk) isFlat() bool {
	isTopLevel := c.leaf.maxDef == 1 && c.leaf.maxRep == 0
	return isTopLevel && (c.Values == 0 || c.Values == c.Entries)
}

// dictionaryHeader returns the PageHeader of the dictionary page, whose body takes stored bytes in the file.
func (c *Chunk) dictionaryHeader(stored int) []byte {
	const dictionaryPage = 2
	h := beginPageHeader(dictionaryPage, c.dictionaryBytes(), stored)
	h.structure(7, func() {
		h.i32(1, int32(c.Distinct))
		h.i32(2, plain)
	})
	h.end()
	return h.b
}

// dataHeader is dictionaryHeader for the data page.
func (c *Chunk) dataHeader(stored int) []byte {
	const dataPage = 0
	h := beginPageHeader(dataPage, c.dataBytes(), stored)
	h.structure(5, func() {
		h.i32(1, int32(c.Entries))
		h.i32(2, c.encoding())
		h.i32(3, rle) // definition_level_encoding
		h.i32(4, rle) // repetition_level_encoding
	})
	h.end()
	return h.b
}

func beginPageHeader(pageType int32, uncompressed, stored int) thriftWriter {
	h := thriftWriter{b: make([]byte, 0, 32)}
	h.begin()
	h.i32(1, pageType)
	h.i32(2, int32(uncompressed))
	h.i32(3, int32(stored))
	return h
}

// levelBytes returns the encoded size of n Parquet definition or repetition levels with maximum most, including the
// length prefix: one RLE run if they are all the same, otherwise bit-packed.
func levelBytes(most, n int, same bool) int {
	switch {
	case most == 0:
		return 0
	case same:
		return 4 + uvarintBytes(uint64(n)<<1) + 1
	}
	return 4 + packedBytes(n, bits.Len(uint(most)))
}

// packedBytes returns the size of n numbers in one bit-packed run of Parquet's hybrid encoding.
func packedBytes(n, width int) int {
	groups := (n + 7) / 8
	return uvarintBytes(uint64(groups)<<1|1) + groups*width
}

func uvarintBytes(v uint64) int { return max(1, (bits.Len64(v)+6)/7) }

// codeBits returns the bit width for the codes of an n-entry Parquet dictionary. It is at least 1, because some readers
// reject 0.
func codeBits(n int) int { return max(1, bits.Len(uint(n-1))) }

// append encodes the column chunk. parts holds the leaf column's values for one block, in consecutive slices.
func (c *Chunk) append(b []byte, parts []schema.Leaf) ([]byte, error) {
	var have wire.LeafSize
	for _, l := range parts {
		have.Entries += l.Entries
		have.Values += l.Count()
	}
	if have.Entries != c.Entries || have.Values != c.Values {
		return nil, fmt.Errorf("column chunk has %d values in %d entries; the segment layout predicts %d in %d",
			have.Values, have.Entries, c.Values, c.Entries)
	}

	switch {
	case c.encoding() == plain:
		return appendValues(c.appendLevels(b, parts), c.leaf, parts), nil
	case c.leaf.physical == typeInt32:
		return appendIntegers[uint32](b, c, parts)
	case c.leaf.physical == typeInt64:
		return appendIntegers[uint64](b, c, parts)
	}
	return c.appendTexts(b, parts)
}

// appendIntegers encodes a chunk with a range dictionary or with deltas. T has the width of its physical type.
func appendIntegers[T uint32 | uint64](b []byte, c *Chunk, parts []schema.Leaf) ([]byte, error) {
	encode := appendRange[T]
	if c.deltaBits > 0 {
		encode = appendDeltas[T]
	}
	width := c.leaf.plainWidth()
	if l := parts[0]; len(parts) == 1 && l.Rows == nil && schema.BitWidth(l.Values.DataType()) == 8*width {
		return encode(b, c, parts, arrow.GetValues[T](l.Values.Data(), 1))
	}
	scratch := format.Recycled.Allocate(width * c.Values)
	defer format.Recycled.Free(scratch)
	return encode(b, c, parts, arrow.GetData[T](appendValues(scratch[:0], c.leaf, parts)))
}

// appendTexts encodes a string column chunk with a dictionary.
func (c *Chunk) appendTexts(b []byte, parts []schema.Leaf) ([]byte, error) {
	scratch := format.Recycled.Allocate(4 * c.Values)
	defer format.Recycled.Free(scratch)
	codes := arrow.GetData[uint32](scratch)
	d, ok := encodeTexts(codes, parts, c.Distinct)
	if !ok || len(d.texts) != c.Distinct || d.bytes != c.DistinctBytes {
		return nil, fmt.Errorf("the dictionary does not match the layout, which has %d distinct values in %d bytes",
			c.Distinct, c.DistinctBytes)
	}
	return c.appendCoded(b, parts, d, codes)
}

// appendCoded encodes a string column chunk, given the result of encodeTexts.
func (c *Chunk) appendCoded(b []byte, parts []schema.Leaf, d *stringDictionary, codes []uint32) ([]byte, error) {
	b = append(b, c.dictionaryHeader(c.dictionaryBytes())...)
	for _, text := range d.texts {
		b = appendText(b, text)
	}
	return appendCodes(c.appendLevels(b, parts), codes, 0, c.Distinct)
}

// appendLevels writes the data page header and the length-prefixed repetition and definition levels.
func (c *Chunk) appendLevels(b []byte, parts []schema.Leaf) []byte {
	b = append(b, c.dataHeader(c.dataBytes())...)
	if most := c.leaf.maxRep; most > 0 {
		var levels []uint8
		for _, l := range parts {
			levels = append(levels, l.Rep...)
		}
		b = le.AppendUint32(b, uint32(levelBytes(most, c.Entries, false)-4))
		b, _ = appendPacked(b, levels, 0, uint8(most))
	}

	most := c.leaf.maxDef
	if most == 0 {
		return b
	}
	b = le.AppendUint32(b, uint32(levelBytes(most, c.Entries, c.isFlat())-4))
	if c.isFlat() {
		return append(binary.AppendUvarint(b, uint64(c.Entries)<<1), uint8(min(1, c.Values)))
	}
	levels := make([]uint8, 0, c.Entries)
	for _, l := range parts {
		if l.Def == nil {
			l.Def = bytes.Repeat([]byte{uint8(most)}, l.Entries)
		}
		levels = append(levels, l.Def...)
	}
	b, _ = appendPacked(b, levels, 0, uint8(most))
	return b
}

// appendPacked writes the differences between values and base as one bit-packed run of Parquet's hybrid encoding,
// lowest bit first. It returns false if a difference exceeds most.
func appendPacked[T uint8 | uint32 | uint64](b []byte, values []T, base, most T) (_ []byte, ok bool) {
	width := codeBits(int(most) + 1)
	groups := (len(values) + 7) / 8
	b = binary.AppendUvarint(b, uint64(groups)<<1|1)
	end := len(b) + groups*width
	if width < 16 {
		b = slices.Grow(b, groups*width+16)
		whole := packGroups(b[len(b):cap(b)], values, base, most, width)
		b = b[:len(b)+whole*width]
		values = values[8*whole:]
	}

	word := uint64(0)
	have := uint(0)
	for _, v := range values {
		if v-base > most {
			return nil, false
		}
		word |= uint64(v-base) << (have & 63)
		have += uint(width)
		if have >= 32 {
			b = le.AppendUint32(b, uint32(word))
			word >>= 32
			have -= 32
		}
	}
	for ; len(b) < end; word >>= 8 {
		b = append(b, byte(word))
	}
	return b, true
}

// packGroups is the fast path of appendPacked for groups of eight valid values with less than 16 bits, and returns the
// number of groups. It needs 16 spare bytes in out. It multiplies, because shifts by a variable are slower.
func packGroups[T uint8 | uint32 | uint64](out []byte, values []T, base, most T, width int) (n int) {
	one := uint64(1) << width
	four := uint64(1) << (4 * width)
	for ; n < len(values)/8; n++ {
		v := (*[8]T)(values[8*n:])
		if v[0]-base > most || v[1]-base > most || v[2]-base > most || v[3]-base > most {
			break
		}
		low := uint64(v[0]-base) + one*(uint64(v[1]-base)+one*(uint64(v[2]-base)+one*uint64(v[3]-base)))
		group := (*[16]byte)(out[n*width:])
		le.PutUint64(group[:], low)

		if v[4]-base > most || v[5]-base > most || v[6]-base > most || v[7]-base > most {
			break
		}
		upper := uint64(v[4]-base) + one*(uint64(v[5]-base)+one*(uint64(v[6]-base)+one*uint64(v[7]-base)))
		carry, high := bits.Mul64(four, upper)
		le.PutUint64(group[:], low|high)
		le.PutUint64(group[8:], carry)
	}
	return n
}
