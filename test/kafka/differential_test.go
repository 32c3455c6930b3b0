package kafka

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// session sends random requests for one topic and one group to a broker, and describes the responses. Sessions with the
// same seed send the same requests as long as they get the same responses.
type session struct {
	t    *testing.T
	c    *kgo.Client
	rng  *rand.Rand
	name string

	sent       map[[2]int][]batch // by producer and partition, the accepted batches
	ends       [2]int64
	member     string
	generation int32
}

type batch struct {
	epoch    int16
	sequence int32
	records  []kmsg.Record
}

func (s *session) do(req kmsg.Request) kmsg.Response {
	return kit.Must(s.c.SeedBrokers()[0].Request(patient(s.t), req))
}

func (s *session) step() string {
	return []func() string{
		s.produce, s.produce, s.produce, s.fetch, s.fetch, s.listOffsets, s.commit, s.fetchOffset, s.rebalance,
		s.deleteRecords,
	}[s.rng.IntN(10)]()
}

// partition returns 0 or 1, or rarely a partition that does not exist.
func (s *session) partition() int32 { return int32(s.rng.IntN(21) / 10) }

// nextBatch returns a producer's next batch, a recent batch again, or a batch with a gap or another epoch. A producer
// begins at sequence number 0: Kafka accepts any number from an unknown producer, and Tarn refuses it, because it may
// have overtaken a failed batch.
func (s *session) nextBatch(sent []batch) (b batch, isRetry bool) {
	for range 1 + s.rng.IntN(4) {
		r := kmsg.Record{
			TimestampDelta64: s.rng.Int64N(1000),
			Key:              [][]byte{nil, {}, {1}}[s.rng.IntN(3)],
			Value:            [][]byte{nil, {}, fmt.Append(nil, s.rng.Int())}[s.rng.IntN(3)],
		}
		r.Headers = []kmsg.Header{{Key: "h", Value: r.Key}, {Key: "h"}}[:s.rng.IntN(3)]
		b.records = append(b.records, r)
	}
	if len(sent) == 0 {
		return b, false
	}
	last := sent[len(sent)-1]
	b.epoch = last.epoch
	b.sequence = last.sequence + int32(len(last.records))
	switch s.rng.IntN(12) {
	case 0, 1:
		return sent[len(sent)-1-s.rng.IntN(min(5, len(sent)))], true
	case 2:
		b.sequence += 1 + s.rng.Int32N(5)
	case 3:
		b.epoch++
		b.sequence = s.rng.Int32N(2)
	case 4:
		b.epoch = max(0, b.epoch-1)
	}
	return b, false
}

func (b batch) encode(producer int64) []byte {
	out := kmsg.RecordBatch{
		Magic:           2,
		LastOffsetDelta: int32(len(b.records) - 1),
		NumRecords:      int32(len(b.records)),
		ProducerID:      producer,
		ProducerEpoch:   b.epoch,
		FirstSequence:   b.sequence,
	}
	for i, r := range b.records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		out.Records = r.AppendTo(out.Records)
		out.MaxTimestamp = max(out.MaxTimestamp, r.TimestampDelta64)
	}
	bytes := out.AppendTo(nil)
	binary.BigEndian.PutUint32(bytes[8:], uint32(len(bytes)-12))
	binary.BigEndian.PutUint32(bytes[17:], crc32.Checksum(bytes[21:], crc32.MakeTable(crc32.Castagnoli)))
	return bytes
}

func (s *session) produce() string {
	producer := s.rng.IntN(3)
	partition := s.partition()
	key := [2]int{producer, int(partition)}
	b, isRetry := s.nextBatch(s.sent[key])
	p := s.do(&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{
		Topic:      s.name,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.encode(int64(producer))}},
	}}}).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if p.ErrorCode == 0 && !isRetry {
		s.sent[key] = append(s.sent[key], b)
		s.ends[partition] = p.BaseOffset + int64(len(b.records))
	}
	return fmt.Sprintf("produce %v epoch %d sequence %d: offset %d, %v",
		key, b.epoch, b.sequence, p.BaseOffset, kerr.ErrorForCode(p.ErrorCode))
}

func (s *session) fetch() string {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = s.partition()
	asked.PartitionMaxBytes = 1 << 20
	asked.FetchOffset = s.rng.Int64N(s.ends[asked.Partition%2] + 3)
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: s.name, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	text := fmt.Sprintf("fetch %d from %d:", asked.Partition, asked.FetchOffset)
	for {
		p := &s.do(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(
			kgo.ProcessFetchPartitionOpts{Offset: req.Topics[0].Partitions[0].FetchOffset},
			p,
			kgo.DefaultDecompressor(),
			nil,
		)
		for _, r := range fetched.Records {
			text += fmt.Sprintf(" %d %d %#v %#v %#v;", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
		}
		if len(fetched.Records) == 0 {
			return fmt.Sprint(text, " bounds ", p.LogStartOffset, p.HighWatermark, fetched.Err)
		}
		req.Topics[0].Partitions[0].FetchOffset = next
	}
}

func (s *session) listOffsets() string {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition = s.partition()
	asked.Timestamp = []int64{-1, -2, s.rng.Int64N(1100)}[s.rng.IntN(3)]
	p := s.do(&kmsg.ListOffsetsRequest{
		ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic:      s.name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked},
		}},
	}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	return fmt.Sprintf("list %d at %d: offset %d, time %d, %v",
		asked.Partition, asked.Timestamp, p.Offset, p.Timestamp, kerr.ErrorForCode(p.ErrorCode))
}

