package kafka

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/topic"
	"github.com/tarnlake/tarn/daemon/topic/code"
	"github.com/tarnlake/tarn/daemon/topic/record"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits for a fetch.
const (
	maxFetchBytes = 4 << 20 // unless its first batch is larger
	maxFetchWait  = time.Minute
	fetchCopies   = 3 // of a response, while it is read and encoded
)

// fetchable is a partition that has records for a fetch.
type fetchable struct {
	topic    *topic.Topic
	asked    *kmsg.FetchRequestTopicPartition
	response *kmsg.FetchResponseTopicPartition
}

// fetchPlan is the response to a fetch in one catalog state, without its records.
type fetchPlan struct {
	response *kmsg.FetchResponse
	parts    []fetchable
	bytes    int64 // an estimate
	hasError bool
}

// fetch waits for records, and reads them. It declines fetch sessions. Raw records cannot be masked, so it refuses restricted users.
func (r *call) fetch(req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	if req.SessionID != 0 && req.SessionEpoch > 0 {
		return &kmsg.FetchResponse{ErrorCode: code.FetchSessionIDNotFound}, nil
	}
	plan := r.awaitRecords(req)
	if plan.hasError || len(plan.parts) == 0 { // a node that lags or is cut off must neither reset nor starve a consumer
		view, err := r.read(r.ctx)
		plan = r.planFetch(req, view, err, true)
	}
	return plan.response, r.readRecords(req, plan.parts)
}

