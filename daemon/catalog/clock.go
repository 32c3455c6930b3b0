package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

func init() { register(&SetClock{}, &AdvanceClock{}) }

// Cluster time is monotonic: it is the latest timestamp of any command. A single command from a node whose clock is a
// year ahead therefore freezes cluster time for a year: all new versions get the same timestamp, and no version
// expires. Only SetClock can move cluster time backwards.
//
// While time is frozen, each version also records its proposer's clock, from which SetClock corrects the version's
// time. Versions are always ordered by number.

// ClockLag is how far a node's clock may lag behind cluster time before one of the two counts as wrong.
const ClockLag = time.Minute

// SetClock sets the cluster time, possibly backwards, and confirms a leap.
type SetClock struct {
	To time.Time `json:"to"`
}

func (*SetClock) kind() changeKind { return changeKind{"set_clock", onFollower} }

func (*SetClock) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "cluster clock", Detail: "from " + base.TimeText(before.time)}
}

func (c *SetClock) apply(s *State) (Result, error) {
	to := c.To.UTC().Round(0)
	if !encodable(to) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "cluster time %v is out of range", to)
	}

	s.time = to
	s.leapFrom = time.Time{}
	s.unstoredLeapFrom = time.Time{}
	if s.recovery.Time.After(to) {
		s.recovery.Time = to
	}

	var wrong []*tableState
	s.TableStore.tables.Scan(func(_ TableID, t *tableState) bool {
		if t.LastCommit().Time.After(to) {
			wrong = append(wrong, t)
		}
		return true
	})

	for _, t := range wrong {
		s.TableStore.set(t.withClock(to))
	}

	for _, d := range s.TableStore.dropped.Values() {
		at := d.at
		if at.After(to) {
			at = to
		}
		collections.Edit(&s.TableStore.dropped).Set(d.id, &droppedTable{d.withClock(to), at, d.by, d.replaced})
	}

	return Result{}, nil
}

// AdvanceClock changes only the cluster time, as any command does. Afterwards no commit can get an earlier time.
type AdvanceClock struct{}

func (*AdvanceClock) kind() changeKind {
	return changeKind{"advance_clock", routine | onFollower | onFullDisk}
}

func (*AdvanceClock) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (*AdvanceClock) apply(*State) (Result, error) { return Result{}, nil }

// advance moves the cluster time forward to a command's time.
func (s *State) advance(at time.Time) {
	at = at.UTC().Round(0) // without the monotonic part
	s.clock = at
	if at.After(s.time) && encodable(at) {
		s.noteLeap(at)
		s.time = at
	}
}

// encodable reports whether a time can be encoded as JSON.
func encodable(t time.Time) bool { return 0 < t.Year() && t.Year() <= 9999 }

// proposedAt returns the clock of the node that proposed the current command, if it is far behind cluster time;
// otherwise zero.
func (s *State) proposedAt() time.Time {
	if s.time.Sub(s.clock) <= ClockLag || !encodable(s.clock) {
		return time.Time{}
	}
	return s.clock
}

// withClock returns a copy of the table t in which commit times after now are corrected, for setting cluster time
// backwards.
func (t *tableState) withClock(now time.Time) *tableState {
	right := *t
	right.History = right.WithCommits(mvcc.CorrectTimes(t.Commits(), now))
	if right.producersEvictedAt.After(now) {
		right.producersEvictedAt = now
	}
	if right.tombstoneMark.Time.After(now) {
		right.tombstoneMark.Time = now
	}
	if right.created.After(now) {
		right.created = right.Commits()[0].Time
	}
	return right.publish()
}
