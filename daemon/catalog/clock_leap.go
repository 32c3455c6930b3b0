package catalog

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// A cluster that starts with its clocks ten years ahead cannot tell that from ten years of downtime. So when cluster
// time leaps, commits get the new time, but nothing expires until an operator confirms it with SetClock.

// MaxLeap is the longest time between two commands that needs no confirmation.
const MaxLeap = 31 * 24 * time.Hour

// noteLeap records a leap if the cluster time is about to advance too far.
func (s *State) noteLeap(to time.Time) {
	if !s.isLeap(to) {
		return
	}
	if s.Protocol() < 2 {
		s.unstoredLeapFrom = cmp.Or(s.unstoredLeapFrom, s.time)
		return
	}
	s.leapFrom = cmp.Or(s.leapFrom, s.time)
}

func (s *State) isLeap(to time.Time) bool { return !s.time.IsZero() && to.Sub(s.time) > MaxLeap }

// ExpiryTime returns the time by which legal holds, names of versions and positions end. It is the cluster time, but
// stands still from a leap until its confirmation.
func (s *State) ExpiryTime() time.Time { return cmp.Or(s.leapFrom, s.time) }

// LeapFrom returns the cluster time before an unconfirmed leap, or zero. now is the caller's time, which may have leapt
// since the last command.
func (s *State) LeapFrom(now time.Time) time.Time {
	from := cmp.Or(s.unstoredLeapFrom, s.leapFrom)
	if from.IsZero() && s.isLeap(now) {
		return s.time
	}
	return from
}

// CheckNoLeap returns fault.Conflict if nothing may expire because of a leap; see LeapFrom.
func (s *State) CheckNoLeap(now time.Time) error {
	from := s.LeapFrom(now)
	if from.IsZero() {
		return nil
	}
	return fault.Errorf(fault.Conflict, "nothing expires, because the time has leapt by over a month after %s",
		base.TimeText(from)).
		WithHint("check the clocks (date, on each machine); then: tarn cluster clock --set")
}
