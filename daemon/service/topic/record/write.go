package record

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// Stored is a record for AppendBatch.
type Stored struct {
	Offset, Timestamp int64

	// Fields are the key and the value from AppendField, the header count from AppendCount, and each header's name and
	// value from AppendField.
	Fields []byte
}

// AppendField appends a key, value or header name. nil is null.
func AppendField(dst, field []byte) []byte {
	if field == nil {
		return binary.AppendVarint(dst, None)
	}
	return append(AppendCount(dst, len(field)), field...)
}

// AppendCount appends the number of headers.
func AppendCount(dst []byte, n int) []byte { return binary.AppendVarint(dst, int64(n)) }

// MaxOffsets limits the offsets that one batch covers.
const MaxOffsets = math.MaxInt32

// AppendBatch appends an uncompressed batch that covers the offsets from first to end-1. records are ascending. They
// may have gaps, or be empty, and a consumer still continues at end.
func AppendBatch(dst []byte, first, end int64, records []Stored) []byte {
	start := len(dst)
	base := int64(None)
	latest := int64(None)
	if len(records) > 0 {
		base = records[0].Timestamp
	}
	dst = append(dst, make([]byte, headerBytes)...)
	for _, r := range records {
		var room [1 + 2*binary.MaxVarintLen64]byte
		prefix := binary.AppendVarint(binary.AppendVarint(room[:1], r.Timestamp-base), r.Offset-first)
		dst = append(append(AppendCount(dst, len(prefix)+len(r.Fields)), prefix...), r.Fields...)
		latest = max(latest, r.Timestamp)
	}

	batch := dst[start:]
	order.PutUint64(batch, uint64(first))
	order.PutUint32(batch[atLength:], uint32(len(batch)-atLeaderEpoch))
	order.PutUint32(batch[atLeaderEpoch:], math.MaxUint32)
	batch[atMagic] = magic
	order.PutUint32(batch[atLastOffsetDelta:], uint32(end-1-first))
	order.PutUint64(batch[atBaseTimestamp:], uint64(base))
	order.PutUint64(batch[atBaseTimestamp+8:], uint64(latest))
	for i := atProducerID; i < atCount; i++ {
		batch[i] = 0xff // None
	}
	order.PutUint32(batch[atCount:], uint32(len(records)))
	order.PutUint32(batch[atCRC:], crc32.Checksum(batch[atAttributes:], castagnoli))
	return dst
}

// IsEmpty reports whether bytes are one batch without records.
func IsEmpty(bytes []byte) bool { return len(bytes) == headerBytes }
