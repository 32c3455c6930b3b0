package tiering

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"
)

// FuzzScanPack surrounds a record with arbitrary bytes. The scan must find it, find no other, and lose no byte.
func FuzzScanPack(f *testing.F) {
	codec := packCodec{key: []byte("key"), id: 1}
	f.Add([]byte(nil), []byte("rows"), []byte(nil))
	f.Add([]byte(recordMagic+"\xff\xff\xff\xff12345678\xff"), []byte{}, []byte("\x00\x00"+recordMagic))
	f.Fuzz(func(t *testing.T, before, content, after []byte) {
		batch := packBatch{codec: codec, bytes: slices.Clone(before)}
		want := recordHeaderOf("a", content)
		offset := batch.add(want, content)
		file := append(batch.bytes, after...)

		shards := 0
		for _, r := range codec.scan(slices.Clone(file), 0) {
			start := r.offset
			if r.state == recordLive {
				shards++
				start -= r.headerBytes()
				if r.recordHeader != want || r.offset != offset || r.isDamaged {
					t.Errorf("found %+v; want %+v at %d", r, want, offset)
				}
			}
			clear(file[start : r.offset+r.size])
		}
		if left := bytes.Trim(file, "\x00"); shards != 1 || len(left) > 0 {
			t.Errorf("%d shards, and %q is in no record; want one, and nothing", shards, left)
		}
	})
}

// FuzzDecodeIndex gives arbitrary bytes a valid checksum. What is decoded must survive another round trip.
func FuzzDecodeIndex(f *testing.F) {
	file := encodeIndex(&pack{id: 1, size: 4096, records: []*record{{recordHeader: recordHeaderOf("a", nil)}}})
	f.Add(file[:len(file)/2-indexSumBytes])
	f.Fuzz(func(t *testing.T, b []byte) {
		p, records := decodeIndexHalf(binary.LittleEndian.AppendUint64(slices.Clone(b), xxh3.Hash(b)))
		if p == nil {
			return
		}
		p.records = records
		again, recordsAgain := decodeIndex(p.id, encodeIndex(p))
		isSame := func(a, b *record) bool { return *a == *b }
		if again.size != p.size || again.deadBytes != p.deadBytes || !slices.EqualFunc(records, recordsAgain, isSame) {
			t.Errorf("%+v became %+v", p, again)
		}
	})
}