// awaitRecords waits until the local catalog state has enough records for a fetch, or an error.
func (r *call) awaitRecords(req *kmsg.FetchRequest) fetchPlan {
	committed := make(chan struct{}, 1)
	for _, asked := range req.Topics {
		if t, err := topic.Resolve(r.ctx, r.view(), asked.Topic, access.Read); err == nil {
			defer r.Topics.Watch(t.Table.ID, committed)()
		}
	}
	timeout := time.NewTimer(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	defer timeout.Stop()
	for isLate := false; ; {
		plan := r.planFetch(req, r.view(), nil, false)
		if isLate || plan.hasError || plan.bytes >= int64(req.MinBytes) {
			return plan
		}
		select {
		case <-committed:
		case <-timeout.C:
			isLate = true
		case <-r.ctx.Done():
			return plan
		}
	}
}

// planFetch checks the partitions of a fetch in a catalog state. If failure is set, all partitions get that error. Errors are reported
// only if the state is the newest.
func (r *call) planFetch(req *kmsg.FetchRequest, view *catalog.State, failure error, isNewest bool) fetchPlan {
	plan := fetchPlan{response: &kmsg.FetchResponse{Topics: make([]kmsg.FetchResponseTopic, len(req.Topics))}}
	for i, asked := range req.Topics {
		parts := make([]kmsg.FetchResponseTopicPartition, len(asked.Partitions))
		plan.response.Topics[i] = kmsg.FetchResponseTopic{Topic: asked.Topic, Partitions: parts}
		t, refusal := r.ledIn(view, failure, asked.Topic)
		for j := range parts {
			f := fetchable{t, &asked.Partitions[j], &parts[j]}
			err := f.begin(refusal)
			switch {
			case err != nil && isNewest:
				f.response.ErrorCode = r.codeOf(r.ctx, err)
			case err != nil:
				plan.hasError = true
			case f.asked.FetchOffset < f.response.HighWatermark:
				plan.parts = append(plan.parts, f)
				plan.bytes += min(f.response.HighWatermark-f.asked.FetchOffset, maxFetchBytes) * t.RecordBytes()
			}
		}
	}
	return plan
}

// ledIn returns a topic that this node leads and the caller may read, or else failure.
func (r *call) ledIn(view *catalog.State, failure error, name string) (*topic.Topic, error) {
	if failure != nil {
		return nil, failure
	}
	t, err := topic.Resolve(r.ctx, view, name, access.Read)
	if err != nil {
		return nil, err
	}
	return t, r.Topics.CheckLeads(t)
}

// begin fills in the partition's bounds, and checks the offset.
func (f fetchable) begin(err error) error {
	p, res := f.asked.Partition, f.response
	res.Default()
	res.Partition, res.HighWatermark, res.RecordBatches = p, -1, []byte{}
	if err == nil {
		err = f.topic.CheckPartition(p)
	}
	if err != nil {
		return err
	}
	start, end := f.topic.Start(p), f.topic.End(p)
	if offset := f.asked.FetchOffset; offset < start || offset > end {
		return code.Errorf(code.OffsetOutOfRange, "offset %d is outside the range from %d to %d", offset, start, end)
	}
	res.LogStartOffset, res.HighWatermark, res.LastStableOffset = start, end, end
	return nil
}

// firstVersionWithZstd is the version of Fetch from which consumers know all compression types.
const firstVersionWithZstd = 10

// readRecords reads partitions until the response is full. The first batch is sent whatever its size. It begins at a random partition, so
// that a busy partition cannot starve the other partitions.
func (r *call) readRecords(req *kmsg.FetchRequest, parts []fetchable) error {
	if len(parts) == 0 {
		return nil
	}
	wanted := 0
	for _, f := range parts {
		wanted += max(1, int(f.asked.PartitionMaxBytes))
	}
	left := max(1, min(wanted, int(req.MaxBytes), maxFetchBytes))
	memory, err := r.reserve(r.responses, fetchCopies*left)
	if err != nil {
		return err
	}

	total := 0
	first := rand.N(len(parts))
	for _, f := range slices.Concat(parts[first:], parts[:first]) {
		batches, err := r.readPartition(f, min(left, max(1, int(f.asked.PartitionMaxBytes))), req.Version >= firstVersionWithZstd)
		if err != nil {
			f.response.ErrorCode = r.codeOf(r.ctx, err)
		} else if total == 0 || len(batches) <= left {
			f.response.RecordBatches = batches
		}
		total += len(f.response.RecordBatches)
		if left -= len(batches); left <= 0 {
			break
		}
	}
	memory.Set(int64(2 * total)) // a larger first batch may not fit, and keeps the earlier amount
	r.fetched.Add(float64(total))
	return nil
}

func (r *call) readPartition(f fetchable, limit int, usesTail bool) ([]byte, error) {
	if usesTail {
		if batches := r.Topics.ReadTail(f.topic, f.asked.Partition, f.asked.FetchOffset, limit); batches != nil {
			return batches, nil
		}
	}
	return r.Topics.Read(r.ctx, f.topic, f.asked.Partition, f.asked.FetchOffset, limit)
}

// recordBytesOf returns the size of the record batches in a response.
func recordBytesOf(response kmsg.Response) (total int) {
	const partitionBytes = 64
	if res, isFetch := response.(*kmsg.FetchResponse); isFetch {
		for _, t := range res.Topics {
			for _, p := range t.Partitions {
				total += partitionBytes + len(p.RecordBatches)
			}
		}
	}
	return total
}

// Special timestamps of ListOffsets.
const (
	latestOffset    = -1
	earliestOffset  = -2
	latestTimestamp = -3
)

func (r *call) listOffsets(req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	view, failure := r.read(r.ctx)
	res := &kmsg.ListOffsetsResponse{}
	for _, asked := range req.Topics {
		t, refusal := r.ledIn(view, failure, asked.Topic)
		listed := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, part := range asked.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition = part.Partition
			err := refusal
			if err == nil {
				p.Offset, p.Timestamp, err = r.offsetAt(t, part.Partition, part.Timestamp)
			}
			if err != nil {
				p.ErrorCode, p.Offset, p.Timestamp = r.codeOf(r.ctx, err), record.None, record.None
			}
			listed.Partitions = append(listed.Partitions, p)
		}
		res.Topics = append(res.Topics, listed)
	}
	return res, nil
}

func (r *call) offsetAt(t *topic.Topic, partition int32, at int64) (offset, timestamp int64, err error) {
	switch err := t.CheckPartition(partition); {
	case err != nil:
		return 0, 0, err
	case at == latestOffset:
		return t.End(partition), record.None, nil
	case at == earliestOffset:
		return t.Start(partition), record.None, nil
	case at == latestTimestamp:
		return r.Topics.FirstAtLatest(r.ctx, t, partition)
	case at < 0:
		return 0, 0, code.Errorf(code.UnsupportedVersion, "the special timestamp %d is not supported", at)
	}
	return r.Topics.FirstAt(r.ctx, t, partition, at)
}
