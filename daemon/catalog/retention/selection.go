package retention

import (
	"iter"
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/tuning"
)

const (
	thinAfter   = 16 * time.Minute // versions are recent for this long
	hourlyAfter = 6 * time.Hour

	// maxOwnVersionBytes is the most space that the version of a statement may take beside the version after its merge.
	maxOwnVersionBytes = 1 << 20
)

var (
	// readersKeep is the minimum lifetime of a version. Within this time the leader learns which versions are being
	// read.
	readersKeep = 10 * time.Second

	// minRecentVersions is the number of newest versions that stay while they are recent, whatever space they take.
	minRecentVersions int64 = 1

	// minHistoryBytes is the minimum space budget for a table's old versions.
	minHistoryBytes int64 = 1 << 20
)

// Test nodes thin by count and not by space, so that the last few versions stay readable on a slow machine too.
func init() {
	tuning.InTests(&readersKeep, 3*time.Second)
	tuning.InTests(&minRecentVersions, 16)
	tuning.InTests(&minHistoryBytes, 0)
}

// Table is a table, as retention sees it.
type Table struct {
	*mvcc.History
	Newest      *mvcc.Snapshot
	OwnVersions int64 // the option RetainVersions, or 0 if it has its default
	Named       []wire.NamedVersion
	Readers     iter.Seq[Reader]
}

// Reader is a position that retains a version and all later ones.
type Reader struct {
	Version base.Version
	For     time.Duration // how far it may fall behind, if that is more than the table's RetainFor
}

// retainFor returns the period of the table's option RetainFor.
func (t *Table) retainFor() time.Duration { return For(t.Newest) }

// For returns the period of a table's option RetainFor.
func For(t *mvcc.Snapshot) time.Duration { return tuning.Period(t.Options.RetainFor) }

// Interval returns the interval between the instants of a given age that all tables keep: a minute, or later
// an hour.
func Interval(age time.Duration) time.Duration {
	if age > hourlyAfter {
		return time.Hour
	}
	return time.Minute
}

// lastInstant returns the last instant before end that all tables keep, if their RetainFor is long enough.
func lastInstant(end, now time.Time) time.Time {
	minute := end.Add(-1).Truncate(time.Minute)
	return minute.Truncate(Interval(now.Sub(minute)))
}

// firstInstant is like lastInstant, for the first full minute or hour from start on.
func firstInstant(start, now time.Time) time.Time {
	every := Interval(now.Sub(start))
	return start.Add(every - 1).Truncate(every)
}

// guarantees returns for each period until when it is guaranteed to stay, because a statement ended it by removing
// rows; otherwise zero. Only the last RetainVersions such statements count.
func (t *Table) guarantees(periods []versionPeriod) []time.Time {
	o := t.Newest.Options
	until := make([]time.Time, len(periods))
	left := o.RetainVersions
	for n, p := range slices.Backward(periods) {
		if p.until.Removes && left > 0 {
			until[n] = p.until.Time.Add(t.retainFor())
			left--
		}
	}
	return until
}

// Selection is a table's history, with a flag for each version that stays.
type Selection struct {
	table    *Table
	versions []mvcc.Commit
	periods  []versionPeriod
	kept     []bool

	tombstones *tombstoneExpiry // nil: see keepTombstones

	dropsInherited bool // see ExpireInherited
	isRevised      bool // versions is a changed copy of the table's history; see DelayExpiry
}

// Select begins a selection that keeps only the newest version.
func (t *Table) Select() *Selection {
	s := &Selection{table: t, versions: t.Commits(), periods: t.periods(), kept: make([]bool, len(t.Commits()))}
	s.KeepFrom(len(s.versions) - 1)
	return s
}

// Keep selects the version at index i, and the rest of its transaction.
func (s *Selection) Keep(i int) {
	s.kept[i] = true
	if s.isPartial(i) {
		s.Keep(i + 1)
	}
}

// isPartial reports whether the version at index i is in the middle of a transaction.
func (s *Selection) isPartial(i int) bool {
	return i+1 < len(s.versions) && s.versions[i].IsAtomicWith(s.versions[i+1])
}

// KeepFrom selects the version at an index, and all later versions.
func (s *Selection) KeepFrom(first int) {
	for i := first; i < len(s.kept); i++ {
		s.kept[i] = true
	}
}

// KeepVersion is Keep for a version number. It ignores a version that is not retained.
func (s *Selection) KeepVersion(v base.Version) {
	if i, found := mvcc.FindVersion(s.versions, v); found {
		s.Keep(i)
	}
}

// KeepSince selects the versions that had not been replaced at a time.
func (s *Selection) KeepSince(at time.Time) { s.KeepFrom(s.currentAt(at)) }

// KeepMinimum selects the versions that stay even on a full disk, apart from those that a name or a reader retains.
func (s *Selection) KeepMinimum(now time.Time) {
	s.KeepSince(now.Add(-readersKeep))
	s.KeepFrom(s.newest(s.table.OwnVersions))
	s.keepTombstones(now)
}

// KeepNamed selects the versions with a name that has not ended.
func (s *Selection) KeepNamed(now time.Time) {
	for _, n := range LastingNames(s.table.Named, now) {
		s.KeepVersion(base.Version(n.Version))
	}
}

// LastingNames returns the names of versions that have not ended at a time.
func LastingNames(all []wire.NamedVersion, now time.Time) []wire.NamedVersion {
	return base.Omit(all, func(n wire.NamedVersion) bool { return !n.Until.IsZero() && !now.Before(n.Until) })
}

// maxPositionLag limits the versions that a position retains.
const maxPositionLag = 100_000

