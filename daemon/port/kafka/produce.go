package kafka

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// produced is a partition's part of a produce request.
type produced struct {
	response *kmsg.ProduceResponseTopicPartition
	append   *topic.Append // nil: err is set
	records  int32
	err      error
}

type topicPartition struct {
	topic     string
	partition int32
}

// minProduceTimeout is the least time for a commit, whatever the request says.
const minProduceTimeout = time.Second

// produce queues the batches of a request, and returns a function that waits for their commits. Every value of acks
// waits for the commit, but acks=0 gets no response.
func (r *call) produce() responder {
	req := r.request.(*kmsg.ProduceRequest)
	res := &kmsg.ProduceResponse{Topics: make([]kmsg.ProduceResponseTopic, len(req.Topics))}
	var all []produced
	seen := map[topicPartition]bool{}
	for i, asked := range req.Topics {
		res.Topics[i] = kmsg.ProduceResponseTopic{
			Topic:      asked.Topic,
			Partitions: make([]kmsg.ProduceResponseTopicPartition, len(asked.Partitions)),
		}
		t, err := r.producedTopic(req, asked.Topic)
		for j, part := range asked.Partitions {
			p := produced{response: &res.Topics[i].Partitions[j], err: err}
			p.response.Default()
			p.response.Partition = part.Partition
			key := topicPartition{asked.Topic, part.Partition}
			if seen[key] {
				p.err = code.Errorf(code.InvalidRequest, "the request has two batches for partition %d", part.Partition)
			} else if err == nil {
				p.append, p.records, p.err = r.append(t, part)
				p.response.LogStartOffset = t.Start(part.Partition)
			}
			seen[key] = true
			all = append(all, p)
		}
	}
	req.Topics = nil // the call outlives its lease on their memory
	r.release()

	return func() (kmsg.Response, error) {
		ctx, cancel := context.WithTimeout(
			r.ctx, max(time.Duration(req.TimeoutMillis)*time.Millisecond, minProduceTimeout),
		)
		defer cancel()
		var failure error
		for _, p := range all {
			failure = cmp.Or(failure, r.complete(ctx, p))
		}
		if req.Acks == 0 { // closing the connection makes the producer refresh its metadata
			return nil, failure
		}
		return res, nil
	}
}

func (r *call) producedTopic(req *kmsg.ProduceRequest, name string) (*topic.Topic, error) {
	switch {
	case req.Acks < -1 || req.Acks > 1:
		return nil, code.Errorf(code.InvalidRequiredAcks, "acks is %d; want 0, 1 or -1", req.Acks)
	case req.TransactionID != nil:
		return nil, errTransactions
	}
	t, err := r.led(r.view(), nil, name, topic.Produce)
	mayBeCutOff := r.Topics.Engine.Catalog.Leader() == "" // a timeout would not send the producer to another broker
	if (err != nil || mayBeCutOff) && !r.hasRead {        // the local catalog state may lag
		r.hasRead = true
		view, failure := r.read(r.ctx)
		return r.led(view, failure, name, topic.Produce)
	}
	return t, err
}

var errTransactions = code.Errorf(code.TransactionalIDAuthorizationFailed,
	"Kafka transactions are not supported by Tarn; remove transactional.id, and use an idempotent producer")

// maxRetainedBytes is the size of the rest of a request that its batch may keep in memory. That saves a copy if it is
// the only batch.
const maxRetainedBytes = 128

// append validates and queues a batch.
func (r *call) append(
	t *topic.Topic, part kmsg.ProduceRequestTopicPartition,
) (_ *topic.Append, records int32, _ error) {
	if err := t.CheckPartition(part.Partition); err != nil {
		return nil, 0, err
	}
	if int64(len(part.Records)) > t.MaxBatchBytes {
		return nil, 0, code.Errorf(code.MessageTooLarge, "the record batch has %d bytes; the limit of topic %q is %d",
			len(part.Records), t.Name, t.MaxBatchBytes)
	}
	if record.IsCompressed(part.Records) {
		memory, err := r.decoding.Wait(r.ctx, share.CallerOf(r.ctx).User, record.DecompressionBytes)
		if err != nil {
			return nil, 0, err
		}
		defer memory.Close()
	}
	if r.size-len(part.Records) > maxRetainedBytes {
		part.Records = bytes.Clone(part.Records)
	}
	b, err := record.Parse(part.Records)
	if err != nil {
		return nil, 0, err
	}
	records = b.Count
	a, err := r.Topics.Append(r.ctx, t, part.Partition, b)
	return a, records, err
}

// complete waits for a batch's commit, and fills in its response.
func (r *call) complete(ctx context.Context, p produced) (err error) {
	err = p.err
	if err == nil {
		p.response.BaseOffset, err = p.append.Wait(ctx)
	}
	if err == nil {
		r.produced.Add(float64(p.records))
		return nil
	}
	p.response.BaseOffset = -1
	p.response.ErrorCode = r.codeOf(r.ctx, err)
	p.response.ErrorMessage = messageOf(err)
	return err
}
