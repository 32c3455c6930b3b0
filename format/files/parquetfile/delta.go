package parquetfile

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/internal/schema"
)

// DELTA_BINARY_PACKED has a size that follows from the zone map, if all miniblocks have the width w that any difference
// of two values needs, and all blocks the minimum delta -2^(w-1):
//
//	values 103 100 103    w = 3, minimum delta -4    first value 103    packed 1 7

const (
	miniblockValues = 256
	miniblocks      = 8
	deltaBlock      = miniblocks * miniblockValues
)

// useDeltas gives an integer chunk the delta encoding, if that is the smallest. segmentBits is the width for the range
// of the whole segment, or 0.
func (c *Chunk) useDeltas(segmentBits int) {
	width := segmentBits
	if _, span, isKnown := c.integerRange(); isKnown {
		width = bits.Len64(span) + 1
	}
	if c.Values == 0 || !c.leaf.takesDeltas(width) {
		return
	}

	other := *c
	other.Distinct = 0
	other.deltaBits = width
	if other.Size() < c.Size() {
		*c = other
	}
}

// takesDeltas reports whether deltas of that many bits save a quarter, which pays for their slower decoding.
func (l *leafColumn) takesDeltas(width int) bool {
	isInteger := l.physical == typeInt32 || l.physical == typeInt64
	return isInteger && width > 0 && width <= 6*l.plainWidth()
}

// deltaBytes returns the size of at least one value in the delta encoding.
func (l *leafColumn) deltaBytes(values, width int) int {
	deltas := values - 1
	header := uvarintBytes(deltaBlock) + uvarintBytes(miniblocks) + uvarintBytes(uint64(values)) + l.varintBytes()
	blockHeader := uvarintBytes(1<<width-1) + miniblocks
	blocks := (deltas + deltaBlock - 1) / deltaBlock
	used := (deltas + miniblockValues - 1) / miniblockValues
	return header + blocks*blockHeader + used*miniblockValues*width/8
}

// varintBytes returns the length of the longest varint of an integer column.
func (l *leafColumn) varintBytes() int { return (8*l.plainWidth() + 6) / 7 }

// appendDeltas encodes a column chunk with the deltas of useDeltas.
func appendDeltas[T uint32 | uint64](b []byte, c *Chunk, parts []schema.Leaf, values []T) ([]byte, error) {
	b = c.appendLevels(b, parts)
	b = binary.AppendUvarint(b, deltaBlock)
	b = binary.AppendUvarint(b, miniblocks)
	b = binary.AppendUvarint(b, uint64(len(values)))
	b = appendPaddedVarint(b, values[0], c.leaf)

	width := c.deltaBits
	previous := values[0]
	for block := range slices.Chunk(values[1:], deltaBlock) {
		b = binary.AppendVarint(b, -1<<(width-1))
		for range miniblocks {
			b = append(b, byte(width))
		}
		for miniblock := range slices.Chunk(block, miniblockValues) {
			var packed []byte
			b, packed = extend(b, miniblockValues*width/8)
			if !packDeltas(packed, previous, miniblock, uint(width)) {
				return nil, errors.New("a value is outside the range that the segment layout predicts")
			}
			previous = miniblock[len(miniblock)-1]
		}
	}
	return b, nil
}

// appendPaddedVarint appends a zigzag varint with the greatest length for its column, because the plan cannot know the
// value.
func appendPaddedVarint[T uint32 | uint64](b []byte, v T, l *leafColumn) []byte {
	sign := v >> (8*l.plainWidth() - 1)
	v = v<<1 ^ -sign
	for range l.varintBytes() - 1 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v))
}

// packDeltas fills a miniblock, and reports whether all deltas fit.
func packDeltas[T uint32 | uint64](out []byte, previous T, values []T, width uint) bool {
	bias := T(1) << (width - 1)
	var word, all uint64
	have := uint(0)
	for _, v := range values {
		delta := uint64(v - previous + bias)
		previous = v
		all |= delta
		word |= delta << (have & 63)
		have += width
		if have >= 64 {
			le.PutUint64(out, word)
			out = out[8:]
			have -= 64
			word = delta >> ((width - have) & 63)
		}
	}
	clear(out)
	if have > 0 {
		le.PutUint64(out, word)
	}
	return all>>width == 0
}
