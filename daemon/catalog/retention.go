package catalog

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Retention keeps these old versions of a table, whatever space they take:
//
//   - the version before each of the last RetainVersions statements that removed or changed rows, for RetainFor;
//   - the table at each full hour, for RetainFor, and at each full minute, for 6 hours. These instants are the same in
//     all tables;
//   - the last RetainVersions versions with tombstones that a merge has since removed, for RetainFor;
//   - versions that queries read, or may have begun to read;
//   - versions that a reader's position or a lease retains, and named versions;
//   - the snapshots of Iceberg engines, for RetainFor; see iceberg_retention.go;
//   - the newest RetainVersions versions, if the option was set.
//
// Other recent versions stay as far as a space budget allows. They are expensive because they keep the inputs of
// merges: a row that is appended alone takes 4 KiB in its first segment, and after merges a few bytes. See
// docs/internals/catalog.md.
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

// retainFor returns the period of the table's option RetainFor.
func (t *tableState) retainFor() time.Duration { return tuning.Period(t.newest.Options.RetainFor) }

// retentionInterval returns the interval between the instants of a given age that all tables keep: a minute, or later
// an hour.
func retentionInterval(age time.Duration) time.Duration {
	if age > hourlyAfter {
		return time.Hour
	}
	return time.Minute
}

// lastInstant returns the last instant before end that all tables keep, if their RetainFor is long enough.
func lastInstant(end, now time.Time) time.Time {
	minute := end.Add(-1).Truncate(time.Minute)
	return minute.Truncate(retentionInterval(now.Sub(minute)))
}

// firstInstant is like lastInstant, for the first full minute or hour from start on.
func firstInstant(start, now time.Time) time.Time {
	every := retentionInterval(now.Sub(start))
	return start.Add(every - 1).Truncate(every)
}

// guarantees returns for each period until when it is guaranteed to stay, because a statement ended it by removing
// rows; otherwise zero. Only the last RetainVersions such statements count.
func (t *tableState) guarantees(periods []versionPeriod) []time.Time {
	o := t.newest.Options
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

// versionSelection is a table's history, with a flag for each version that stays.
type versionSelection struct {
	table    *tableState
	versions []Commit
	periods  []versionPeriod
	kept     []bool

	dropsInherited bool // see expireInherited
	isRevised      bool // versions is a changed copy of the table's history; see delayExpiry
}

// newVersionSelection selects a table's newest version, and the versions that queries read.
func newVersionSelection(t *tableState, inUse []TableVersion) *versionSelection {
	s := &versionSelection{
		table:    t,
		versions: t.Commits(),
		periods:  t.periods(),
		kept:     make([]bool, len(t.Commits())),
	}
	s.keepFrom(len(s.versions) - 1)
	for _, v := range inUse {
		if i, found := v.findIn(t.id, s.versions); found {
			s.keep(i)
		}
	}
	return s
}

// keep selects the version at index i, and the rest of its transaction.
func (s *versionSelection) keep(i int) {
	s.kept[i] = true
	if s.isPartial(i) {
		s.keep(i + 1)
	}
}

// isPartial reports whether the version at index i is in the middle of a transaction.
func (s *versionSelection) isPartial(i int) bool {
	return i+1 < len(s.versions) && s.versions[i].IsAtomicWith(s.versions[i+1])
}

func (s *versionSelection) keepFrom(first int) {
	for i := first; i < len(s.kept); i++ {
		s.kept[i] = true
	}
}

// currentAt returns the index of the first version that had not been replaced at a time.
func (s *versionSelection) currentAt(at time.Time) int {
	return sort.Search(len(s.versions)-1, func(i int) bool {
		if until := s.versions[i].Until; until != nil {
			return until.Time.After(at)
		}
		return s.versions[i+1].Time.After(at)
	})
}

// newest returns the index of the first retained version among the last n that were committed.
func (s *versionSelection) newest(n int64) int {
	first := s.table.newest.Version - Version(n) + 1
	for i := len(s.versions) - 1; i >= 0 && s.versions[i].Version > first; i-- {
		first -= s.versions[i].Skipped
	}
	i, _ := mvcc.FindVersion(s.versions, first)
	return i
}

// retain selects the versions that retention keeps at a time.
func (s *versionSelection) retain(files versionedFiles, now time.Time) {
	o := s.table.newest.Options
	guaranteed := s.keepGuaranteed(now)
	s.keepTombstones(now)
	s.keepNamed(now)
	s.keepSnapshots(now)
	budget := s.budget(files)
	_, others := files.costs(s.kept)

	// These versions stay in any case too, but they use up the budget.
	recentSince := now.Add(-min(thinAfter, s.table.retainFor()))
	recent := min(s.newest(o.RetainVersions), s.currentAt(recentSince))
	s.keepFrom(s.newest(s.table.options.RetainVersions))
	s.keepFrom(max(recent, s.currentAt(now.Add(-readersKeep))))
	s.keepFrom(max(recent, s.newest(minRecentVersions)))
	s.keepInstants(now)
	s.keepPositions(now)
	s.keepRollbacks()
	each, from := files.costs(s.kept)
	budget -= others[0] - from[0]

	// A statement's own version is the number that its client knows. It is not worth a second copy of a large load,
	// though.
	for _, p := range guaranteed {
		if s.versions[p.first].Since == nil && each[p.first] <= maxOwnVersionBytes {
			s.keep(p.first)
		}
	}

	oldest := s.currentAt(now.Add(-s.table.retainFor()))
	for i := len(s.versions) - 2; i >= recent; i-- {
		affordable := each[i] == 0 || (i >= oldest && from[i] <= budget)
		if affordable && (s.kept[i+1] || !s.isPartial(i)) { // a version stays only with the rest of its transaction
			s.kept[i] = true
		}
	}
}

// keepRollbacks selects the rollbacks of selected versions, because nothing else records that a version was undone; see
// UndoneAt.
func (s *versionSelection) keepRollbacks() {
	last := Version(0) // the newest selected version so far
	for i := range s.versions {
		c := &s.versions[i]
		if to, ok := c.RolledBackTo(); ok && to < last {
			s.keep(i)
		}
		if s.kept[i] {
			last = c.Version
		}
	}
}

// keepGuaranteed selects the versions before statements that removed rows, and returns their periods.
func (s *versionSelection) keepGuaranteed(now time.Time) (guaranteed []versionPeriod) {
	for n, until := range s.table.guarantees(s.periods) {
		if !now.Before(until) || failpoint.On(failpoint.ExpireGuaranteed) {
			continue
		}
		p := s.periods[n]
		guaranteed = append(guaranteed, p)
		s.keep(p.last)
	}
	return guaranteed
}

// keepInstants selects a version for each full minute or hour.
func (s *versionSelection) keepInstants(now time.Time) {
	for _, p := range s.periods[:len(s.periods)-1] {
		at := lastInstant(p.until.Time, now)
		if p.contains(at) && now.Sub(at) <= s.table.retainFor() {
			s.keep(p.last)
		}
	}
}

// history returns the selected versions, with the bounds of their periods where their neighbours expire.
func (s *versionSelection) history() mvcc.History {
	if !s.isRevised && !slices.Contains(s.kept, false) {
		return s.table.History
	}

	var stay []Commit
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
