package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/transport"
)

func init() { register(&Fence{}) }

// A write without an answer may still be on its way to the Raft log, so reading the catalog cannot show that it has
// failed. A Fence goes through the same log, and the earlier of the two entries wins:
//
//	entry 17   fence x    x is not committed, so it is recorded as fenced
//	entry 18   commit x   rejected
//
// Ids sort by time (transport.NewID). When the oldest fence is evicted, its id becomes the horizon, and all ids up to
// the horizon count as fenced. So a fence holds forever in bounded memory, whatever the clocks show. See
// docs/internals/writes.md.

// Fence decides the outcome of a write. Result.Duplicate means that the write has been committed; otherwise it never
// will be. The error is fault.OutcomeUnknown if the catalog cannot tell, or cannot record the fence.
type Fence struct {
	// BatchID identifies the write. A statement or load has the sequence number 1, and a transaction has 0.
	wire.BatchID

	// Waited is the time since the write was first sent. Zero means since the time in its id.
	Waited time.Duration `json:"waited,omitempty"`
}

const (
	maxFences = 10_000

	// keepFences is the minimum age of the horizon, so that a flood of fences cannot abort other clients' writes.
	keepFences = time.Hour

	// maxIDAhead limits how far an id's time may be in the future, because its fence cannot be evicted before then.
	maxIDAhead = 24 * time.Hour

	// ClockSlack is the allowed difference between the clocks of two nodes.
	ClockSlack = time.Minute
)

// ErrFenced rejects a write after its Fence. Compare it with ==.
var ErrFenced = fault.Errorf(fault.Conflict,
	"the write was abandoned by its client, or began too long ago; nothing was committed").
	WithHint("run it again; if the error persists, check the client's clock")

func (*Fence) kind() changeKind { return changeKind{"fence", routine | onFollower | onFullDisk} }

func (*Fence) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *Fence) apply(s *State) (Result, error) {
	if r, ok := s.repeatedStatement(c.Producer); ok {
		// with IF NOT EXISTS, the version is another client's commit
		return Result{Table: r.Table, Version: r.Version, Duplicate: true}, nil
	}
	if t, v, ok := s.TableStore.FindBatch(c.BatchID); ok {
		return s.committedAs(t, v), nil
	}
	if _, ok := s.fences.Get(c.Producer); ok {
		return Result{}, nil
	}

	issued, ok := transport.TimeOfID(c.Producer)
	switch {
	case !ok || len(c.Producer) > base.MaxIDBytes || issued.Sub(s.time) > maxIDAhead:
		return Result{}, fault.Errorf(fault.OutcomeUnknown,
			"the id %.80q is not a version 7 UUID with the current time", c.Producer)
	case c.mayBeForgotten(s, issued):
		return Result{}, fault.Errorf(fault.OutcomeUnknown,
			"the outcome of the write is no longer recorded, because there were too many later commits")
	case s.IsFenced(c.Producer) || failpoint.On(failpoint.FailUnfenced):
		return Result{}, nil
	}
	return Result{}, s.addFence(c.Producer)
}

// committedAs returns the result for a write that became version v of a table.
func (s *State) committedAs(in *Snapshot, v Version) Result {
	r := Result{Table: in, Version: v, Duplicate: true}
	commits := s.TableStore.tableEvenDropped(in.ID).Commits()
	if i, kept := mvcc.FindVersion(commits, v); kept {
		r.Deleted = commits[i].Deleted
	}
	return r
}

// mayBeForgotten reports whether the catalog has evicted the record of any commit since the write was first sent.
func (c *Fence) mayBeForgotten(s *State, sent time.Time) bool {
	if c.Waited > 0 {
		sent = s.time.Add(-c.Waited - ClockSlack)
	} else if c.Seq > 0 { // a transaction's id has the catalog's own time
		sent = sent.Add(-ClockSlack)
	}

	if !s.statementsEvictedAt.Before(sent) {
		return true
	}
	if c.Seq > 0 { // tables remember the statements and loads
		for t := range s.TableStore.eachTable {
			if !t.producersEvictedAt.Before(sent) {
				return true
			}
		}
	}
	return false
}

func (s *State) addFence(id string) error {
	fences := collections.Edit(&s.fences)
	if fences.Len() >= maxFences {
		oldest := fences.Min()
		if issued, _ := transport.TimeOfID(oldest); s.time.Sub(issued) < keepFences {
			return fault.Errorf(fault.OutcomeUnknown, "more than %d writes were abandoned within %v",
				maxFences, keepFences)
		}
		fences.Delete(oldest)
		s.fenceHorizon = max(s.fenceHorizon, oldest)
	}
	fences.Set(id, struct{}{})
	return nil
}

// HasStatement reports whether a statement with this id has changed definitions. FindBatch finds the statements that
// change rows.
func (s *State) HasStatement(id string) bool {
	_, ok := s.repeatedStatement(id)
	return ok
}

// IsFenced reports whether a write with this id is rejected, unless it was committed before.
func (s *State) IsFenced(id string) bool {
	if s.fences.Contains(id) {
		return true
	}
	if id > s.fenceHorizon {
		return false
	}
	_, isDated := transport.TimeOfID(id)
	return isDated
}

// FindBatch is CommittedBatch for a retry whose table may have been renamed or dropped. Its cost grows with the number
// of tables.
func (ts *TableStore) FindBatch(batch wire.BatchID) (in *Snapshot, v Version, found bool) {
	if batch.Seq == 0 {
		return nil, 0, false
	}
	ts.eachTable(func(t *tableState) bool {
		v, found = t.committedBatch(batch)
		if found {
			in = t.newest
		}
		return !found
	})
	return in, v, found
}
