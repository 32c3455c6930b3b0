package retention

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// keepTombstones selects the last retained version of each removed tombstone segment. Otherwise the sequence values of
// deletes would expire with the space budget, within seconds, and late upserts would bring the rows back.
func (s *Selection) keepTombstones(now time.Time) {
	t := s.table
	if len(t.Newest.Options.PrimaryKey) == 0 {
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
// time. They also expire with the clone's first version.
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
