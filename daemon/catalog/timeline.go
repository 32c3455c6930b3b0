package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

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
			t.name, base.TimeText(at), base.TimeText(t.LastCommit().Time)).
			WithHint("check the time zone, or omit the timestamp to read the newest version")
	}

	for _, gap := range s.recovery.Gaps {
		if at.After(gap.After) && at.Before(gap.Before) {
			return Commit{}, fault.Errorf(fault.VersionNotFound,
				"table %q cannot be read as of %s, because a recovery may have lost commits; "+
					"the nearest kept times are %s and %s",
				t.name, base.TimeText(at), base.TimeText(gap.After), base.TimeText(gap.Before)).
				WithHint("tarn table history %s", fault.ShellWord(t.name))
		}
	}

	if c, isRetained := t.retained().At(at); isRetained {
		return c, nil
	}
	if at.Before(t.created) {
		return Commit{}, s.notCreated(t, at)
	}
	return Commit{}, fault.Errorf(fault.VersionNotFound, "table %q has no retained version as of %s; %s",
		t.name, base.TimeText(at), t.retained().NearestTimes(at, s.time)).
		WithHint("tarn table history %s lists the kept times; "+
			"full hours, and full minutes of the last 6 hours, are kept in all tables", fault.ShellWord(t.name))
}

// notCreated returns the error for a time before a table's creation.
func (s *State) notCreated(t *tableState, at time.Time) error {
	err := fault.Errorf(fault.VersionNotFound, "table %q has no version as old as %s, because it was created later; %s",
		t.name, base.TimeText(at), t.retained().NearestTimes(at, s.time))
	for _, d := range s.TableStore.droppedByAge() {
		if d.name == t.name && !at.Before(d.created) && at.Before(d.at) {
			return err.WithHint("another table had this name at that time; to read it: tarn table undrop %d --as %s",
				d.id, s.Namespace.UnusedName(t.name))
		}
	}
	return err.WithHint("tarn table history %s", fault.ShellWord(t.name))
}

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
	return Commit{}, t.retained().NotRetained(v, next).WithHint("tarn table history %s", fault.ShellWord(t.name))
}

// Validity returns, for each version of a table's History, the times that it answers and the end of its guarantee.
func (ts *TableStore) Validity(id TableID) []wire.Validity {
	t, _ := ts.tables.Get(id)
	return t.retained().Validity()
}
