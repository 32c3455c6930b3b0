package retention

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/schema"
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
func (t *Table) periods() (all []versionPeriod) {
	for i := 0; i < len(t.Commits()); i = all[len(all)-1].last + 1 {
		all = append(all, t.periodOf(i))
	}
	return all
}

// periodOf returns the period of the version at index i of the history.
func (t *Table) periodOf(i int) versionPeriod {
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
func (t *Table) removesAfter(i int) bool {
	commits := t.Commits()
	if commits[i].IsAtomicWith(commits[i+1]) {
		return false
	}
	for _, c := range commits[i+1:] {
		if !c.IsAtomicWith(commits[i+1]) {
			break
		}
		removesRows := c.Deleted > 0 || c.Operation == mvcc.OperationRollback
		if removesRows || DropsColumn(t.Newest.Schemas, commits[i].SchemaID, c.SchemaID) {
			return true
		}
	}
	return false
}

// DropsColumn reports whether the schema with the id after lacks a column of the schema with the id before.
func DropsColumn(schemas map[int]*schema.Schema, before, after int) bool {
	if before == after {
		return false
	}
	isDropped := func(f schema.Field) bool { return schemas[after].ByID(f.ID) < 0 }
	return slices.ContainsFunc(schemas[before].Fields, isDropped)
}

// Since returns the time from which the table had the rows of its oldest retained version.
func (t *Table) Since() time.Time { return t.periodOf(0).since.Time }

// FirstWithCurrentRows returns the index of the oldest retained version that has the rows of the newest.
func (t *Table) FirstWithCurrentRows() int { return t.periodOf(len(t.Commits()) - 1).first }

// At returns a retained version with exactly the rows that the table had at a time.
func (t *Table) At(at time.Time) (_ mvcc.Commit, isRetained bool) {
	commits := t.Commits()
	next := sort.Search(len(commits), func(i int) bool { return commits[i].Time.After(at) })
	for _, i := range []int{next - 1, next} {
		if i < 0 || i >= len(commits) {
			continue
		}
		if t.periodOf(i).contains(at) || failpoint.On(failpoint.AnswerInexactly) {
			return commits[i], true
		}
	}
	return mvcc.Commit{}, false
}

// NearestTimes names a time in the retained periods before and after at. It prefers the instants that all tables keep.
func (t *Table) NearestTimes(at, now time.Time) string {
	var before string
	for _, p := range t.periods() {
		switch {
		case !p.contains(p.since.Time): // the next commit has the same time
		case p.since.Time.Before(at):
			before = base.TimeText(p.prefer(lastInstant(p.until.Time, now), now))
		default:
			after := base.TimeText(p.prefer(firstInstant(p.since.Time, now), now))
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

// NotRetained returns the error for a missing version, which would be at index next of the history.
func (t *Table) NotRetained(v base.Version, next int) *fault.Error {
	commits := t.Commits()
	if next < len(commits) && commits[next].Previous() < v {
		return fault.Errorf(fault.VersionNotFound, "table %q has no version %d: version %d follows version %d",
			t.Newest.Name, v, commits[next].Version, commits[next].Previous())
	}
	for i := max(0, next-1); i <= next && next < len(commits); i++ {
		p := t.periodOf(i)
		isInPeriod := p.since.Version <= v && (p.isCurrent() || v < p.until.Version)
		if isInPeriod {
			return fault.Errorf(fault.VersionNotFound,
				"version %d of table %q has expired; version %d has the same rows",
				v, t.Newest.Name, commits[i].Version)
		}
	}
	if 0 < next && next < len(commits) {
		return fault.Errorf(fault.VersionNotFound,
			"version %d of table %q has expired; the nearest are versions %d and %d",
			v, t.Newest.Name, commits[next-1].Version, commits[next].Version)
	}
	return fault.Errorf(fault.VersionNotFound, "table %q has no version %d; versions %d to %d are kept",
		t.Newest.Name, v, commits[0].Version, t.Newest.Version)
}

// Validity returns, for each version, the times that it answers and the end of its guarantee.
func (t *Table) Validity() []wire.Validity {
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
