package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Tombstones returns the tombstone segments in all retained versions of a table, except versions that were rolled back
// or truncated.
func (ts *TableStore) Tombstones(id TableID) mvcc.Walker {
	t, ok := ts.tables.Get(id)
	if !ok {
		return new(Snapshot).Search().Walk
	}
	return t.Tombstones(t.newest)
}

// RemovedTombstones returns the tombstone segments that apply to a table version, but are only in older versions.
// Clones and backups keep them, because they have no other versions. The entries are copies, in table order.
func (ts *TableStore) RemovedTombstones(at *Snapshot) (found []*Segment) {
	t, ok := ts.tables.Get(at.ID)
	if !ok || len(at.Options.PrimaryKey) == 0 {
		return nil
	}
	isUndone := t.UndoneAt(at)
	for seg := range t.RemovedTombstones() {
		isGone := seg.Removed <= at.Version && at.Segment(seg.ID) == nil
		if !isGone || isUndone(seg) || seg.IsArchived() {
			continue
		}
		if t.checkOlderSegment(seg, at.Schema.ID) == nil {
			found = append(found, new(*seg))
		}
	}
	return slices.CompactFunc(found, func(a, b *Segment) bool { return a.ID == b.ID }) // a rollback adds a second entry
}

// keepTombstones selects the last retained version of each removed tombstone segment. Otherwise the sequence values of
// deletes would expire with the space budget, within seconds, and late upserts would bring the rows back.
func (s *versionSelection) keepTombstones(now time.Time) {
	t := s.table
	if len(t.options.PrimaryKey) == 0 {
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

	left := t.newest.Options.RetainVersions
	for i, c := range slices.Backward(s.versions) {
		if hasTombstones[i] && left > 0 && now.Sub(c.Time) < t.retainFor() {
			s.keep(i)
			left--
		}
	}
}

// expireInherited expires a clone's inherited tombstones in a selection, if the clone was created at or before a cutoff
// time. They also expire with the clone's first version.
func (s *versionSelection) expireInherited(until time.Time) {
	first := s.versions[0]
	if first.Operation != mvcc.OperationClone || first.Time.After(until) || len(s.table.options.PrimaryKey) == 0 {
		return
	}
	for seg := range s.table.RemovedTombstones() {
		s.dropsInherited = s.dropsInherited || s.table.IsInherited(seg)
	}
}
