package daemon

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/topic/code"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafkaClient sends single requests, without the retries of a real client. The module test/kafka has those.
type kafkaClient struct {
	t    testing.TB
	conn net.Conn
}

func dialKafka(t testing.TB, n *Node) *kafkaClient {
	conn := orPanic(net.Dial("tcp", n.KafkaAddr()))
	t.Cleanup(func() { conn.Close() })
	return &kafkaClient{t, conn}
}

func (k *kafkaClient) send(req kmsg.Request) {
	orPanic(k.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 1)))
}

func (k *kafkaClient) receive(req kmsg.Request) (kmsg.Response, error) {
	var size uint32
	if err := binary.Read(k.conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(k.conn, frame); err != nil {
		return nil, err
	}
	res := req.ResponseKind()
	body := frame[4:]
	if req.IsFlexible() {
		body = body[1:]
	}
	return res, res.ReadFrom(body)
}

func (k *kafkaClient) do(req kmsg.Request) kmsg.Response {
	k.t.Helper()
	k.send(req)
	res, err := k.receive(req)
	if err != nil {
		k.t.Fatalf("%T: %v", req, err)
	}
	return res
}

func (k *kafkaClient) login(token string) code.Code {
	k.do(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	return k.do(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00anyone\x00" + token)}).(*kmsg.SASLAuthenticateResponse).ErrorCode
}

// sender is the producer and first sequence number of a batch.
type sender struct {
	id       int64
	epoch    int16
	sequence int32
}

var anonymous = sender{-1, -1, -1}

// keyed returns records for pairs such as "a=1". A key without "=" is a tombstone.
func keyed(pairs ...string) (records []kmsg.Record) {
	for _, pair := range pairs {
		key, value, hasValue := strings.Cut(pair, "=")
		records = append(records, kmsg.Record{Key: []byte(key)})
		if hasValue {
			records[len(records)-1].Value = []byte(value)
		}
	}
	return records
}

// encodeBatch takes TimestampDelta64 as a record's timestamp.
func encodeBatch(by sender, records []kmsg.Record) []byte {
	b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: int32(len(records) - 1), NumRecords: int32(len(records)), ProducerID: by.id, ProducerEpoch: by.epoch, FirstSequence: by.sequence}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	out := b.AppendTo(nil)
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-12))
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

func produceRequest(topic string, partition int32, by sender, records []kmsg.Record) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 120_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encodeBatch(by, records)}}},
	}}
}

// outcomeOf returns the first offset of a produced batch, or "error CODE".
func outcomeOf(res kmsg.Response) string {
	p := res.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if p.ErrorCode != code.None {
		return errorText(p.ErrorCode)
	}
	return fmt.Sprint(p.BaseOffset)
}

func errorText(c code.Code) string { return fmt.Sprint("error ", c) }

func (k *kafkaClient) produce(topic string, by sender, records []kmsg.Record) string {
	k.t.Helper()
	return outcomeOf(k.do(produceRequest(topic, 0, by, records)))
}

// fetch returns records with their offsets in OffsetDelta and their timestamps in TimestampDelta64, and the next offset.
func (k *kafkaClient) fetch(topic string, partition int32, offset int64, limit int32) (records []kmsg.Record, next int64, _ code.Code) {
	k.t.Helper()
	p := k.do(&kmsg.FetchRequest{Version: 12, MaxBytes: limit, Topics: []kmsg.FetchRequestTopic{
		{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: partition, FetchOffset: offset, PartitionMaxBytes: limit}}},
	}}).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	next = offset
	for rest := p.RecordBatches; len(rest) > 0; {
		var b kmsg.RecordBatch
		orPanic(0, b.ReadFrom(rest))
		if crc32.Checksum(rest[21:12+b.Length], crc32.MakeTable(crc32.Castagnoli)) != uint32(b.CRC) {
			k.t.Fatal("a batch has a wrong checksum")
		}
		for body := b.Records; len(body) > 0; {
			size, n := binary.Varint(body)
			var r kmsg.Record
			orPanic(0, r.ReadFrom(body[:n+int(size)]))
			r.OffsetDelta += int32(b.FirstOffset)
			r.TimestampDelta64 += b.FirstTimestamp
			records = append(records, r)
			body = body[n+int(size):]
		}
		rest = rest[12+b.Length:]
		next = b.FirstOffset + int64(b.LastOffsetDelta) + 1
	}
	return records, next, p.ErrorCode
}

// consume fetches partition 0 from an offset to its end, in responses of a size.
func (k *kafkaClient) consume(topic string, offset int64, limit int32) (all []kmsg.Record, end int64, _ code.Code) {
	k.t.Helper()
	for {
		records, next, c := k.fetch(topic, 0, offset, limit)
		all = append(all, records...)
		if next == offset {
			return all, next, c
		}
		offset = next
	}
}

// log returns partition 0 from an offset as "0:a=1 1:b end 2", or "error CODE".
func (k *kafkaClient) log(topic string, offset int64) string {
	k.t.Helper()
	records, end, c := k.consume(topic, offset, 1<<20)
	if c != code.None {
		return errorText(c)
	}
	text := ""
	for _, r := range records {
		text += fmt.Sprintf("%d:%s", r.OffsetDelta, r.Key)
		if r.Value != nil {
			text += "=" + string(r.Value)
		}
		text += " "
	}
	return fmt.Sprint(text, "end ", end)
}

func (k *kafkaClient) commit(group, topic string, offset int64) code.Code {
	return k.do(&kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (k *kafkaClient) committed(group, topic string) int64 {
	return k.do(&kmsg.OffsetFetchRequest{Version: 7, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
}

// describe returns a topic's error code in a metadata response that may create it.
func (k *kafkaClient) describe(topic string) code.Code {
	return k.do(&kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).(*kmsg.MetadataResponse).Topics[0].ErrorCode
}

func wantEqual[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
