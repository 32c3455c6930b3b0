package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Iceberg engines compute incremental scans and streams from a chain of consecutive versions. This file decides which
// versions they see. See docs/internals/gateway.md#iceberg-history.

func init() {
	register(&ExpireSnapshots{})
	tuning.InTests(&engineGrace, 3*time.Second)
}

// maxLinkingVersions is the longest run of Tarn's own versions that stays because it follows an engine's snapshot.
const maxLinkingVersions = 32

// engineGrace is the time that an engine has between two loads of a table, and between a load and its use.
var engineGrace = time.Minute

// keepSnapshots selects the versions of engines, and the versions that link them.
func (s *versionSelection) keepSnapshots(now time.Time) {
	o := s.table.newest.Options
	maxAgeMillis := max(s.table.retainFor().Milliseconds(), o.Properties.Int(wire.SnapshotAgeProperty))
	left := o.Properties.Int(wire.SnapshotCountProperty)
	end := s.table.newest.Version + 1 // of the versions that follow the snapshot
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
			s.keep(parent)
		}
		s.keep(i)
		s.keepLinks(i, end)
		end = first
	}
}

// keepLinks selects the versions between the version at index i and end if they are few, and otherwise those before the
// first change of rows.
func (s *versionSelection) keepLinks(i int, end Version) {
	areFew := end-s.versions[i].Version <= maxLinkingVersions+1
	for i++; i < len(s.versions) && s.versions[i].Version < end; i++ {
		c := &s.versions[i]
		keepsRows := c.Operation == mvcc.OperationMerge || c.Operation == "alter"
		if !areFew && (!keepsRows || c.Previous() != s.versions[i-1].Version) {
			return
		}
		s.keep(i)
	}
}

// engineGraceOf returns engineGrace if a gateway has recently served a table, and otherwise 0.
func (all VersionLeases) engineGraceOf(table TableID) time.Duration {
	for _, l := range all {
		if l.IsGateway && len(l.Versions[table]) > 0 {
			return engineGrace
		}
	}
	return 0
}

// delayExpiry makes a version expire in two steps: it is delisted when it was replaced at least grace ago, and dropped
// after another grace. A new stream begins with the oldest listed version, which would otherwise be the next to go.
func (s *versionSelection) delayExpiry(now time.Time, grace time.Duration) {
	if grace > 0 {
		s.keepFrom(s.currentAt(now.Add(-grace)))
	}
	for i := len(s.versions) - 1; i >= 0; i-- {
		var delisted time.Time
		if !s.kept[i] {
			delisted = cmp.Or(s.versions[i].Delisted, now)
			if !now.Before(delisted.Add(grace)) {
				continue
			}
			s.keep(i)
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
		s.keepRollbacks()
	}
}

// ListedVersions reports for each version of a table's History whether its Iceberg metadata lists it. Steady appends
// retain 48,000 versions, and engines read the whole list for each query. So it has only the versions that retention
// guarantees, and the last 1,000 or RetainVersions.
func ListedVersions(s *State, id TableID) []bool {
	t, _ := s.TableStore.tables.Get(id)
	listed := newVersionSelection(t, nil)
	listed.keepFrom(listed.newest(max(tablerules.DefaultRetainVersions, t.options.RetainVersions)))
	listed.keepGuaranteed(s.time)
	listed.keepInstants(s.time)
	listed.keepSnapshots(s.time)
	for i := range listed.versions {
		c := &listed.versions[i]
		listed.kept[i] = listed.kept[i] && c.Delisted.IsZero() && !c.IsExpiredSnapshot
	}
	listed.keepNamed(s.ExpiryTime())
	return listed.kept
}

// WasCreatedEmpty reports whether a table is neither a clone nor restored from a backup.
func (ts *TableStore) WasCreatedEmpty(id TableID) bool {
	t, _ := ts.tables.Get(id)
	return len(t.sources)+len(t.originals) == 0
}

// ExpireSnapshots hides old versions of a table from Iceberg engines, unless they are named. It adds no version, and
// retention ignores it.
type ExpireSnapshots struct {
	Name     string              `json:"name"`
	Versions []wire.VersionRange `json:"versions"` // in order
}

func (*ExpireSnapshots) kind() changeKind {
	return changeKind{"expire_snapshots", transactional | onFullDisk}
}

func (c *ExpireSnapshots) tableNames() []string { return []string{c.Name} }

func (c *ExpireSnapshots) audit(*State, Result) audit.Entry {
	e := audit.Entry{Change: "table expire snapshots", Object: c.Name}
	if n := len(c.Versions); n > 0 {
		e.Detail = fmt.Sprintf("%s, up to version %d", fault.Count(n, "Iceberg snapshot"), c.Versions[n-1].Last)
	}
	return e
}

func (c *ExpireSnapshots) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	old, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if err := old.newest.Check(tablekind.CommitIceberg); err != nil {
		return Result{}, err
	}

	commits := slices.Clone(old.Commits())
	for i := range commits[:len(commits)-1] {
		if _, found := wire.FindRange(c.Versions, int64(commits[i].Version)); found {
			commits[i].IsExpiredSnapshot = true
		}
	}
	t := *old
	t.History = t.WithCommits(commits)
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}
