package catalog

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// A commit and the merges after it have the same rows. Together they are a period, and any of its versions answers a
// query for any time in it. Retained versions record the bounds of their period, so these are known when other versions
// have expired:
//
//	version   4 append   5 merge   6 delete   7 update   8 merge
//	time      10:01      10:02     10:05      10:07      10:08
//	retained             5: since 10:01, until 10:05     8: since 10:07
//
// Here 10:01:30 reads version 5, 10:07:30 reads version 8, and 10:06 fails.

// versionPeriod is the time during which a table had the same rows. Its retained versions are at the indexes first to
// last of the history.
type versionPeriod struct {
	first, last  int
	since, until mvcc.Bound // until is zero for the current period
}

func (p versionPeriod) isCurrent() bool { return p.until.Version == 0 }

// contains reports whether the table had the period's rows at a time.
func (p versionPeriod) contains(at time.Time) bool {
	return !at.Before(p.since.Time) && (p.isCurrent() || at.Before(p.until.Time))
}

// periods returns the periods that have a retained version, oldest first.
func (t *tableState) periods() (all []versionPeriod) {
	for i := 0; i < len(t.Commits()); i = all[len(all)-1].last + 1 {
		all = append(all, t.periodOf(i))
	}
	return all
}

// periodOf returns the period of the version at index i of the history.
func (t *tableState) periodOf(i int) versionPeriod {
	commits := t.Commits()
	continues := func(i int) bool { return commits[i].Operation == mvcc.OperationMerge && commits[i-1].Until == nil }
	p := versionPeriod{first: i, last: i}
	for p.first > 0 && continues(p.first) {
		p.first--
	}
	for p.last+1 < len(commits) && continues(p.last+1) {
		p.last++
	}

	first := commits[p.first]
	p.since = mvcc.Bound{Version: first.Version, Time: first.Time}
	if first.Since != nil {
		p.since = *first.Since
	}
	if until := commits[p.last].Until; until != nil {
		p.until = *until
	} else if next := p.last + 1; next < len(commits) {
		p.until = mvcc.Bound{Version: commits[next].Version, Time: commits[next].Time, Removes: t.removesAfter(p.last)}
	}
	return p
}

// removesAfter reports whether the next statement or transaction after the version at index i removed or changed rows,
// or dropped a column. It is false for a version in the middle of a transaction.
func (t *tableState) removesAfter(i int) bool {
	commits := t.Commits()
	if commits[i].IsAtomicWith(commits[i+1]) {
		return false
	}
	for _, c := range commits[i+1:] {
		if !c.IsAtomicWith(commits[i+1]) {
			break
		}
		if c.Deleted > 0 || c.Operation == mvcc.OperationRollback || t.dropsColumn(commits[i].SchemaID, c.SchemaID) {
			return true
		}
	}
	return false
}

func (t *tableState) dropsColumn(before, after int) bool {
	if before == after {
		return false
	}
	isDropped := func(f schema.Field) bool { return t.schemas[after].ByID(f.ID) < 0 }
	return slices.ContainsFunc(t.schemas[before].Fields, isDropped)
}

// endPeriod records in t, a copy of a table, that its current period ended before the next commit, because the table
// was dropped.
func (t *tableState) endPeriod(at time.Time) {
	last := t.LastCommit()
	last.Until = &mvcc.Bound{Version: last.Version + 1, Time: at}
	commits := slices.Clone(t.Commits())
	commits[len(commits)-1] = last
	t.History = t.WithCommits(commits)
}

// commitAt returns a retained version with exactly the rows that the table had at a time, or fault.VersionNotFound.
func (s *State) commitAt(t *tableState, at time.Time) (Commit, error) {
	if at.After(s.time) {
		return Commit{}, fault.Errorf(fault.VersionNotFound,
			"table %q cannot be read as of %s, which is in the future; its newest version is from %s",
			t.name, timeText(at), timeText(t.LastCommit().Time)).
			WithHint("check the time zone, or omit the timestamp to read the newest version")
	}

	for _, gap := range s.recovery.Gaps {
		if at.After(gap.After) && at.Before(gap.Before) {
			return Commit{}, fault.Errorf(fault.VersionNotFound,
				"table %q cannot be read as of %s, because a recovery may have lost commits; "+
					"the nearest kept times are %s and %s",
				t.name, timeText(at), timeText(gap.After), timeText(gap.Before)).
				WithHint("tarn table history %s", fault.ShellWord(t.name))
		}
	}

	commits := t.Commits()
	next := sort.Search(len(commits), func(i int) bool { return commits[i].Time.After(at) })
	for _, i := range []int{next - 1, next} {
		if i < 0 || i >= len(commits) {
			continue
		}
		if t.periodOf(i).contains(at) || failpoint.On(failpoint.AnswerInexactly) {
			return commits[i], nil
		}
	}
	if at.Before(t.created) {
		return Commit{}, s.notCreated(t, at)
	}
	return Commit{}, fault.Errorf(fault.VersionNotFound, "table %q has no retained version as of %s; %s",
		t.name, timeText(at), t.nearestTimes(at, s.time)).
		WithHint("tarn table history %s lists the kept times; "+
			"full hours, and full minutes of the last 6 hours, are kept in all tables", fault.ShellWord(t.name))
}

