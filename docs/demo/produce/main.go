// Produce sends the lines of its standard input to partition 0 of a Kafka topic, as one batch. The demo uses it instead
// of kcat -P, so that it installs no Kafka client:
//
//	produce 127.0.0.1:9092 clicks < clicks.ndjson
package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: produce HOST:PORT TOPIC < lines")
	}
	if err := produce(os.Args[1], os.Args[2], os.Stdin); err != nil {
		log.Fatal("produce: ", err)
	}
}

func produce(broker, topic string, lines io.Reader) error {
	batch, err := batchOf(lines)
	if err != nil {
		return err
	}
	conn, err := net.Dial("tcp", broker)
	if err != nil {
		return err
	}
	defer conn.Close()

	req := &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000}
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	res := &kmsg.ProduceResponse{Version: req.Version}
	if err := call(conn, req, res); err != nil {
		return err
	}
	if code := res.Topics[0].Partitions[0].ErrorCode; code != 0 {
		return fmt.Errorf("the broker responded with error code %d", code)
	}
	return nil
}

func batchOf(lines io.Reader) ([]byte, error) {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic:          2,
		FirstTimestamp: now,
		MaxTimestamp:   now,
		ProducerID:     -1,
		ProducerEpoch:  -1,
		FirstSequence:  -1,
	}
	in := bufio.NewScanner(lines)
	for ; in.Scan(); batch.NumRecords++ {
		r := kmsg.Record{OffsetDelta: batch.NumRecords, Value: in.Bytes()}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // without the length itself
		batch.Records = r.AppendTo(batch.Records)
		batch.LastOffsetDelta = batch.NumRecords
	}

	const afterLength, afterChecksum = 12, 21 // positions in the header
	bytes := batch.AppendTo(nil)
	batch.Length = int32(len(bytes) - afterLength)
	batch.CRC = int32(crc32.Checksum(bytes[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil), in.Err()
}

func call(conn net.Conn, req kmsg.Request, res kmsg.Response) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	var header struct{ Length, Correlation int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(conn, int64(header.Length)-4))
	if err != nil {
		return err
	}
	return res.ReadFrom(body)
}
