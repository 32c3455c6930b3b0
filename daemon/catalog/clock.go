package catalog

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/fault"
)

func init() { register(&SetClock{}) }

// The time of the cluster is that of its newest command, and never runs backwards by itself. So a
// single command of a node whose clock is a year ahead stops it for a year: all versions get the
// same time, and none expires. SetClock ends that.
//
// Meanwhile each version also has the clock of its proposer, from which SetClock restores its time.
// Versions are ordered by their numbers in any case.

// ClockLag is how far a clock may be behind the time of the cluster. If it is further behind, one of
// them is wrong.
const ClockLag = time.Minute

// SetClock sets the time of the cluster, which may be earlier than before.
type SetClock struct {
	To time.Time `json:"to"`
}

func (*SetClock) kind() kind { return kind{"set_clock", onFollower} }

func (*SetClock) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SetClock) apply(s *State) (Result, error) {
	to := c.To.UTC().Round(0)
	if !encodable(to) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the cluster cannot have the time %v", to)
	}

	s.time = to
	if s.recovery.Time.After(to) {
		s.recovery.Time = to
	}

	var wrong []*table
	s.TableStore.tables.Scan(func(_ TableID, t *table) bool {
		if t.lastCommit().Time.After(to) {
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
		edit(&s.TableStore.dropped).Set(d.id, &droppedTable{d.withClock(to), at, d.by})
	}

	return Result{}, nil
}

// advance moves the time of s to that of a command.
func (s *State) advance(at time.Time) {
	at = at.UTC().Round(0) // without the monotonic part
	s.clock = at
	if at.After(s.time) && encodable(at) {
		s.time = at
	}
}

// encodable reports whether JSON can have a time.
func encodable(t time.Time) bool { return 0 < t.Year() && t.Year() <= 9999 }

// proposedAt returns the clock of the current command's proposer, if it is far behind the time of
// the cluster; otherwise zero.
func (s *State) proposedAt() time.Time {
	if s.time.Sub(s.clock) <= ClockLag || !encodable(s.clock) {
		return time.Time{}
	}
	return s.clock
}

// withClock returns a copy of t of which nothing is from after now.
func (t *table) withClock(now time.Time) *table {
	right := *t
	right.commits = immutable.ListOf(correctTimes(t.commits.View(), now))
	if right.forgot.After(now) {
		right.forgot = now
	}
	return right.publish()
}

// correctTimes returns versions of which none is from after now. A version with a wrong time gets
// that of its proposer, if it is known, but never a later one than the next version.
func correctTimes(versions []Commit, now time.Time) []Commit {
	first := sort.Search(len(versions), func(i int) bool { return versions[i].Time.After(now) })
	earliest := time.Time{}
	if first > 0 {
		earliest = versions[first-1].Time
	}

	right := slices.Clone(versions)
	latest := now
	for i := len(right) - 1; i >= first; i-- {
		c := &right[i]
		if !c.Clock.IsZero() && c.Clock.Before(latest) {
			latest = c.Clock
		}
		if latest.Before(earliest) {
			latest = earliest
		}
		c.Time = latest
		c.Clock = time.Time{}
	}

	return right
}
