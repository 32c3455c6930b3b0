package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
)

const (
	topicName       = "events"
	topicPartitions = 2
	topicProducers  = 2
)

// event is the value of a record. Its sequence number counts in its partition.
type event struct{ producer, sequence int32 }

type eventAt struct {
	partition int32
	offset    int64
}

// topicWork has idempotent producers and a consumer of a topic, and the model of its log (I30).
type topicWork struct {
	*work

	mu   sync.Mutex
	log  map[eventAt]event // from acknowledgements and reads
	sent [topicPartitions]int64
}

func (l *process) lake() *stream.Lake {
	return &stream.Lake{Engine: l.eng.Load(), Node: l.node.id, Rows: l.rows, CheckSpace: func() error { return nil }}
}

func (l *process) newTopics() *topic.Service {
	lake := l.lake()
	return topic.New(topic.Config{
		Lake:   lake,
		Feeds:  feed.New(lake, scan.NewPool(1<<40, 1), 16<<20),
		Memory: 64 << 20,
		// The simulation has no views or masks.
		CheckType: func(context.Context, *catalog.Snapshot, *wire.AlterTable) error { return nil },
	})
}

// rows runs a query on the local catalog state.
func (l *process) rows(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	t, err := access.Resolve(ctx, l.catalog().ViewIn(ctx), q.Table, q.At, access.Read)
	if err == nil {
		p, failure := scan.New(ctx, t, q, scan.Options{Pool: scan.NewPool(1<<40, 1)})
		if failure == nil {
			return p.Run(ctx, l.eng.Load().Readers)
		}
		err = failure
	}
	return func(yield func(arrow.RecordBatch, error) bool) { yield(nil, err) }
}

func (t *topicWork) begin() {
	t.log = map[eventAt]event{}
	rng := rand.New(rand.NewPCG(t.c.seed, 500))
	if !t.until(rng, func(ctx context.Context, l *process) error {
		return l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: t.definition()}})
	}) {
		return
	}
	for producer := range int32(topicProducers) {
		t.wg.Go(func() { t.produce(producer, rand.New(rand.NewPCG(t.c.seed, uint64(510+producer)))) })
	}
	t.wg.Go(func() { t.followFeed(rand.New(rand.NewPCG(t.c.seed, 540))) })
	t.wg.Go(func() { t.moveLeader(rand.New(rand.NewPCG(t.c.seed, 520))) })

	var readers [topicPartitions]topicReader
	for ; !t.ended() && !t.c.check.failed(); pause(rng, 3*time.Second) {
		p := rng.Int32N(topicPartitions)
		t.consume(rng, p, &readers[p])
	}
}

// moveLeader takes the topics from a broker for a while, so that two nodes may commit at the same time.
func (t *topicWork) moveLeader(rng *rand.Rand) {
	for len(t.c.nodes) > 1 && !t.ended() && !t.c.check.failed() {
		node := t.c.nodes[rng.IntN(len(t.c.nodes))].id
		for _, change := range []catalog.SetReadiness{{To: topology.LogFull}, {From: topology.LogFull}} {
			t.until(rng, func(ctx context.Context, l *process) error {
				change.Node = node
				change.Epoch = l.catalog().View().Epochs.Of(node)
				return l.must(ctx, catalog.Command{Change: &change})
			})
			pause(rng, 8*time.Second)
		}
	}
}

// onLeader calls do on the node that leads the topic according to another node, until it succeeds. Both nodes may lag.
func (t *topicWork) onLeader(rng *rand.Rand, do func(context.Context, *process, *topic.Topic) error) bool {
	return t.until(rng, func(ctx context.Context, l *process) error {
		known, err := topic.Resolve(ctx, l.catalog().View(), topicName, topic.Produce)
		if err != nil || known.Leader() == nil {
			return errCut
		}
		l = t.c.node(known.Leader().ID).running()
		if !l.serves() {
			return errCut
		}
		known, err = topic.Resolve(ctx, l.catalog().View(), topicName, topic.Produce)
		if err == nil {
			err = do(ctx, l, known)
		}
		if !l.power.on() {
			return errCut
		}
		return err
	})
}

// produce sends up to three batches at a time. It repeats all of them until all are acknowledged.
func (t *topicWork) produce(producer int32, rng *rand.Rand) {
	var next [topicPartitions]int32
	for ; !t.ended(); pause(rng, 3*time.Second) {
		p := rng.Int32N(topicPartitions)
		bounds := []int32{next[p]}
		for range 1 + rng.IntN(3) {
			next[p] += 1 + rng.Int32N(4)
			bounds = append(bounds, next[p])
		}
		if !t.onLeader(rng, func(ctx context.Context, l *process, to *topic.Topic) error {
			return t.send(ctx, l, to, producer, p, bounds)
		}) {
			return
		}
		t.mu.Lock()
		t.sent[p] += int64(next[p] - bounds[0])
		t.mu.Unlock()
	}
}

