package mvcc

import (
	"sort"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// Step is the difference between two successive retained versions of a table. It is one commit, unless versions
// between them have expired. Gained and Lost then also have the rows that merges have only moved.
type Step struct {
	From, To *Commit
	Changes  RowChanges

	// Gained and Lost have the rows that only To has, and those that only From has; see Segment.Except.
	Gained, Lost []*Segment
}

// IsOneCommit reports whether no version within the step has expired.
func (s *Step) IsOneCommit() bool { return s.To.Previous() == s.From.Version }

// StepsAfter returns the steps after version v that have any of the changes, without their rows. commits is a table's
// history. ok is false if it has expired up to v.
func StepsAfter(commits []Commit, v base.Version, changes RowChanges) (steps []Step, ok bool) {
	first, _ := FindVersion(commits, v+1)
	if first == 0 {
		return nil, false
	}
	for i := first; i < len(commits); i++ {
		step := Step{From: &commits[i-1], To: &commits[i]}
		step.Changes = step.changes()
		if step.Changes&changes != 0 {
			steps = append(steps, step)
		}
	}
	return steps, true
}

// changes derives those of expired versions from the running totals.
func (s *Step) changes() RowChanges {
	changes := s.To.RowChanges()
	if s.IsOneCommit() {
		return changes
	}
	if s.To.TotalDeleted != s.From.TotalDeleted {
		changes |= Deletions
	}
	if s.To.LastDerived > s.From.Version {
		changes |= DerivedRows
	}
	if s.To.TotalRows+s.To.TotalDeleted != s.From.TotalRows+s.From.TotalDeleted {
		changes |= Appends
	}
	return changes
}

// FindRows sets Gained and Lost in a table's steps, which are in order. It visits each changed entry once.
func FindRows(steps []Step, entries *Tree) {
	if len(steps) == 0 {
		return
	}
	var changed []*Segment
	byID := map[base.SegmentID][]*Segment{}
	for seg := range entries.ChangedAfter(steps[0].From.Version) {
		changed = append(changed, seg)
		byID[seg.ID] = append(byID[seg.ID], seg)
	}

	for _, seg := range changed {
		if s := stepWith(steps, seg.Since()); s != nil && seg.IsIn(s.To.Version) {
			s.Gained = appendExcept(s.Gained, seg, entryIn(byID[seg.ID], s.From.Version))
		}
		if s := stepWith(steps, seg.Removed); s != nil && seg.IsIn(s.From.Version) {
			s.Lost = appendExcept(s.Lost, seg, entryIn(byID[seg.ID], s.To.Version))
		}
	}
}

// stepWith returns the step that includes the commit of a version, or nil.
func stepWith(steps []Step, v base.Version) *Step {
	i := sort.Search(len(steps), func(i int) bool { return steps[i].To.Version >= v })
	if i == len(steps) || steps[i].From.Version >= v {
		return nil
	}
	return &steps[i]
}

// entryIn returns the one of a segment's entries that a version has, or nil.
func entryIn(entries []*Segment, v base.Version) *Segment {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Since() > v })
	if i == 0 || !entries[i-1].IsIn(v) {
		return nil
	}
	return entries[i-1]
}

// appendExcept appends the rows of an entry that another entry of its segment lacks, if there may be any. other may be
// nil.
func appendExcept(list []*Segment, seg, other *Segment) []*Segment {
	if other != nil && (other.Deleted == nil || seg.SameRows(other)) {
		return list
	}
	entry := *seg
	entry.Except = other
	return append(list, &entry)
}
