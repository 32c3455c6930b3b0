package topic

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
)

// An idempotent producer numbers its records in each partition. The numbers are stored in the rows, so a new leader, a
// restored backup and a second site all recognize a retry by a query. Producer ids grow with time, so zone maps answer
// the query for a new producer.

// counterBits are the low bits of a producer id.
const counterBits = 21

// NewProducerID returns the time in milliseconds, followed by a counter that begins at a random number. So the id also
// differs from the ids in a topic that was restored from another cluster.
func (s *Service) NewProducerID() int64 {
	return s.Engine.Catalog.Now().UnixMilli()<<counterBits | int64(s.producerIDs.Add(1))&(1<<counterBits-1)
}

// addSequence adds to a sequence number, which wraps at 2³¹.
func addSequence(sequence, n int32) int32 { return (sequence + n) & math.MaxInt32 }

// expected is the next batch of a producer in a partition. The zero value stands for a new producer.
type expected struct {
	epoch    int16
	sequence int32
	isKnown  bool // the partition has a record of the producer
	isExact  bool // no later record of the producer can have been deleted or lost
}

// isRetry reports whether a batch precedes the expected batch. The error is for a batch that neither precedes nor
// follows.
func (e expected) isRetry(b *record.Batch) (bool, error) {
	if b.ProducerEpoch < e.epoch {
		return false, code.Errorf(code.InvalidProducerEpoch, "epoch %d of producer %d is older than its epoch %d",
			b.ProducerEpoch, b.ProducerID, e.epoch)
	}
	if b.ProducerEpoch > e.epoch {
		e = expected{isExact: e.isExact}
	}
	behind := addSequence(e.sequence, -b.BaseSequence)
	switch isBehind := e.isKnown && behind <= math.MaxInt32/2; {
	case behind == 0, !isBehind && !e.isExact:
		return false, nil
	case isBehind && behind >= b.Count:
		return true, nil
	}
	return false, code.Errorf(code.OutOfOrderSequence, "the batch of producer %d has the sequence number %d; want %d",
		b.ProducerID, b.BaseSequence, e.sequence)
}

// producer has a producer's expected batches.
type producer struct {
	partitions map[int32]expected
	isExact    bool // for the other partitions
}

func (p *producer) expects(partition int32) expected {
	if e, ok := p.partitions[partition]; ok {
		return e
	}
	return expected{isExact: p.isExact}
}

// loadProducer finds a producer's last record in each partition.
func (s *Service) loadProducer(ctx context.Context, t *Topic, id int64) (*producer, error) {
	last := func(column *expr.Expr) *expr.Expr { return expr.New(expr.ArgMax, column, offsetColumn) }
	query := byPartition(t.Table, stream.Compare(producerColumn, expr.Eq, id),
		last(epochColumn), last(sequenceColumn), expr.New(expr.Max, offsetColumn))
	rows, err := s.Numbers(access.Trusted(ctx), query)

	started := time.UnixMilli(id >> counterBits)
	isComplete := !t.hasDeletedSince(started)
	floor := t.Floor() // the time of the last restore, which may have lost records of an older producer
	isNewerThanFloor := floor == 0 || started.After(time.UnixMicro(floor))
	p := &producer{partitions: map[int32]expected{}, isExact: isComplete && isNewerThanFloor}
	for _, row := range rows {
		p.partitions[int32(row[0])] = expected{
			epoch:    int16(row[1]),
			sequence: addSequence(int32(row[2]), 1),
			isKnown:  true,
			isExact:  isComplete && row[3] >= floor,
		}
	}
	return p, err
}

// hasDeletedSince reports whether records may have been deleted after a time, also with an earlier topic of the same
// name.
func (t *Topic) hasDeletedSince(since time.Time) bool {
	history, _ := t.view.History(t.Table.Name) // the table exists
	before := int64(0)
	i, _ := slices.BinarySearchFunc(
		history, since, func(c catalog.Commit, t time.Time) int { return c.Time.Compare(t) },
	)
	if i > 0 {
		before = history[i-1].TotalDeleted
	}
	return t.Table.Commit.TotalDeleted > before ||
		(since.Before(t.Table.Created) && t.view.TableStore.WasDroppedAfter(t.Table.Name, since))
}

// offsetOfRetry returns the offset that a batch got in its first attempt. It never acknowledges a batch that it does
// not find.
func (s *Service) offsetOfRetry(ctx context.Context, t *Topic, partition int32, b *record.Batch) (int64, error) {
	offset, err := s.aggregate(access.Trusted(ctx), t, expr.Max, and(
		stream.Compare(producerColumn, expr.Eq, b.ProducerID), stream.Compare(partitionColumn, expr.Eq, partition),
		stream.Compare(epochColumn, expr.Eq, b.ProducerEpoch), stream.Compare(sequenceColumn, expr.Eq, b.BaseSequence),
	))
	if err == nil && offset == record.None {
		err = code.Errorf(code.OutOfOrderSequence,
			"the batch of producer %d precedes its last batch, but is not in the topic", b.ProducerID)
	}
	return offset, err
}