// send appends a batch for the sequence numbers between each two bounds.
func (t *topicWork) send(ctx context.Context, l *process, to *topic.Topic, producer, p int32, bounds []int32) error {
	var appends []*topic.Append
	for i, end := range bounds[1:] {
		a, err := l.topics.Append(ctx, to, p, batchOfEvents(producer, p, bounds[i], end))
		if err != nil {
			return err
		}
		appends = append(appends, a)
	}
	for i, a := range appends {
		offset, err := a.Wait(ctx)
		if !l.power.on() {
			return errCut
		}
		if code.Of(err) == code.OutOfOrderSequence {
			// fatal for a producer, because all its earlier batches are acknowledged
			t.c.check.fail("I30", "producer %d in partition %d: %v", producer, p, err)
		}
		if err != nil {
			return err
		}
		for sequence := bounds[i]; sequence < bounds[i+1]; sequence++ {
			t.observe(eventAt{p, offset + int64(sequence-bounds[i])}, event{producer, sequence})
		}
	}
	return nil
}

// Positions in the header of a record batch.
const (
	atBatchLength = 8
	atChecksum    = 17
	atProducerID  = 43
	atSequence    = 53
)

func batchOfEvents(producer, partition, first, end int32) *record.Batch {
	var records []record.Stored
	for sequence := first; sequence < end; sequence++ {
		r := rowOfEvent(partition, event{producer, sequence})
		fields := record.AppendField(
			record.AppendField(nil, nil), fmt.Appendf(nil, eventFormat, r[0], r[1], r[2], r[3]),
		)
		records = append(records, record.Stored{Offset: int64(sequence - first), Fields: record.AppendCount(fields, 0)})
	}
	bytes := record.AppendBatch(nil, 0, int64(end-first), records)
	clear(bytes[atProducerID:atSequence]) // the epoch is 0
	binary.BigEndian.PutUint64(bytes[atProducerID:], uint64(producer))
	binary.BigEndian.PutUint32(bytes[atSequence:], uint32(first))
	binary.BigEndian.PutUint32(
		bytes[atChecksum:], crc32.Checksum(bytes[atChecksum+4:], crc32.MakeTable(crc32.Castagnoli)),
	)
	b, err := record.Parse(bytes)
	if err != nil {
		panic(err)
	}
	return b
}

// observe checks that an offset never has two events.
func (t *topicWork) observe(at eventAt, e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if before, isKnown := t.log[at]; isKnown && before != e {
		t.c.check.fail("I30", "%+v has the events %+v and %+v", at, before, e)
	}
	t.log[at] = e
}

// topicReader is a consumer's state in a partition.
type topicReader struct {
	offset int64
	next   [topicProducers]int32 // sequence numbers
}

// consume fetches once, from the leader's cache or by a scan. It reports whether there were records.
func (t *topicWork) consume(rng *rand.Rand, p int32, r *topicReader) bool {
	const limit = 1 << 20
	var batches []byte
	if !t.onLeader(rng, func(ctx context.Context, l *process, from *topic.Topic) (err error) {
		batches, err = l.topics.ReadTail(from, p, r.offset, limit)
		if r.offset < from.End(p) && (batches == nil || rng.IntN(3) == 0) {
			batches, err = l.topics.Read(ctx, from, p, r.offset, limit)
		}
		return err
	}) {
		return false
	}

	for rest := batches; len(rest) > 0; {
		size := atBatchLength + 4 + binary.BigEndian.Uint32(rest[atBatchLength:])
		t.checkBatch(p, r, rest[:size])
		rest = rest[size:]
	}
	return batches != nil
}

func (t *topicWork) checkBatch(p int32, r *topicReader, bytes []byte) {
	b, err := record.Parse(bytes) // it rejects gaps
	if first := int64(binary.BigEndian.Uint64(bytes)); err != nil || first != r.offset {
		t.c.check.fail("I30", "a fetch of partition %d at offset %d gets a batch at offset %d: %v",
			p, r.offset, first, err)
		return
	}
	for got := range b.Records {
		var e event
		_, err := fmt.Sscanf(string(got.Value), eventFormat, &e.producer, new(int), new(int), &e.sequence)
		if err != nil || e.sequence != r.next[e.producer] {
			t.c.check.fail("I30", "partition %d has %q at offset %d; the next sequence numbers are %v",
				p, got.Value, r.offset, r.next)
			return
		}
		t.observe(eventAt{p, r.offset}, e)
		t.c.check.note("consumed records")
		r.next[e.producer]++
		r.offset++
	}
}

// close reads the whole topic after the faults. It must have exactly the acknowledged records.
func (t *topicWork) close() {
	rng := rand.New(rand.NewPCG(t.c.seed, 530))
	for p := range int32(topicPartitions) {
		var r topicReader
		t.c.until(time.Minute, func() bool {
			return (!t.consume(rng, p, &r) && r.offset >= t.sent[p]) || t.c.check.failed()
		})
		if r.offset != t.sent[p] {
			t.c.check.fail("I30", "partition %d has %d records; %d were acknowledged", p, r.offset, t.sent[p])
		}
	}
	t.closeTyped(rng)
}
