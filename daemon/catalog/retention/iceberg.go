package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
)

// maxLinkingVersions is the longest run of Tarn's own versions that stays because it follows an engine's snapshot.
const maxLinkingVersions = 32

// keepSnapshots selects the versions of engines, and the versions that link them.
func (s *Selection) keepSnapshots(now time.Time) {
	o := s.table.Newest.Options
	maxAgeMillis := max(s.table.retainFor().Milliseconds(), o.Properties.Int(wire.SnapshotAgeProperty))
	left := o.Properties.Int(wire.SnapshotCountProperty)
	end := s.table.Newest.Version + 1 // of the versions that follow the snapshot
	for i := len(s.versions) - 1; i >= 0 && s.versions[i].LastSnapshot != 0; i-- {
		c := &s.versions[i]
		if !c.IsByEngine() {
			continue
		}
		if left <= 0 && now.Sub(c.Time).Milliseconds() >= maxAgeMillis {
			return
		}
		if c.Snapshot != nil {
			left--
		}

		first := cmp.Or(c.SnapshotFrom, c.Version)
		if parent, found := mvcc.FindVersion(s.versions, first-1); found { // it has the files that the snapshot removes
			s.Keep(parent)
		}
		s.Keep(i)
		s.keepLinks(i, end)
		end = first
	}
}

// keepLinks selects the versions between the version at index i and end if they are few, and otherwise those before the
// first change of rows.
func (s *Selection) keepLinks(i int, end base.Version) {
	areFew := end-s.versions[i].Version <= maxLinkingVersions+1
	for i++; i < len(s.versions) && s.versions[i].Version < end; i++ {
		c := &s.versions[i]
		keepsRows := c.Operation == mvcc.OperationMerge || c.Operation == "alter"
		if !areFew && (!keepsRows || c.Previous() != s.versions[i-1].Version) {
			return
		}
		s.Keep(i)
	}
}

// DelayExpiry makes a version expire in two steps: it is delisted when it was replaced at least grace ago, and dropped
// after another grace. A new stream begins with the oldest listed version, which would otherwise be the next to go.
func (s *Selection) DelayExpiry(now time.Time, grace time.Duration) {
	if grace > 0 {
		s.KeepFrom(s.currentAt(now.Add(-grace)))
	}
	for i := len(s.versions) - 1; i >= 0; i-- {
		var delisted time.Time
		if !s.kept[i] {
			delisted = cmp.Or(s.versions[i].Delisted, now)
			if !now.Before(delisted.Add(grace)) {
				continue
			}
			s.Keep(i)
		}
		if delisted.Equal(s.versions[i].Delisted) {
			continue
		}
		if !s.isRevised {
			s.versions = slices.Clone(s.versions)
			s.isRevised = true
		}
		s.versions[i].Delisted = delisted
	}
	if grace > 0 {
		s.KeepRollbacks()
	}
}

// Listed reports for each version whether the table's Iceberg metadata lists it. Names end by the time expiry.
func (t *Table) Listed(now, expiry time.Time) []bool {
	listed := t.Select()
	listed.KeepFrom(listed.newest(max(tablerules.DefaultRetainVersions, t.OwnVersions)))
	listed.keepGuaranteed(now)
	listed.keepInstants(now)
	listed.keepSnapshots(now)
	for i := range listed.versions {
		c := &listed.versions[i]
		listed.kept[i] = listed.kept[i] && c.Delisted.IsZero() && !c.IsExpiredSnapshot
	}
	listed.KeepNamed(expiry)
	return listed.kept
}
