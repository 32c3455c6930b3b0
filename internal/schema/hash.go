package schema

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"
)

// RowHash identifies the values of a row within one process.
type RowHash = xxh3.Uint128

// rowSeed keeps a writer from choosing rows with equal hashes, which would hide a change.
var rowSeed = rand.Uint64()

// HashRows returns a hash for each row of at least one column. Rows with the same types have equal hashes if their
// values are identical; floats are compared by their bits.
func HashRows(columns []arrow.Array) []RowHash {
	hashes := make([]RowHash, columns[0].Len())
	var row []byte
	for i := range hashes {
		row = row[:0]
		for _, c := range columns {
			row = appendIdentity(row, c, i)
		}
		hashes[i] = xxh3.Hash128Seed(row, rowSeed)
	}
	return hashes
}

// appendIdentity appends an encoding of a value that no other value of its type has, not even as a prefix.
func appendIdentity(to []byte, c arrow.Array, i int) []byte {
	if c.IsNull(i) {
		return append(to, 0)
	}
	to = append(to, 1)
	switch c := c.(type) {
	case array.ExtensionArray:
		return appendIdentity(to, c.Storage(), i)
	case *array.String:
		return append(binary.AppendUvarint(to, uint64(c.ValueLen(i))), c.Value(i)...)
	case *array.Binary:
		return append(binary.AppendUvarint(to, uint64(c.ValueLen(i))), c.Value(i)...)
	case *array.Struct:
		for field := range c.NumField() {
			to = appendIdentity(to, c.Field(field), i)
		}
		return to
	case array.ListLike:
		first, end := c.ValueOffsets(i)
		to = binary.AppendUvarint(to, uint64(end-first))
		for element := first; element < end; element++ {
			to = appendIdentity(to, c.ListValues(), int(element))
		}
		return to
	}

	width, fixed := c.DataType().(arrow.FixedWidthDataType)
	if fixed && width.BitWidth()%8 == 0 && c.DataType().ID() != arrow.DICTIONARY {
		size := width.BitWidth() / 8
		at := (c.Data().Offset() + i) * size
		return append(to, c.Data().Buffers()[1].Bytes()[at:at+size]...)
	}
	text := c.ValueStr(i)
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}
