package part

import (
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// useRange gives an integer column chunk a dictionary of all integers between its bounds, if that saves a third of its
// bytes. This is frame-of-reference encoding in Parquet's terms, and its size follows from the zone map:
//
//	values 103 100 103    dictionary 100 101 102 103    codes 3 0 3
func (p *placedChunk) useRange() {
	const minValues = 1024 // so that the savings exceed the second page header
	if p.min == nil || p.max == nil || p.Values < minValues {
		return
	}

	var base, span uint64
	switch p.leaf.physical {
	case typeInt32:
		base = uint64(le.Uint32(p.min))
		span = uint64(le.Uint32(p.max) - le.Uint32(p.min))
	case typeInt64:
		base = le.Uint64(p.min)
		span = le.Uint64(p.max) - base
	default:
		return
	}

	width := p.leaf.plainWidth()
	n := int(min(span, format.BlockRows)) + 1
	plainBytes := p.Values * width
	encodedBytes := n*width + packedBytes(p.Values, codeBits(n))
	if encodedBytes <= plainBytes*2/3 {
		p.base = base
		p.Distinct = n
	}
}

// appendRange encodes a column chunk with the dictionary of useRange. T has the width of its physical type.
func appendRange[T uint32 | uint64](b []byte, c *columnChunk, parts []schema.Leaf) ([]byte, error) {
	width := c.leaf.plainWidth()
	b = append(b, pageHeader(true, c.dictionaryBytes(), c.Distinct, plain)...)
	for i := range uint64(c.Distinct) {
		b = le.AppendUint64(b, c.base+i)[:len(b)+width]
	}

	if l := parts[0]; len(parts) == 1 && l.Rows == nil && schema.BitWidth(l.Values.DataType()) == 8*width {
		return appendCodes(c.appendLevels(b, parts), arrow.GetValues[T](l.Values.Data(), 1), T(c.base), c.Distinct)
	}
	scratch := format.Recycled.Allocate(width * c.Values)
	defer format.Recycled.Free(scratch)
	values := arrow.GetData[T](appendValues(scratch[:0], c.leaf, parts))
	return appendCodes(c.appendLevels(b, parts), values, T(c.base), c.Distinct)
}

// appendCodes writes the differences between values and base as codes for a dictionary of n entries.
func appendCodes[T uint32 | uint64](b []byte, values []T, base T, n int) ([]byte, error) {
	b, ok := appendPacked(append(b, byte(codeBits(n))), values, base, T(n-1))
	if !ok {
		return nil, errors.New("a value is not in the dictionary that the segment layout predicts")
	}
	return b, nil
}
