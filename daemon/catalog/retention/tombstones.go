package retention

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Merges remove segments of tombstones from the newest version, and the space budget expires the older versions within
// seconds. Late upserts would then bring the deleted rows back. So the entries of such segments outlast their versions,
// without retaining any other file.
//
// An entry has no time, only the version that added it. It expires once that version or a later one is known to be
// RetainFor old: from a retained commit, or else from the table's Mark. So it lasts for RetainFor, and at most twice as
// long if versions expire early.

// Mark is a version that a table had at a time.
type Mark struct {
	Version base.Version `json:"version"`
	Time    time.Time    `json:"time"`
}

// tombstoneExpiry is what a Selection knows about the age of tombstones.
type tombstoneExpiry struct {
	upTo base.Version // the tombstones that this version or an earlier one has added have expired
	next Mark
}

// RetainTombstones makes tombstones outlast their versions. It needs protocol 2, and must precede Retain and
// KeepMinimum. mark is the last result of TombstoneMark.
func (s *Selection) RetainTombstones(now time.Time, mark Mark) {
	cutoff := now.Add(-s.table.retainFor())
	e := &tombstoneExpiry{next: mark}
	if i := sort.Search(len(s.versions), func(i int) bool { return s.versions[i].Time.After(cutoff) }); i > 0 {
		e.upTo = s.versions[i-1].Version
	}
	if !mark.Time.After(cutoff) {
		e.upTo = max(e.upTo, mark.Version)
		e.next = Mark{s.table.Newest.Version, now}
	}
	s.tombstones = e
}

// TombstoneMark returns the mark of the table after the expiry, which leaves it with a history.
func (s *Selection) TombstoneMark(after *mvcc.History) Mark {
	if s.tombstones != nil {
		for range after.RemovedTombstones() {
			return s.tombstones.next
		}
	}
	return Mark{}
}

// Outlasting returns a test for the removed entries that stay although no version in after, the result of History,
// contains them.
func (s *Selection) Outlasting(after *mvcc.History) func(*mvcc.Segment) bool {
	t := s.table
	if s.tombstones == nil {
		return func(seg *mvcc.Segment) bool { return !s.dropsInherited && after.IsInherited(seg) }
	}

	hasKey := len(t.Newest.Options.PrimaryKey) > 0
	wasUndone := t.UndoneAt(t.Newest)
	staysUndone := after.UndoneAt(t.Newest)
	return func(seg *mvcc.Segment) bool {
		if !seg.Tombstones || !hasKey || seg.Added <= s.tombstones.upTo {
			return false
		}
		// A rollback may make undone tombstones apply again, but the expiry of the version that undid them must not.
		return !wasUndone(seg) || (staysUndone(seg) && seg.Removed > after.Commits()[0].LastTruncate)
	}
}

// DropsTombstones reports whether tombstones expire that no version contains. isRetained tests for a version.
func (s *Selection) DropsTombstones(isRetained func(*mvcc.Segment) bool) bool {
	if s.tombstones == nil {
		return s.dropsInherited
	}
	for seg := range s.table.RemovedTombstones() {
		if seg.Added <= s.tombstones.upTo && !isRetained(seg) {
			return true
		}
	}
	return false
}

// keepTombstones selects the last retained version of each removed tombstone segment, with protocol 1.
func (s *Selection) keepTombstones(now time.Time) {
	t := s.table
	if len(t.Newest.Options.PrimaryKey) == 0 || s.tombstones != nil {
		return
	}
	hasTombstones := make([]bool, len(s.versions))
	for seg := range t.RemovedTombstones() {
		if i, _ := mvcc.FindVersion(s.versions, seg.Removed); i > 0 && s.versions[i-1].Version >= seg.Since() {
			hasTombstones[i-1] = true
		} else if t.IsInherited(seg) { // it expires with the clone's first version
			hasTombstones[0] = true
		}
	}

	left := t.Newest.Options.RetainVersions
	for i, c := range slices.Backward(s.versions) {
		if hasTombstones[i] && left > 0 && now.Sub(c.Time) < t.retainFor() {
			s.Keep(i)
			left--
		}
	}
}

// ExpireInherited expires a clone's inherited tombstones in a selection, if the clone was created at or before a cutoff
// time. They also expire with the clone's first version. Both hold only with protocol 1.
func (s *Selection) ExpireInherited(until time.Time) {
	first := s.versions[0]
	hasKey := len(s.table.Newest.Options.PrimaryKey) > 0
	if first.Operation != mvcc.OperationClone || first.Time.After(until) || !hasKey {
		return
	}
	for seg := range s.table.RemovedTombstones() {
		s.dropsInherited = s.dropsInherited || s.table.IsInherited(seg)
	}
}
