package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Iceberg engines compute incremental scans and streams from a chain of consecutive versions. This file decides which
// versions they see. See docs/internals/gateway.md#iceberg-history.

func init() {
	register(&ExpireSnapshots{})
	tuning.InTests(&engineGrace, 3*time.Second)
}

// engineGrace is the time that an engine has between two loads of a table, and between a load and its use.
var engineGrace = time.Minute

// engineGraceOf returns engineGrace if a gateway has recently served a table, and otherwise 0.
func (all VersionLeases) engineGraceOf(table TableID) time.Duration {
	for _, l := range all {
		if l.IsGateway && len(l.Versions[table]) > 0 {
			return engineGrace
		}
	}
	return 0
}

// ListedVersions reports for each version of a table's History whether its Iceberg metadata lists it. Steady appends
// retain 48,000 versions, and engines read the whole list for each query. So it has only the versions that retention
// guarantees, and the last 1,000 or RetainVersions.
func ListedVersions(s *State, id TableID) []bool {
	t, _ := s.TableStore.tables.Get(id)
	return t.retained().Listed(s.time, s.ExpiryTime())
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