// KeepPositions selects the versions that readers' positions retain. A position loses that right when it is more than
// RetainFor or maxPositionLag versions behind, so that a forgotten reader cannot fill the disks.
func (s *Selection) KeepPositions(now time.Time) {
	first := len(s.versions)
	for r := range s.table.Readers {
		i, found := mvcc.FindVersion(s.versions, r.Version)
		if !found {
			continue
		}
		oldestAllowed := max(s.newest(maxPositionLag), s.currentAt(now.Add(-max(r.For, s.table.retainFor()))))
		if i >= oldestAllowed {
			first = min(first, i)
		}
	}
	s.KeepFrom(first)
}

// currentAt returns the index of the first version that had not been replaced at a time.
func (s *Selection) currentAt(at time.Time) int {
	return sort.Search(len(s.versions)-1, func(i int) bool {
		if until := s.versions[i].Until; until != nil {
			return until.Time.After(at)
		}
		return s.versions[i+1].Time.After(at)
	})
}

// newest returns the index of the first retained version among the last n that were committed.
func (s *Selection) newest(n int64) int {
	first := s.table.Newest.Version - base.Version(n) + 1
	for i := len(s.versions) - 1; i >= 0 && s.versions[i].Version > first; i-- {
		first -= s.versions[i].Skipped
	}
	i, _ := mvcc.FindVersion(s.versions, first)
	return i
}

// Retain selects the versions that retention keeps at a time.
func (s *Selection) Retain(now time.Time, bytesOf FileSize) {
	var files Files
	if s.table.HasOldEntries() {
		files = s.table.Files(s.table.retentionHorizon(), bytesOf)
	}

	o := s.table.Newest.Options
	guaranteed := s.keepGuaranteed(now)
	s.keepTombstones(now)
	s.KeepNamed(now)
	s.keepSnapshots(now)
	budget := s.budget(files)
	_, others := files.costs(s.kept)

	// These versions stay in any case too, but they use up the budget.
	recentSince := now.Add(-min(thinAfter, s.table.retainFor()))
	recent := min(s.newest(o.RetainVersions), s.currentAt(recentSince))
	s.KeepFrom(s.newest(s.table.OwnVersions))
	s.KeepFrom(max(recent, s.currentAt(now.Add(-readersKeep))))
	s.KeepFrom(max(recent, s.newest(minRecentVersions)))
	s.keepInstants(now)
	s.KeepPositions(now)
	s.KeepRollbacks()
	each, from := files.costs(s.kept)
	budget -= others[0] - from[0]

	// A statement's own version is the number that its client knows. It is not worth a second copy of a large load,
	// though.
	for _, p := range guaranteed {
		if s.versions[p.first].Since == nil && each[p.first] <= maxOwnVersionBytes {
			s.Keep(p.first)
		}
	}

	oldest := s.currentAt(now.Add(-s.table.retainFor()))
	for i := len(s.versions) - 2; i >= recent; i-- {
		affordable := each[i] == 0 || (i >= oldest && from[i] <= budget)
		if affordable && (s.kept[i+1] || !s.isPartial(i)) { // a version stays only with the rest of its transaction
			s.kept[i] = true
		}
	}
	if s.tombstones != nil { // from protocol 2 on, also for the versions that were just selected
		s.KeepRollbacks()
	}
}

// KeepRollbacks selects the rollbacks of selected versions, because nothing else records that a version was undone; see
// UndoneAt.
func (s *Selection) KeepRollbacks() {
	last := base.Version(0) // the newest selected version so far
	for i := range s.versions {
		c := &s.versions[i]
		if to, ok := c.RolledBackTo(); ok && to < last {
			s.Keep(i)
		}
		if s.kept[i] {
			last = c.Version
		}
	}
}

// keepGuaranteed selects the versions before statements that removed rows, and returns their periods.
func (s *Selection) keepGuaranteed(now time.Time) (guaranteed []versionPeriod) {
	for n, until := range s.table.guarantees(s.periods) {
		if !now.Before(until) || failpoint.On(failpoint.ExpireGuaranteed) {
			continue
		}
		p := s.periods[n]
		guaranteed = append(guaranteed, p)
		s.Keep(p.last)
	}
	return guaranteed
}

// keepInstants selects a version for each full minute or hour.
func (s *Selection) keepInstants(now time.Time) {
	for _, p := range s.periods[:len(s.periods)-1] {
		at := lastInstant(p.until.Time, now)
		if p.contains(at) && now.Sub(at) <= s.table.retainFor() {
			s.Keep(p.last)
		}
	}
}

// DropsVersions reports whether any version is not selected.
func (s *Selection) DropsVersions() bool { return slices.Contains(s.kept, false) }

// ChangesHistory reports whether History differs from the table's history.
func (s *Selection) ChangesHistory() bool { return s.isRevised || s.DropsVersions() }

// History returns the selected versions, with the bounds of their periods where their neighbours expire.
func (s *Selection) History() mvcc.History {
	if !s.ChangesHistory() {
		return *s.table.History
	}

	var stay []mvcc.Commit
	for _, p := range s.periods {
		first := len(stay)
		for i := p.first; i <= p.last; i++ {
			if s.kept[i] {
				stay = append(stay, s.versions[i])
			}
		}
		if len(stay) == first {
			continue
		}
		if !s.kept[p.first] {
			stay[first].Since = new(p.since)
		}
		if !p.isCurrent() && (!s.kept[p.last] || !s.kept[p.last+1]) {
			stay[len(stay)-1].Until = new(p.until)
		}
	}
	return s.table.WithCommits(stay)
}
