package catalog

import (
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
)

// RestoreDetail returns the Commit.Detail of the version that has the newest rows of a backup.
func RestoreDetail(backup string) string { return "backup " + backup }

// publication is the part of an ApplyBackup that makes one staged table visible. It reads no segment entry.
type publication struct {
	*stagedTable
	backup string
}

func (p publication) audit(_ *State, r Result) audit.Entry {
	e := audit.Entry{Change: "table restore", Object: p.name, Detail: RestoreDetail(p.backup)}
	if c := r.Table.Commit; c.Index == r.Index {
		e.Added = c.Rows
		e.Deleted = c.Deleted
	}
	return e
}

func (p publication) apply(s *State) (Result, error) {
	if s.Namespace.TableID(p.name) != p.id {
		if err := s.Namespace.CheckFree(p.name); err != nil {
			return Result{}, err
		}
	}
	for _, vaults := range p.Archives {
		if len(vaults) == 0 {
			return Result{}, fault.Errorf(fault.InvalidArgument, "archived rows of table %q are in no vault", p.name)
		}
		if err := s.Vaults.CheckSafe(vaults); err != nil {
			return Result{}, err
		}
	}
	old := s.TableStore.tableEvenDropped(p.id)
	if old == nil && p.Base != 0 {
		return Result{}, ErrRestoreChanged
	}

	t := new(*p.tableState)
	t.rules = s.Rights.WithKnownRoles(t.rules)
	switch {
	case old == nil:
		t.created = s.time
		t.History = t.WithCommits(p.history(s, nil))
	case p.hasNewVersion(s, old):
		t.History = t.WithCommits(p.history(s, old.Commits()))
	default:
		t.History = old.WithEntriesOf(&t.History)
	}
	t.namedVersions = base.Omit(t.namedVersions, func(n wire.NamedVersion) bool {
		_, isRetained := mvcc.FindVersion(t.Commits(), Version(n.Version))
		return !isRetained
	})
	if t.Entries().Totals().DeletionBytes > 0 {
		t.leaveFormatVersion1()
	}

	collections.Edit(&s.TableStore.staged).Delete(t.id)
	collections.Edit(&s.TableStore.dropped).Delete(t.id)
	s.Namespace = s.Namespace.WithTable(t.name, t.id)
	s.TableStore.set(t.publish())
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

// hasNewVersion is false if a second site only copies what needs no version on the primary either, such as positions.
// A version would use up the primary's next number.
func (p publication) hasNewVersion(s *State, base *tableState) bool {
	hasSameRows := p.Changes == stagedChanges{} && len(p.Kept) == 0
	hasSameDefinition := p.newest.Schema.ID == base.newest.Schema.ID && p.name == base.name &&
		reflect.DeepEqual(p.options, base.options)
	isAhead := p.Newest.Version <= base.newest.Version
	return !hasSameRows || !hasSameDefinition || !isAhead || s.TableStore.IsDropped(p.id)
}

// history returns the versions of the base, the kept versions and the new version, in the order of their numbers.
func (p publication) history(s *State, base []Commit) []Commit {
	var last Commit
	if len(base) > 0 {
		last = base[len(base)-1]
	}
	next := p.commitAfter(s, last)
	commits := append(slices.Clone(base), next)
	if len(base) > 0 && next.Version > last.Version+1 { // the versions in between may have had other rows
		removes := next.Deleted > 0 || retention.DropsColumn(p.schemas, last.SchemaID, next.SchemaID)
		commits[len(base)-1].Until = &mvcc.Bound{Version: last.Version + 1, Time: s.time, Removes: removes}
	}

	previous := last.Version
	for _, v := range p.Kept {
		i, exists := mvcc.FindVersion(commits, v.Version)
		if exists {
			continue
		}
		commits = slices.Insert(commits, i, p.keptCommit(v, commits[i]))
		previous = max(previous, v.Version)
		next.SnapshotOperation = mvcc.OperationRestore
		if v.Version < last.Version { // readers may have cached other entries for the old versions
			next.LastPurge = next.Version
		}
	}
	if next.Version > previous+1 {
		next.SnapshotFrom = previous + 1
	}
	commits[len(commits)-1] = next
	return commits
}

// commitAfter returns the new version. last is the newest version of the base, or zero.
func (p publication) commitAfter(s *State, last Commit) Commit {
	deleted := p.Newest.TotalDeleted - last.TotalDeleted // RemovedRows also has the inputs of the primary's merges
	c := Commit{
		Version:           p.newest.Version,
		Time:              s.time,
		Clock:             s.proposedAt(),
		Index:             s.index,
		By:                audit.Names(s.by),
		Operation:         mvcc.OperationRestore,
		Detail:            RestoreDetail(p.backup),
		SchemaID:          p.newest.Schema.ID,
		Segments:          p.Changes.Added,
		Rows:              p.Changes.AddedRows,
		Bytes:             p.Changes.AddedBytes,
		Deleted:           max(0, min(p.Changes.RemovedRows, deleted)),
		TotalRows:         last.TotalRows + p.Changes.AddedRows - p.Changes.RemovedRows,
		TotalDeleted:      p.Newest.TotalDeleted,
		SnapshotOperation: p.snapshotOperation(s, deleted),
		LastPurge:         last.LastPurge,
		DirectWrite:       last.DirectWrite,
	}
	if c.Rows+c.Deleted > 0 {
		c.DirectWrite = p.directWriteAt(s.time)
	}
	if c.Version == p.Newest.Version {
		c.SourceTime = p.Newest.Time
	}
	return c
}

// snapshotOperation returns the Commit.SnapshotOperation of the new version. It stays OperationRestore if the appended
// rows cannot be told from merged, updated, restored or deleted rows, or a deletion from a rollback.
func (p publication) snapshotOperation(s *State, deletedRows int64) string {
	succeedsOtherTable := s.follow == nil && lastVersionBefore(s, p.tableState) > 0
	onlyAdds := !p.Changes.HasRevised && p.Changes.Changed == 0 && (p.Base == 0 || deletedRows == 0)
	if onlyAdds && !succeedsOtherTable {
		return "append"
	}
	return mvcc.OperationRestore
}

// keptCommit returns a held or named version. It was never the newest version in this cluster, so it has no Raft index,
// and its period is empty: no query for a time reads it.
func (p publication) keptCommit(v mvcc.SourceVersion, successor Commit) Commit {
	return Commit{
		Version:      v.Version,
		Time:         successor.Time,
		Until:        &mvcc.Bound{Version: v.Version + 1, Time: successor.Time},
		SourceTime:   v.Time,
		Operation:    mvcc.OperationRestore,
		Detail:       RestoreDetail(p.backup) + ", committed at " + base.TimeText(v.Time),
		SchemaID:     v.SchemaID,
		TotalRows:    v.TotalRows,
		TotalDeleted: v.TotalDeleted,
	}
}
