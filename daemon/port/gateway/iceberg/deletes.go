package iceberg

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// rowPositionField is the field id that Iceberg has reserved for _pos.
const rowPositionField = 2147483645

const (
	puffinMagic  = "PFA1"
	vectorOffset = int64(len(puffinMagic))
)

// Puffin encodes a deletion vector as a Puffin file, and also returns the vector's size. bitmap has the deleted rows,
// as a 32-bit roaring bitmap in the portable format. Source: the Puffin Spec, "deletion-vector-v1".
func (t *Table) Puffin(f File, bitmap []byte) (file []byte, vectorSize int64) {
	vector := le.AppendUint64([]byte(icebergfile.VectorMagic), 1) // one bitmap,
	vector = le.AppendUint32(vector, 0)                           // for the rows below 2^32
	vector = append(vector, bitmap...)
	blob := slices.Concat(
		be.AppendUint32(nil, uint32(len(vector))), vector, be.AppendUint32(nil, crc32.ChecksumIEEE(vector)),
	)

	footer := jsonText(object{"blobs": []object{{
		"type":            "deletion-vector-v1",
		"fields":          []int{rowPositionField},
		"snapshot-id":     -1,
		"sequence-number": -1,
		"offset":          vectorOffset,
		"length":          len(blob),
		"properties":      object{"referenced-data-file": t.DataURL(f), "cardinality": fmt.Sprint(f.Entry.Deleted)},
	}}})
	file = slices.Concat([]byte(puffinMagic), blob, []byte(puffinMagic+footer))
	file = le.AppendUint32(file, uint32(len(footer)))
	file = le.AppendUint32(file, 0) // flags
	return append(file, puffinMagic...), int64(len(blob))
}