// notCreated returns the error for a time before a table's creation.
func (s *State) notCreated(t *tableState, at time.Time) error {
	err := fault.Errorf(fault.VersionNotFound, "table %q has no version as old as %s, because it was created later; %s",
		t.name, timeText(at), t.nearestTimes(at, s.time))
	for _, d := range s.TableStore.droppedByAge() {
		if d.name == t.name && !at.Before(d.created) && at.Before(d.at) {
			return err.WithHint("another table had this name at that time; to read it: tarn table undrop %d --as %s",
				d.id, s.Namespace.UnusedName(t.name))
		}
	}
	return err.WithHint("tarn table history %s", fault.ShellWord(t.name))
}

// nearestTimes names a time in the retained periods before and after at. It prefers the instants that all tables keep.
func (t *tableState) nearestTimes(at, now time.Time) string {
	var before string
	for _, p := range t.periods() {
		switch {
		case !p.contains(p.since.Time): // the next commit has the same time
		case p.since.Time.Before(at):
			before = timeText(p.prefer(lastInstant(p.until.Time, now), now))
		default:
			after := timeText(p.prefer(firstInstant(p.since.Time, now), now))
			if before == "" {
				return "the nearest kept time is " + after
			}
			return fmt.Sprintf("the nearest kept times are %s and %s", before, after)
		}
	}
	panic("BUG: catalog: a table has no current period")
}

// prefer returns the given time if it is in the period and not in the future, and otherwise the period's start.
func (p versionPeriod) prefer(at, now time.Time) time.Time {
	if p.contains(at) && !at.After(now) {
		return at
	}
	return p.since.Time
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// commitOf returns a retained or held version, or fault.VersionNotFound.
func (t *tableState) commitOf(v Version) (Commit, error) {
	commits := t.Commits()
	next, kept := mvcc.FindVersion(commits, v)
	if kept {
		return commits[next], nil
	}
	if held, ok := t.heldVersion(v); ok {
		return held, nil
	}
	return Commit{}, t.notRetained(v, next).WithHint("tarn table history %s", fault.ShellWord(t.name))
}

// notRetained returns the error for a missing version, which would be at index next of the history.
func (t *tableState) notRetained(v Version, next int) *fault.Error {
	commits := t.Commits()
	if next < len(commits) && commits[next].Previous() < v {
		return fault.Errorf(fault.VersionNotFound, "table %q has no version %d: version %d follows version %d",
			t.name, v, commits[next].Version, commits[next].Previous())
	}
	for i := max(0, next-1); i <= next && next < len(commits); i++ {
		p := t.periodOf(i)
		isInPeriod := p.since.Version <= v && (p.isCurrent() || v < p.until.Version)
		if isInPeriod {
			return fault.Errorf(fault.VersionNotFound,
				"version %d of table %q has expired; version %d has the same rows", v, t.name, commits[i].Version)
		}
	}
	if 0 < next && next < len(commits) {
		return fault.Errorf(fault.VersionNotFound,
			"version %d of table %q has expired; the nearest are versions %d and %d",
			v, t.name, commits[next-1].Version, commits[next].Version)
	}
	return fault.Errorf(fault.VersionNotFound, "table %q has no version %d; versions %d to %d are kept",
		t.name, v, commits[0].Version, t.newest.Version)
}

// Validity returns, for each version of a table's History, the times that it answers and the end of its guarantee.
func (ts *TableStore) Validity(id TableID) []wire.Validity {
	t, _ := ts.tables.Get(id)
	periods := t.periods()
	guarantees := t.guarantees(periods)
	all := make([]wire.Validity, len(t.Commits()))
	for n, p := range periods {
		for i := p.first; i <= p.last; i++ {
			all[i] = wire.Validity{From: p.since.Time, To: p.until.Time}
		}
		all[p.last].KeptUntil = guarantees[n]
	}
	return all
}
