package parquetfile

import (
	"errors"

	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// useRange gives an integer column chunk a dictionary of all integers between its bounds, if that saves a third of its
// bytes. This is frame-of-reference encoding in Parquet's terms, and its size follows from the zone map:
//
//	values 103 100 103    dictionary 100 101 102 103    codes 3 0 3
func (c *Chunk) useRange() {
	const minValues = 1024 // so that the savings exceed the second page header
	base, span, isKnown := c.integerRange()
	if !isKnown || c.Values < minValues {
		return
	}

	width := c.leaf.plainWidth()
	n := int(min(span, format.BlockRows)) + 1
	encodedBytes := n*width + packedBytes(c.Values, codeBits(n))
	if span < format.BlockRows && encodedBytes <= c.Values*width*2/3 {
		c.base = base
		c.Distinct = n
	}
}

// integerRange returns the least value of an integer chunk, and its distance from the greatest.
func (c *Chunk) integerRange() (base, span uint64, isKnown bool) {
	switch {
	case c.min == nil || c.max == nil:
	case c.leaf.physical == typeInt32:
		return uint64(le.Uint32(c.min)), uint64(le.Uint32(c.max) - le.Uint32(c.min)), true
	case c.leaf.physical == typeInt64:
		return le.Uint64(c.min), le.Uint64(c.max) - le.Uint64(c.min), true
	}
	return 0, 0, false
}

// appendRange encodes a column chunk with the dictionary of useRange.
func appendRange[T uint32 | uint64](b []byte, c *Chunk, parts []schema.Leaf, values []T) ([]byte, error) {
	width := c.leaf.plainWidth()
	b = append(b, c.dictionaryHeader(c.dictionaryBytes())...)
	for i := range uint64(c.Distinct) {
		b = le.AppendUint64(b, c.base+i)[:len(b)+width]
	}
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
