package catalog

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

func init() { register(&ExpireVersions{}) }

// ExpireVersions drops all table versions that are past their retention, and purges dropped tables whose undrop period has ended.
type ExpireVersions struct {
	InUse []TableVersion `json:"in_use,omitempty"` // versions that queries read, which are kept
}

func (*ExpireVersions) kind() kind { return kind{"expire_versions", onFollower | onFullDisk} }

func (*ExpireVersions) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ExpireVersions) apply(s *State) (Result, error) {
	for d := s.TableStore.outdated(s.time); d != nil; d = s.TableStore.outdated(s.time) {
		s.purge(d)
	}

	var shorter []*table
	s.TableStore.tables.Scan(func(_ TableID, t *table) bool {
		kept := s.retained(t, s.time, c.InUse)
		holds := t.lastingHolds(s.time, c.InUse)
		if kept.Len() < t.commits.Len() || len(holds) < len(t.legal) {
			short := *t
			short.commits = kept
			short.legal = holds
			shorter = append(shorter, &short)
		}
		return true
	})

	for _, t := range shorter {
		s.dropUnreferenced(t)
		t.keys = t.keys.Edit()
		t.trimKeys()
		s.TableStore.set(t.publish())
	}

	return Result{}, nil
}

// TableVersion is one version of a table.
type TableVersion struct {
	Table   TableID `json:"table"`
	Version Version `json:"version"`
}

// Frequent appends make millions of versions in a week, and each version keeps its segments. So
// older versions are thinned: first only the last version of each minute stays, later only the last
// version of each hour. So the table at each full minute or hour is still there exactly.
const (
	thinAfter   = 16 * time.Minute // readers of a version have this time; the lease of a mount is 15 minutes
	hourlyAfter = 6 * time.Hour
)

// spacing returns the interval to which old table versions of a given age are thinned out: a minute, or later an hour.
func spacing(age time.Duration) time.Duration {
	if age > hourlyAfter {
		return time.Hour
	}
	return time.Minute
}

// Expirable reports whether any table version or dropped table is due to expire at that time, except the versions that queries read.
func (s *State) Expirable(now time.Time, inUse ...TableVersion) bool {
	if now.Before(s.time) {
		now = s.time
	}
	found := s.TableStore.outdated(now) != nil
	if found {
		return true
	}

	s.TableStore.tables.Scan(func(_ TableID, t *table) bool {
		found = s.retained(t, now, inUse).Len() < t.commits.Len() || len(t.lastingHolds(now, inUse)) < len(t.legal)
		return !found
	})
	return found
}

// retained returns the versions of a table to keep: versions within the retention period, as far as space allows, and versions
// in use.
func (s *State) retained(t *table, now time.Time, inUse []TableVersion) collections.List[Commit] {
	read := map[Version]bool{}
	for _, v := range inUse {
		if v.Table == t.id {
			read[v.Version] = true
		}
	}

	kept := t.thinned(now, read)
	if t.all.Len() == t.live.Len() { // old versions take no space
		return kept
	}
	return newHistory(t, kept, read).affordable(now)
}

// thinned returns the table versions that retention keeps: the newest RetainVersions, and those younger than RetainFor, of which older
// ones are reduced to one per minute or hour. Versions that queries read survive this reduction.
func (t *table) thinned(now time.Time, read map[Version]bool) collections.List[Commit] {
	o := t.newest.Options
	all := t.commits.View()
	beyond := max(0, len(all)-int(min(o.RetainVersions, 1<<31)))
	olderThan := func(age time.Duration) int {
		return sort.Search(beyond, func(i int) bool { return !all[i].Time.Before(now.Add(-age)) })
	}

	expired := olderThan(o.RetainFor)
	old := olderThan(thinAfter)
	if old <= expired {
		return t.commits.From(expired)
	}

	var kept []Commit
	for i, c := range all[expired:old] {
		next := all[expired+i+1] // exists, because the newest version always stays
		if read[c.Version] || c.newestAtBoundary(next, spacing(now.Sub(c.Time))) {
			kept = append(kept, c)
		}
	}

	if len(kept) == old-expired {
		return t.commits.From(expired)
	}

	return collections.ListOf(slices.Concat(kept, all[old:]))
}

// newestAtBoundary reports whether c was its table's current version at a full minute or hour. next is the version after c.
func (c Commit) newestAtBoundary(next Commit, period time.Duration) bool {
	full := next.Time.Add(-1).Truncate(period) // the last boundary before next
	return !full.Before(c.Time)
}

// dropUnreferenced turns the segments of t that no retained version contains into garbage.
func (s *State) dropUnreferenced(t *table) {
	var gone []*Segment
	for seg := range t.all.All() {
		if !t.sees(seg) {
			gone = append(gone, seg)
		}
	}
	if len(gone) > 0 {
		t.all = t.all.Without(gone...)
		s.discard(t.id, unreferenced(gone, t.all.All()), true)
	}
}

// sees reports whether a retained version contains a segment entry.
func (t *table) sees(seg *Segment) bool {
	if seg.Removed == 0 || t.isHeldEntry(seg) {
		return true
	}
	i, _ := findVersion(t.commits.View(), seg.Since())
	return t.commits.View()[i].Version < seg.Removed // i is valid: the newest version is at least since
}
