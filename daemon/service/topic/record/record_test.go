package record

import (
	"bytes"
	"hash/crc32"
	"io"
	"slices"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
)

func batchOf(value []byte) []byte {
	fields := AppendField(AppendField(AppendCount(AppendField(AppendField(nil, nil), value), 1), []byte("name")), nil)
	return AppendBatch(nil, 0, 1, []Stored{{Timestamp: 5, Fields: fields}})
}

// seal corrects the length and checksum of a batch.
func seal(batch []byte) []byte {
	if len(batch) >= headerBytes {
		order.PutUint32(batch[atLength:], uint32(len(batch)-atLeaderEpoch))
		order.PutUint32(batch[atCRC:], crc32.Checksum(batch[atAttributes:], castagnoli))
	}
	return batch
}

// compressed returns a batch in each compression, with both framings of snappy.
func compressed(batch []byte) (all [][]byte) {
	records := batch[headerBytes:]
	through := func(writer func(io.Writer) io.WriteCloser) []byte {
		var out bytes.Buffer
		w := writer(&out)
		_, _ = w.Write(records) // into memory
		w.Close()
		return out.Bytes()
	}
	add := func(compression uint16, body []byte) {
		next := slices.Concat(batch[:headerBytes], body)
		order.PutUint16(next[atAttributes:], compression)
		all = append(all, seal(next))
	}
	add(withGzip, through(func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }))
	add(withLZ4, through(func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) }))
	add(withZstd, through(func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z }))
	add(withSnappy, snappy.Encode(nil, records))
	add(withSnappy, xerial.Encode(nil, records))
	return all
}

func TestCompression(t *testing.T) {
	value := bytes.Repeat([]byte("value"), 20_000)
	for i, batch := range compressed(batchOf(value)) {
		b, err := Parse(batch)
		if err != nil {
			t.Fatalf("compression %d: %v", i, err)
		}
		r := slices.Collect(b.Records)[0]
		if !bytes.Equal(r.Value, value) || r.Key != nil || r.Timestamp != 5 || b.Headers != 1 {
			t.Errorf("compression %d changes the record", i)
		}
	}
	for i, bomb := range compressed(batchOf(make([]byte, MaxRecordBytes))) {
		if _, err := Parse(bomb); code.Of(err) != code.MessageTooLarge {
			t.Errorf("compression %d: got %v for %d bytes, want a refusal", i, err, len(bomb))
		}
	}
}

func TestDamagedBatches(t *testing.T) {
	good := batchOf([]byte("value"))
	for n := range len(good) {
		if _, err := Parse(seal(slices.Clone(good[:n]))); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
	good[len(good)-1]++
	if _, err := Parse(good); code.Of(err) != code.CorruptMessage {
		t.Errorf("got %v, want a wrong checksum", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(batchOf([]byte("value")))
	for _, batch := range compressed(batchOf([]byte("value"))) {
		f.Add(batch)
	}
	f.Fuzz(func(t *testing.T, batch []byte) {
		b, err := Parse(seal(slices.Clone(batch)))
		if err != nil {
			return
		}
		records := int32(0)
		headers := 0
		for r := range b.Records {
			records++
			for range r.Headers {
				headers++
			}
		}
		if records != b.Count || headers != b.Headers {
			t.Errorf("%d records and %d headers; want %d and %d", records, headers, b.Count, b.Headers)
		}
	})
}
