package mvcc

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// Commit describes one version of a table.
type Commit struct {
	Version   base.Version `json:"version"`
	Time      time.Time    `json:"time"`  // for display and retention; never before the previous commit's
	Index     uint64       `json:"index"` // Raft index of the command; 0: see publication.keptCommit
	Operation string       `json:"operation"`
	Detail    string       `json:"detail,omitempty"`
	Rows      int64        `json:"rows"`              // rows added
	Deleted   int64        `json:"deleted,omitempty"` // rows that a statement or load has deleted or replaced
	Bytes     int64        `json:"bytes"`             // bytes added
	Segments  int          `json:"segments"`
	TotalRows int64        `json:"total_rows"`
	SchemaID  int          `json:"schema"`
	Key       string       `json:"key,omitempty"`
	Clock     time.Time    `json:"clock,omitzero"` // the proposer's clock, if it is far behind Time
	By        string       `json:"by,omitempty"`   // names of the clients that asked for it, see audit.Names

	// TotalDeleted counts the rows that statements and rollbacks have ever removed. A second site tells them from
	// merges by it. A rollback that only restores rows adds 1.
	TotalDeleted int64 `json:"total_deleted,omitempty"`

	// Skipped counts the numbers before Version that the table has never had, because other tables have had them.
	Skipped base.Version `json:"skipped,omitzero"`

	// Snapshot is set if an Iceberg engine has committed the version. LastSnapshot is the newest such version or
	// rollback of an engine so far, or 0.
	Snapshot     *wire.IcebergSnapshot `json:"snapshot,omitempty"`
	LastSnapshot base.Version          `json:"last_snapshot,omitempty"`

	// The versions of a transaction are one Iceberg snapshot, even after some have expired. SnapshotFrom is its first
	// version, and SnapshotOperation its operation so far. They default to Version and Operation. See also
	// publication.snapshotOperation.
	SnapshotFrom      base.Version `json:"snapshot_from,omitempty"`
	SnapshotOperation string       `json:"snapshot_operation,omitempty"`

	// Inherited has the summary properties of a parent that may have expired; see InheritedProperties.
	Inherited wire.Properties `json:"inherited,omitzero"`

	// IsEngineDDL is set if an Iceberg engine has created or altered the table, for which it expects no snapshot.
	IsEngineDDL bool `json:"is_engine_ddl,omitempty"`

	// IsExpiredSnapshot hides the version from Iceberg engines; see ExpireSnapshots.
	IsExpiredSnapshot bool `json:"is_expired_snapshot,omitempty"`

	// Delisted is when retention gave up a version that engines may still be about to read; see package retention.
	Delisted time.Time `json:"delisted,omitzero"`

	// LastPurge is the first version after the last purge, or 0. Earlier versions have other segments than readers may
	// have cached.
	LastPurge base.Version `json:"last_purge,omitempty"`

	// LastTruncate is the newest version that replaced the whole table and was not rolled back, or 0. Earlier sequence
	// values do not count.
	LastTruncate base.Version `json:"last_truncate,omitempty"`

	// LastDerived is the newest version that has added rows whose writer has read the table, or 0.
	LastDerived base.Version `json:"last_derived,omitzero"`

	// DirectWrite is the time when a typed topic's rows last changed other than by its records, as by a statement or a
	// rollback.
	DirectWrite time.Time `json:"direct_write,omitzero"`

	// SourceTime is the Time of the version with the same number and rows in the cluster from which it was restored.
	SourceTime time.Time `json:"source_time,omitzero"`

	// Since and Until are the bounds of the period with this version's rows, if the neighbouring versions no longer
	// show them.
	Since *Bound `json:"since,omitempty"`
	Until *Bound `json:"until,omitempty"`
}

// Bound is the commit at which a table's rows or columns changed.
type Bound struct {
	Version base.Version `json:"version"`
	Time    time.Time    `json:"time"`

	// Removes is set if the commit's statement or transaction removed or changed rows, or dropped a column.
	Removes bool `json:"removes,omitempty"`
}

