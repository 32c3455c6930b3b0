package topic

import (
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// The leader keeps the newest batches as they were produced, so that a consumer that keeps up needs no scan. A topic
// without consumers is not cached.

// tailKey identifies a batch. Any deletion in the table makes the cached batches unreachable.
type tailKey struct {
	table     catalog.TableID
	deleted   int64 // Commit.TotalDeleted
	partition int32
	offset    int64
}

type tailBatch struct {
	bytes []byte
	count int32
}

// tailEntryBytes is the cache's overhead for a batch.
const tailEntryBytes = 256

// consumerIdle is the time after a topic's last fetch at which its batches are no longer cached.
const consumerIdle = time.Minute

// maxFetchedTopics limits the topics whose consumers are remembered.
const maxFetchedTopics = 10_000

// publish caches the batches of a commit, and wakes the topic's consumers.
func (w *appender) publish(r catalog.Result, batches []*Append) {
	fetched, _ := w.fetched.Get(w.table)
	w.mu.Lock()
	hasConsumers := time.Since(fetched) < consumerIdle || w.watchers[w.table] != nil
	w.mu.Unlock()
	if hasConsumers && r.Table != nil && r.Table.Version == r.Version {
		// otherwise a later version may have deleted them
		for _, a := range batches {
			a.batch.SetBaseOffset(a.offset)
			w.tail.Put(
				tailKey{w.table, r.Table.Commit.TotalDeleted, a.partition, a.offset},
				tailBatch{a.batch.Bytes, a.batch.Count},
				int64(len(a.batch.Bytes))+tailEntryBytes,
			)
		}
	}
	w.wakeConsumers(w.table)
}

func (s *Service) wakeConsumers(table catalog.TableID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.watchers[table] {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// ReadTail is like Read, for the newest batches only. It returns nil if the batch at offset is not cached, or if the
// read must be audited.
func (s *Service) ReadTail(t *Topic, partition int32, offset int64, limit int) (batches []byte, _ error) {
	if t.Table.Rules != nil && len(t.Table.Rules.Tags) > 0 {
		return nil, nil
	}
	s.fetched.Put(t.Table.ID, time.Now(), 1)
	for end := t.End(partition); offset < end; {
		b, ok := s.tail.Get(tailKey{t.Table.ID, t.Table.Commit.TotalDeleted, partition, offset})
		if ok && batches == nil && len(b.bytes) > limit {
			return nil, TooLarge(len(b.bytes))
		}
		if !ok || len(batches)+len(b.bytes) > limit {
			break
		}
		batches = append(batches, b.bytes...)
		offset += int64(b.count)
	}
	return batches, nil
}

// Watch signals c, whose capacity is 1, after each commit of this node to a topic, until stop is called.
func (s *Service) Watch(id catalog.TableID, c chan struct{}) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watchers[id] == nil {
		s.watchers[id] = map[chan struct{}]bool{}
	}
	s.watchers[id][c] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watchers[id], c)
		if len(s.watchers[id]) == 0 {
			delete(s.watchers, id)
		}
	}
}
