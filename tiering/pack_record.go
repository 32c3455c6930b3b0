package tiering

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"
)

// A pack is a sequence of records, with zeros after each batch up to the next block. A record is a header, followed by
// the content of a shard. Numbers are little-endian.
//
//	4 bytes    recordMagic
//	4 bytes    size of the content
//	8 bytes    xxh3 of the content
//	1 byte     length of the name
//	n bytes    name of the shard
//	16 bytes   tag: HMAC-SHA256 of the pack's id, the header's offset and the bytes above, with the disk's pack key
//
// After a damaged header, a scan searches for the next one, and so passes over bytes that a user has chosen. The tag
// keeps them from being taken for a header: a user lacks the key, and a copy of a true header is at another offset.
const (
	recordMagic      = "TPK\x01"
	recordNameOffset = 17
	recordTagBytes   = 16

	// packBlockBytes is the unit in which file systems write. A power cut can destroy all of a block that is written.
	packBlockBytes = 4096
)

// fragmentSuffix ends the name of a record that a scan has made of bytes without a header.
const fragmentSuffix = ".damaged"

// recordHeader describes the shard in a record.
type recordHeader struct {
	name string
	size int64  // bytes of content
	sum  uint64 // xxh3 of the content
}

func recordHeaderOf(name string, content []byte) recordHeader {
	return recordHeader{name: name, size: int64(len(content)), sum: xxh3.Hash(content)}
}

// headerBytes returns the size of the encoded header.
func (h recordHeader) headerBytes() int64 {
	return recordNameOffset + int64(len(h.name)) + recordTagBytes
}

// recordBytes returns the size of header and content.
func (h recordHeader) recordBytes() int64 { return h.headerBytes() + h.size }

func (h recordHeader) matches(content []byte) bool { return recordHeaderOf(h.name, content) == h }

// packCodec encodes and finds the records of one pack.
type packCodec struct {
	key []byte // secret, and the same for all packs of a disk
	id  packID
}

// appendHeader appends the header of a record that begins at an offset of the pack.
func (c packCodec) appendHeader(b []byte, h recordHeader, offset int64) []byte {
	start := len(b)
	b = append(b, recordMagic...)
	b = binary.LittleEndian.AppendUint32(b, uint32(h.size))
	b = binary.LittleEndian.AppendUint64(b, h.sum)
	b = append(b, byte(len(h.name)))
	b = append(b, h.name...)
	return append(b, c.tag(b[start:], offset)...)
}

func (c packCodec) tag(fields []byte, offset int64) []byte {
	var position [16]byte
	binary.LittleEndian.PutUint64(position[:], uint64(c.id))
	binary.LittleEndian.PutUint64(position[8:], uint64(offset))

	mac := hmac.New(sha256.New, c.key)
	mac.Write(position[:])
	mac.Write(fields)
	return mac.Sum(nil)[:recordTagBytes]
}

// parseHeader decodes the header at the start of b, which was read from an offset of the pack. It returns false unless
// exactly these bytes were written there as a header.
func (c packCodec) parseHeader(b []byte, offset int64) (recordHeader, bool) {
	if len(b) < recordNameOffset || !bytes.HasPrefix(b, []byte(recordMagic)) {
		return recordHeader{}, false
	}
	end := recordNameOffset + int(b[recordNameOffset-1])
	if len(b) < end+recordTagBytes || !hmac.Equal(b[end:end+recordTagBytes], c.tag(b[:end], offset)) {
		return recordHeader{}, false
	}
	return recordHeader{
		name: string(b[recordNameOffset:end]),
		size: int64(binary.LittleEndian.Uint32(b[4:])),
		sum:  binary.LittleEndian.Uint64(b[8:]),
	}, true
}

// nextHeader returns the position of the first header in b, or len(b). b was read from an offset of the pack.
func (c packCodec) nextHeader(b []byte, offset int64) int {
	for at := 0; ; at++ {
		skipped := bytes.Index(b[at:], []byte(recordMagic))
		if skipped < 0 {
			return len(b)
		}
		at += skipped
		if _, ok := c.parseHeader(b[at:], offset+int64(at)); ok {
			return at
		}
	}
}

// scan returns the records in b, which is the pack from an offset to its end. Only the end of b ends the scan: a torn
// write cannot be told from later damage, and either may be followed by intact records.
//
// Every byte but padding is part of the result, so that no data leaves the disk except through the trash. Bytes without
// a header are returned as a record in the trash, under a name that no shard has.
func (c packCodec) scan(b []byte, offset int64) []*record {
	end := offset + int64(len(b))
	var found []*record
	for {
		b = bytes.TrimLeft(b, "\x00")
		if len(b) == 0 {
			return found
		}
		at := end - int64(len(b))

		h, ok := c.parseHeader(b, at)
		if !ok {
			n := c.nextHeader(b, at)
			h = recordHeaderOf(fmt.Sprintf("%s-%d%s", c.id, at, fragmentSuffix), b[:n])
			found = append(found, &record{recordHeader: h, offset: at, state: recordTrashed, isDamaged: true})
			b = b[n:]
			continue
		}

		n := min(h.recordBytes(), int64(len(b)))
		isIntact := h.matches(b[h.headerBytes():n])
		found = append(found, &record{recordHeader: h, offset: at + h.headerBytes(), isDamaged: !isIntact})
		b = b[n:]
	}
}

// packBatch is a run of records that is written to a pack at once.
type packBatch struct {
	codec packCodec
	start int64 // offset in the pack; a multiple of packBlockBytes
	bytes []byte
}

// add appends a record, and returns the offset of its content in the pack.
func (b *packBatch) add(h recordHeader, content []byte) int64 {
	b.bytes = b.codec.appendHeader(b.bytes, h, b.end())
	offset := b.end()
	b.bytes = append(b.bytes, content...)
	return offset
}

// pad fills the last block, so that the next batch writes no block of this one.
func (b *packBatch) pad() {
	if used := len(b.bytes) % packBlockBytes; used > 0 {
		b.bytes = append(b.bytes, make([]byte, packBlockBytes-used)...)
	}
}

func (b *packBatch) end() int64 { return b.start + int64(len(b.bytes)) }