// OperationMerge is the CommitSegments.Operation of a merge, which leaves the table's rows unchanged.
const OperationMerge = "merge"

// OperationRollback is the Commit.Operation of a rollback.
const OperationRollback = "rollback"

// OperationRestore is the Commit.Operation of a version that was copied from a backup.
const OperationRestore = "restore"

// OperationClone is the Commit.Operation of a clone's first version.
const OperationClone = "clone"

// DetailTransaction is the Commit.Detail of the versions with a transaction's rows.
const DetailTransaction = "in a transaction"

// DetailSkipsLost is the Commit.Detail of the empty version after a restore, a promotion or a recovery.
const DetailSkipsLost = "skips version numbers that may have been used"

// FindVersion returns the position of a version in commits, or where it would be inserted.
func FindVersion(commits []Commit, v base.Version) (i int, found bool) {
	return slices.BinarySearchFunc(commits, v, func(c Commit, v base.Version) int { return cmp.Compare(c.Version, v) })
}

// CommitsAfter yields the part of a table's history after a version. The versions of a transaction come together,
// because only the last of them is a consistent state.
func CommitsAfter(history []Commit, v base.Version) iter.Seq[[]Commit] {
	return func(yield func([]Commit) bool) {
		first, _ := FindVersion(history, v+1)
		for rest := history[first:]; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].continuesTransaction(rest[0]) {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// continuesTransaction reports whether a version has further DDL, or the rows, of the transaction of an earlier one.
func (c Commit) continuesTransaction(first Commit) bool {
	return c.IsAtomicWith(first) && (c.Operation == "alter" || c.Detail == DetailTransaction)
}

// Previous returns the version that a commit has followed.
func (c Commit) Previous() base.Version { return c.Version - c.Skipped - 1 }

// ChangesRows reports whether a version may have other rows than the previous version.
func (c Commit) ChangesRows() bool {
	return c.Operation == OperationRollback || (c.Operation != OperationMerge && c.Rows+c.Deleted > 0)
}

// IsAtomicWith reports whether two versions were committed by the same catalog command, such as a transaction.
// A restored version is complete without the skip that follows it.
func (c Commit) IsAtomicWith(other Commit) bool {
	isSameCommand := c.Index != 0 && c.Index == other.Index && c.Time.Equal(other.Time)
	return isSameCommand && c.Detail != DetailSkipsLost && other.Detail != DetailSkipsLost
}

// RolledBackTo returns the target version of a rollback.
func (c *Commit) RolledBackTo() (_ base.Version, isRollback bool) {
	to, ok := wire.Commit{Operation: c.Operation, Detail: c.Detail}.RolledBackTo()
	return base.Version(to), ok
}

// AddsKeys reports whether the version may have primary keys that the previous version lacks.
func (c *Commit) AddsKeys() bool { return c.Segments > 0 && c.Operation != OperationMerge }

// SourceVersion is a table version of the backed-up cluster, with some fields of its Commit.
type SourceVersion struct {
	Version      base.Version `json:"version"`
	Time         time.Time    `json:"time"`
	SchemaID     int          `json:"schema"`
	TotalRows    int64        `json:"total_rows,omitempty"`
	TotalDeleted int64        `json:"total_deleted,omitempty"`
}

// AsSource returns the description of a commit for its copy.
func (c Commit) AsSource() SourceVersion {
	return SourceVersion{c.Version, c.Time, c.SchemaID, c.TotalRows, c.TotalDeleted}
}

// SubtractRows corrects the row counts of the versions that contain an entry.
func SubtractRows(commits []Commit, seg *Segment, rows int64) {
	first, _ := FindVersion(commits, seg.Since())
	for i := first; rows != 0 && i < len(commits) && seg.IsIn(commits[i].Version); i++ {
		commits[i].TotalRows -= rows
	}
}
