package e2e

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"reflect"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the fuzzer's requests to the Kafka port.

const fuzzTopic = "events"

// kafkaSend logs in on a new connection, sends a request several times, and reads all responses or none.
func (f *fuzzer) kafkaSend(ctx context.Context, req kmsg.Request, times int) {
	v := f.anyone()
	frames := kmsg.NewRequestFormatter()
	frame := func(r kmsg.Request) []byte { return frames.AppendRequest(nil, r, 1) }
	data := net.Buffers{
		frame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}),
		frame(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00u\x00" + v.Token)}),
	}
	request := f.sometimesDamaged(frame(req))
	for range times {
		data = append(data, request)
	}
	conn, isOpen := dialPort(ctx, v.Kafka).(*net.TCPConn)
	if !isOpen {
		return
	}

	go func() {
		_, _ = data.WriteTo(conn)
		_ = conn.CloseWrite()
	}()
	if f.pick(4) == 0 {
		f.pause(ctx)
		return
	}
	_, _ = io.Copy(io.Discard, conn)
}

// kafkaRequest sends a request of any type, with random fields.
func (f *fuzzer) kafkaRequest(ctx context.Context) {
	const keys = 48 // the later types are not supported
	req := kmsg.RequestForKey(int16(f.pick(keys)))
	if req == nil {
		return
	}
	f.fill(reflect.ValueOf(req).Elem(), 1+f.pick(2<<f.pick(15)))
	req.SetVersion(int16(f.pick(int(req.MaxVersion()) + 1)))
	f.kafkaSend(ctx, req, 1+f.pick(3))
}

// fill sets the fields of a message. Its arrays have about this many elements together.
func (f *fuzzer) fill(v reflect.Value, elements int) {
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(one[int64](f, 0, 0, 1, -1, -2, 10_000, 1<<31-1, -1<<31))
	case v.Kind() == reflect.String:
		v.SetString(one(f, fuzzTopic, fuzzTopic, "base", "", strings.Repeat("x", f.pick(300))))
	case v.Kind() == reflect.Slice:
		n := 1 + f.pick(elements)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			f.fill(v.Index(i), elements/n)
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			f.fill(v.Field(i), elements)
		}
	}
}

// bombs returns batches in several compressions: just under and far over the limit of 16 MiB, and with many empty
// records or headers.
var bombs = sync.OnceValue(func() (all [][]byte) {
	z, _ := zstd.NewWriter(nil) // it has no options
	for _, shape := range []struct{ records, valueBytes, headers int }{
		{1, 15 << 20, 0}, {1, 128 << 20, 0}, {300_000, 0, 0}, {1, 0, 1 << 20}, {100, 100, 1},
	} {
		var records []byte
		for i := range shape.records {
			r := kmsg.Record{
				OffsetDelta: int32(i),
				Value:       make([]byte, shape.valueBytes),
				Headers:     make([]kmsg.Header, shape.headers),
			}
			body := r.AppendTo(nil)[1:]
			records = append(binary.AppendVarint(records, int64(len(body))), body...)
		}
		var gzipped bytes.Buffer
		w := gzip.NewWriter(&gzipped)
		_, _ = w.Write(records) // into memory
		w.Close()
		for compression, body := range [][]byte{
			1: gzipped.Bytes(),
			2: snappy.Encode(nil, records),
			4: z.EncodeAll(records, nil),
		} {
			if body != nil {
				b := kmsg.RecordBatch{
					Magic:           2,
					Attributes:      int16(compression),
					LastOffsetDelta: int32(shape.records - 1),
					NumRecords:      int32(shape.records),
					ProducerID:      -1,
					Records:         body,
				}
				all = append(all, b.AppendTo(nil))
			}
		}
	}
	return all
})

// kafkaProduce sends a compressed batch, which may be damaged under a valid checksum.
func (f *fuzzer) kafkaProduce(ctx context.Context) {
	batch := bytes.Clone(f.sometimesDamaged(one(f, bombs()...)))
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	f.kafkaSend(ctx,
		&kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: fuzzTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		}}, 1+f.pick(2<<f.pick(4)))
}

// kafkaFetch asks for as many records as possible.
func (f *fuzzer) kafkaFetch(ctx context.Context) {
	f.kafkaSend(ctx,
		&kmsg.FetchRequest{Version: one[int16](f, 4, 12), MaxBytes: 1<<31 - 1, Topics: []kmsg.FetchRequestTopic{
			{
				Topic: fuzzTopic,
				Partitions: []kmsg.FetchRequestTopicPartition{{
					FetchOffset:       int64(f.pick(2 << f.pick(18))),
					PartitionMaxBytes: 1<<31 - 1,
				}},
			},
		}}, 1+f.pick(20))
}
