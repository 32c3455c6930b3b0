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
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/share"
)

// Produce is the access that a producer requires. Service.admit checks row policies and masks.
var Produce = access.Changing(wire.Insert).WithPolicies().For(tablekind.Produce)

// Append is a request to append a record batch to a partition.
type Append struct {
	partition int32
	batch     *record.Batch
	by        []audit.Caller
	memory    *share.Lease

	done   chan struct{}
	offset int64
	err    error
}

// Wait returns the offset of the batch's first record once it is durable and visible. If ctx ends first, the batch may
// still be committed.
func (a *Append) Wait(ctx context.Context) (int64, error) {
	select {
	case <-a.done:
		return a.offset, a.err
	case <-ctx.Done():
		return 0, code.Errorf(code.RequestTimedOut, "the batch was not committed in time, and its outcome is unknown")
	}
}

func (a *Append) finish(err error) {
	a.err = err
	a.batch = nil
	a.memory.Close()
	close(a.done)
}

var errOtherLeader = fault.Errorf(fault.Conflict, "another node has appended to the topic concurrently")

var errStopping = fault.Errorf(fault.Unavailable, "the node is stopping")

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
	a := &Append{partition: partition, batch: b, by: audit.CallersOf(ctx), memory: memory, done: make(chan struct{})}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		memory.Close()
		return nil, errStopping
	}
	to := s.appenders[t.Table.ID]
	if to == nil {
		to = &appender{Service: s, table: t.Table.ID, queued: make(chan struct{}, 1)}
		s.appenders[t.Table.ID] = to
		s.wg.Go(to.run)
	}
	to.queue = append(to.queue, a)
	signal(to.queued)
	return a, nil
}

// maxTimestampLead is Kafka's default for message.timestamp.after.max.ms.
const maxTimestampLead = time.Hour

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
	if t.Deletes && t.Retention != 0 &&
		(!b.HasTimestamps || b.Latest > s.Engine.Catalog.Now().Add(maxTimestampLead).UnixMilli()) {
		return code.Errorf(code.InvalidTimestamp,
			"topic %q has a retention, so each record needs a timestamp that is at most an hour ahead", t.Name)
	}
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// appender forms the group commits of a topic. An idle topic commits at once; batches that arrive during a commit share
// the next commit.
type appender struct {
	*Service
	table  catalog.TableID
	queued chan struct{}

	// Service.mu guards these.
	queue   []*Append
	fetched time.Time // by a consumer

	// Only run uses these.
	ends      []int64             // by partition, after the last commit
	producers map[int64]*producer // valid as long as the topic has these ends
}

const (
	groupBytes   = 8 << 20        // of the records in a group commit, unless its first batch is larger
	maxProducers = 10_000         // whose sequence numbers a topic keeps in memory
	appenderIdle = 24 * time.Hour // after which the topic forgets them
)

func (w *appender) run() {
	idle := time.NewTimer(appenderIdle)
	defer idle.Stop()
	for {
		if all := w.take(); len(all) > 0 {
			w.commitOrFail(all)
			idle.Reset(appenderIdle)
			continue
		}
		select {
		case <-w.queued:
			continue
		case <-idle.C:
		case <-w.ctx.Done():
		}
		if w.endIfIdle() {
			return
		}
	}
}

// take removes the batches for the next group commit from the queue.
func (w *appender) take() []*Append {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for bytes := 0; n < len(w.queue); n++ {
		bytes += w.queue[n].batch.RecordBytes()
		if n > 0 && bytes > groupBytes {
			break
		}
	}
	all := w.queue[:n:n]
	w.queue = w.queue[n:]
	return all
}

func (w *appender) endIfIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		delete(w.appenders, w.table)
	}
	return len(w.queue) == 0
}

// commitOrFail calls commitAll. After a panic, it fails the batches that have no answer yet.
func (w *appender) commitOrFail(all []*Append) {
	err := contain.Call("a commit to a topic", func() error {
		w.commitAll(all)
		return nil
	})
	if err == nil {
		return
	}

	w.ends = nil // the next commit reads the sequence numbers again
	for _, a := range all {
		if a.batch != nil {
			a.finish(ingest.InDoubt(err))
		}
	}
}

// commitAll answers the batches, and waits until the next commit is due.
func (w *appender) commitAll(all []*Append) {
	var due time.Time
	isShared := len(all) > 1
	for len(all) > 0 {
		g, err := w.begin()
		if err != nil {
			for _, a := range all {
				a.finish(err)
			}
			return
		}
		all = g.fill(all)
		due = g.commit()
	}

	w.mu.Lock()
	isFull := len(w.queue) > 0 && w.waiting.Used() > w.waiting.Limit()/2
	w.mu.Unlock()
	pause := time.Until(due)
	if isShared {
		pause = max(pause, ingest.RegroupDelay)
	}
	if !isFull {
		_ = retry.Sleep(w.ctx, pause) // after Close, begin fails
	}
}
