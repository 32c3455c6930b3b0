package mvcc

import (
	"slices"
	"sort"
	"time"
)

// CorrectTimes returns a table's versions with commit times after now corrected. Such a version gets the clock time of
// the node that proposed it, if known, but never a time after the next version's.
func CorrectTimes(versions []Commit, now time.Time) []Commit {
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

	for i := range right {
		c := &right[i]
		c.Since = c.Since.corrected(now, c.Time)
		c.Until = c.Until.corrected(now, c.Time)
	}
	return right
}

// corrected returns a period's bound, which may be nil. If it is after now its true time is lost, so the period shrinks
// to the time of its retained version.
func (b *Bound) corrected(now, version time.Time) *Bound {
	if b == nil || !b.Time.After(now) {
		return b
	}
	return &Bound{b.Version, version, b.Removes}
}
