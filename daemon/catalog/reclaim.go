package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

// The leader proposes these commands while disks are short of space. See docs/internals/storage.md.

func init() { register(&ReclaimVersions{}, &PurgeDropped{}) }

// ReclaimVersions expires the old versions that could undo nothing:
//
//   - those of buckets, topics and the like; see tablekind.Traits.HasDisposableHistory;
//   - those with the current rows, if a table has no others since its last named or held version, as after ExpireEarly
//     and a merge.
//
// Versions stay if they are read, leased, named or held, or if a position or the option RetainVersions retains them.
type ReclaimVersions struct {
	InUse []TableVersion `json:"in_use,omitempty"` // versions that queries read
}

func (*ReclaimVersions) kind() changeKind {
	return changeKind{"reclaim_versions", routine | onFollower | onFullDisk}
}

func (*ReclaimVersions) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ReclaimVersions) apply(s *State) (Result, error) {
	for _, kept := range c.selections(s, s.ExpiryTime()) {
		s.expire(kept, c.InUse)
	}
	return Result{}, nil
}

// IsDue reports whether the command would expire a version at a time.
func (c *ReclaimVersions) IsDue(s *State, now time.Time) bool { return len(c.selections(s, now)) > 0 }

// selections returns the versions that stay, for each table that loses some.
func (c *ReclaimVersions) selections(s *State, now time.Time) (all []*versionSelection) {
	for _, t := range s.TableStore.tables.Values() {
		if !t.HasOldEntries() {
			continue
		}
		earlier := 0 // the number of versions with other rows that must stay
		if !t.traits().HasDisposableHistory(t.newest.Options) {
			earlier = t.retained().FirstWithCurrentRows()
		}
		if earlier > 0 && t.Commits()[earlier-1].Version > t.lastPinned() {
			continue
		}

		kept := newVersionSelection(t, c.InUse)
		for i := range earlier {
			kept.Keep(i)
		}
		kept.retainTombstones(s, now)
		kept.KeepMinimum(now)
		kept.KeepNamed(now)
		kept.KeepPositions(now)
		kept.keepLeased(s)
		kept.KeepRollbacks()
		if kept.DropsVersions() {
			all = append(all, kept)
		}
	}
	return all
}

// lastPinned returns the newest version that has a name or a legal hold, or 0.
func (t *tableState) lastPinned() (last Version) {
	for _, n := range t.namedVersions {
		last = max(last, Version(n.Version))
	}
	for _, h := range t.legalHolds {
		last = max(last, Version(h.Version))
	}
	return last
}

// ShrinkableAfter returns the version after which a segment must have been added, so that no name or legal hold keeps
// it after a merge. ok is false while the later history keeps files besides those of the newest version.
func (ts *TableStore) ShrinkableAfter(id TableID) (pinned Version, ok bool) {
	t, ok := ts.tables.Get(id)
	if !ok {
		return 0, false
	}
	pinned = t.lastPinned()
	for seg := range t.RemovedEntries() {
		if seg.Removed != 0 && seg.Since() > pinned && !seg.Tombstones {
			return 0, false
		}
	}
	return pinned, true
}

// PurgeDropped permanently deletes dropped tables before their undrop period (KeepDropped) ends, because no disk of
// their tier has room. It takes the oldest first, until 5 % of the tiers' space is freed.
type PurgeDropped struct {
	Tiers []string `json:"tiers,omitempty"` // that are full; nil: any table may go
}

func (*PurgeDropped) kind() changeKind { return changeKind{"purge_dropped", onFollower | onFullDisk} }

func (*PurgeDropped) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *PurgeDropped) apply(s *State) (Result, error) {
	if s.continuePurge() {
		return Result{}, nil
	}

	wanted := int64(1)
	for _, d := range s.Topology.Disks() {
		if c.Tiers == nil || slices.Contains(c.Tiers, d.Tier) {
			wanted += d.Bytes / 20
		}
	}

	for _, family := range s.TableStore.droppedFamilies() {
		if wanted <= 0 {
			break
		}
		if !c.covers(s, family) {
			continue
		}
		for _, d := range family {
			wanted -= s.TableStore.bytesOnlyOf(d.tableState)
			s.purge(d)
		}
	}
	return Result{}, nil
}

// IsDue reports whether the command would delete anything.
func (c *PurgeDropped) IsDue(s *State) bool {
	covers := func(family []*droppedTable) bool { return c.covers(s, family) }
	return s.TableStore.purging.Len() > 0 || slices.ContainsFunc(s.TableStore.droppedFamilies(), covers)
}

// covers reports whether the full tiers have at least half of the bytes that a purge of the tables would free.
func (c *PurgeDropped) covers(s *State, family []*droppedTable) bool {
	if c.Tiers == nil {
		return true
	}

	var total, onFullTiers int64
	for _, d := range family {
		for seg := range d.LastEntries() {
			at, isOnDisks := s.Topology.Locate(seg.ID)
			if !isOnDisks || s.TableStore.isLiveIn(seg.ID, d.id) {
				continue
			}
			total += seg.Bytes
			if slices.Contains(c.Tiers, at.Group.Tier) {
				onFullTiers += seg.Bytes
			}
		}
	}
	return onFullTiers > 0 && 2*onFullTiers >= total
}

// droppedFamilies returns the dropped tables that may be purged early, oldest first. A table is grouped with the
// companions that were dropped with it, because a bucket must not be undropped without its content.
func (ts *TableStore) droppedFamilies() (families [][]*droppedTable) {
	type drop struct {
		name      string
		unixNanos int64
	}
	indexes := map[drop]int{}
	for _, d := range ts.droppedByAge() {
		if d.replaced {
			continue
		}
		key := drop{d.traits().ParentName(d.name), d.at.UnixNano()}
		i, isKnown := indexes[key]
		if !isKnown {
			i = len(families)
			indexes[key] = i
			families = append(families, nil)
		}
		families[i] = append(families[i], d)
	}
	return families
}