// deleteRecords deletes only records that no producer will send again.
func (s *session) deleteRecords() string {
	asked := kmsg.DeleteRecordsRequestTopicPartition{Partition: s.rng.Int32N(2)}
	asked.Offset = []int64{max(0, s.ends[asked.Partition]-200), s.ends[asked.Partition] + 1}[s.rng.IntN(2)]
	p := s.do(&kmsg.DeleteRecordsRequest{
		TimeoutMillis: 60_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic:      s.name,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{asked},
		}},
	}).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	return fmt.Sprintf("delete %v: start %d, %v", asked.Offset, p.LowWatermark, kerr.ErrorForCode(p.ErrorCode))
}

// rebalance takes one step of the only member: it joins, syncs, sends a heartbeat or leaves.
func (s *session) rebalance() string {
	generation := s.generation - int32(s.rng.IntN(4)/3)
	switch s.rng.IntN(6) {
	case 0, 1:
		protocols := []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: []byte{byte(s.rng.IntN(2))}}}
		res := s.do(&kmsg.JoinGroupRequest{
			Group:                  s.name,
			MemberID:               s.member,
			SessionTimeoutMillis:   600_000,
			RebalanceTimeoutMillis: 600_000,
			ProtocolType:           "test",
			Protocols:              protocols,
		}).(*kmsg.JoinGroupResponse)
		s.member = res.MemberID
		s.generation = res.Generation
		return fmt.Sprintf("join: generation %d, %d members, %v",
			res.Generation, len(res.Members), kerr.ErrorForCode(res.ErrorCode))
	case 2, 3:
		assignments := []kmsg.SyncGroupRequestGroupAssignment{{
			MemberID:         s.member,
			MemberAssignment: []byte{byte(s.rng.Int())},
		}}
		res := s.do(&kmsg.SyncGroupRequest{
			Group:           s.name,
			MemberID:        s.member,
			Generation:      generation,
			ProtocolType:    new("test"),
			Protocol:        new("p"),
			GroupAssignment: assignments,
		}).(*kmsg.SyncGroupResponse)
		return fmt.Sprintf("sync %d: %v, %v", generation, res.MemberAssignment, kerr.ErrorForCode(res.ErrorCode))
	case 4:
		res := s.do(&kmsg.HeartbeatRequest{
			Group:      s.name,
			MemberID:   s.member,
			Generation: generation,
		}).(*kmsg.HeartbeatResponse)
		return fmt.Sprintf("heartbeat %d: %v", generation, kerr.ErrorForCode(res.ErrorCode))
	}
	res := s.do(&kmsg.LeaveGroupRequest{
		Group:   s.name,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: s.member}},
	}).(*kmsg.LeaveGroupResponse)
	s.member = ""
	s.generation = -1
	return fmt.Sprint(
		"leave: ",
		kerr.ErrorForCode(max(res.ErrorCode, append(res.Members, kmsg.LeaveGroupResponseMember{})[0].ErrorCode)),
	)
}

func (s *session) commit() string {
	asked := kmsg.OffsetCommitRequestTopicPartition{
		Partition:   s.partition(),
		Offset:      s.rng.Int64N(100),
		LeaderEpoch: -1,
		Metadata:    []*string{nil, new("note")}[s.rng.IntN(2)],
	}
	req := &kmsg.OffsetCommitRequest{
		Group:      s.name,
		MemberID:   s.member,
		Generation: s.generation - int32(s.rng.IntN(4)/3),
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic:      s.name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{asked},
		}},
	}
	p := s.do(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0]
	return fmt.Sprintf("commit %d in generation %d: %v",
		asked.Partition, req.Generation, kerr.ErrorForCode(p.ErrorCode))
}

func (s *session) fetchOffset() string {
	p := s.do(&kmsg.OffsetFetchRequest{
		Group:  s.name,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: s.name, Partitions: []int32{s.partition()}}},
	}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	return fmt.Sprintf("committed %d: %d %q, %v", p.Partition, p.Offset, *p.Metadata, kerr.ErrorForCode(p.ErrorCode))
}

func TestAgreesWithKafka(t *testing.T) {
	brokers := []*testproc.Process{testproc.StartKafka(t), startNode(t).Process}
	for seed := range uint64(20) {
		var sessions []*session
		for _, b := range brokers {
			s := &session{
				t:          t,
				c:          connect(t, b.Broker(), kgo.MaxVersions(kversion.V2_8_0())),
				rng:        rand.New(rand.NewPCG(seed, 0)),
				name:       fmt.Sprint("t", seed),
				sent:       map[[2]int][]batch{},
				generation: -1,
			}
			createTopic(t, s.c, s.name, 2, nil)
			kit.Await(t, "the coordinator", func() bool {
				req := &kmsg.OffsetFetchRequest{Group: s.name}
				res, err := req.RequestWith(patient(t), s.c)
				return err == nil && res.ErrorCode == 0
			})
			sessions = append(sessions, s)
		}
		for step := range 1000 {
			kafka := sessions[0].step()
			if tarn := sessions[1].step(); kafka != tarn {
				t.Errorf("seed %d, step %d:\nKafka: %.500s\nTarn:  %.500s", seed, step, kafka, tarn)
				break
			}
		}
	}
}
