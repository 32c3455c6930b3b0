package topic

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/share"
)

// Produce is the access that a producer requires. Service.admit checks row policies and masks.
var Produce = access.Changing(wire.Insert).WithPolicies().For(tablekind.Produce)

// Append is a request to append a record batch to a partition.
type Append struct {
	pipeline.Ticket
	partition int32
	batch     *record.Batch // nil once it is finished
	by        []audit.Caller
	offset    int64
}

// Wait returns the offset of the batch's first record once it is durable and visible. If ctx ends first, the batch may
// still be committed.
func (a *Append) Wait(ctx context.Context) (int64, error) {
	select {
	case <-a.Done():
		return a.offset, a.Err()
	case <-ctx.Done():
		return 0, code.Errorf(code.RequestTimedOut, "the batch was not committed in time, and its outcome is unknown")
	}
}

var errOtherLeader = fault.Errorf(fault.Conflict, "another node has appended to the topic concurrently")

// Append queues a batch for a topic that was resolved with Produce, and takes ownership of it. It waits for memory, but
// not for the commit. Batches are committed in the order of the calls.
func (s *Service) Append(ctx context.Context, t *Topic, partition int32, b *record.Batch) (*Append, error) {
	if err := s.admit(ctx, t, b); err != nil {
		return nil, err
	}
	memory, err := s.waiting.Wait(ctx, share.CallerOf(ctx).User, memoryOf(b))
	if err != nil {
		return nil, err
	}

	urgency := pipeline.AfterInterval
	if s.waiting.Used() > s.waiting.Limit()/2 { // a pause would soon block the producers
		urgency = pipeline.AtOnce
	}
	a := &Append{partition: partition, batch: b, by: audit.CallersOf(ctx)}
	a.Ticket = pipeline.NewTicket(int64(b.RecordBytes()), urgency, func() {
		a.batch = nil
		memory.Close()
	})
	if err := s.commits.Submit(t.Table.ID, a); err != nil {
		return nil, err
	}
	return a, nil
}

// admit rejects a batch that the caller may not append, or that retention or compaction could not handle.
func (s *Service) admit(ctx context.Context, t *Topic, b *record.Batch) error {
	a := access.Of(ctx, t.view, t.Source)
	if err := a.CheckInsert(t.Name, t.Source.Schema.Fields...); err != nil {
		return err
	}
	if a.Check(t.Source.Schema, wire.Insert) != nil {
		return rights.Denied("permission denied for topic %q: Kafka producers cannot be subject to row policies",
			t.Name)
	}
	if t.Compacts && !b.HasKeys {
		return code.Errorf(code.InvalidRecord, "topic %q is compacted, so each record needs a key", t.Name)
	}
	if memoryOf(b) > 4*s.waiting.Limit() {
		return code.Errorf(code.MessageTooLarge,
			"the batch of %d records needs too much memory; send smaller batches, or raise --memory-limit", b.Count)
	}
	return t.checkTimestamps(b, s.Engine.Catalog.Now())
}

func (t *Topic) checkTimestamps(b *record.Batch, now time.Time) error {
	switch {
	case t.NeedsTimestamps() && !b.HasTimestamps:
		return code.Errorf(code.InvalidTimestamp,
			"topic %q has a retention or a compaction lag, so each record needs a timestamp", t.Name)
	case time.UnixMilli(b.Latest).Sub(now) > t.MaxTimestampLead:
		return code.Errorf(code.InvalidTimestamp,
			"the timestamp %d is more than %v ahead; see message.timestamp.after.max.ms of topic %q",
			b.Latest, t.MaxTimestampLead, t.Name)
	case now.Sub(time.UnixMilli(b.Earliest)) > t.MaxTimestampAge:
		return code.Errorf(code.InvalidTimestamp,
			"the timestamp %d is more than %v old; see message.timestamp.before.max.ms of topic %q",
			b.Earliest, t.MaxTimestampAge, t.Name)
	}
	return nil
}

const (
	maxProducers = 10_000         // whose sequence numbers a topic keeps in memory
	appenderIdle = 24 * time.Hour // after which the topic forgets them
)

// pipelineConfig returns how topics use the commit pipeline.
func (s *Service) pipelineConfig() pipeline.Config[*Append] {
	return pipeline.Config[*Append]{
		Name: "a commit to a topic",
		NewCommitter: func(table catalog.TableID) pipeline.Committer[*Append] {
			return (&appender{Service: s, table: table}).commit
		},
		IdleTimeout: appenderIdle,
		Pace: func(table catalog.TableID) pipeline.Pace {
			return s.Engine.Ingester().Groups.Pace(table)
		},
		ThrottlesFullGroups: true,
	}
}

// appender turns the batches of a topic's group commits into changes. It is not safe for concurrent use.
type appender struct {
	*Service
	table     catalog.TableID
	ends      []int64             // by partition, after the last commit
	producers map[int64]*producer // valid as long as the topic has these ends
}

// commit is the pipeline.Committer of a topic.
func (w *appender) commit(all []*Append) (rest []*Append) {
	g, err := w.begin()
	if err != nil {
		pipeline.FinishAll(all, err)
		return nil
	}
	rest = g.fill(all)
	g.commit()
	return rest
}
