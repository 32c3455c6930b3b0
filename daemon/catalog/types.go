package catalog

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/index"
)

// The identifiers are declared in package base, because the parts need them too. Other packages use these names.
type (
	// TableID identifies a table forever.
	TableID = base.TableID
	// Version numbers the commits of one table.
	Version = base.Version
	// SegmentID identifies a segment in the cluster forever.
	SegmentID = base.SegmentID
	// Epoch is one run of one node.
	Epoch = base.Epoch
)

// Segment is a table's entry for one segment file, valid in the versions from Since() to Removed-1. It is immutable
// except for Removed, which is set once. A segment gets another entry, with the same ID and Added, if some of its rows
// are deleted, or if it comes back with a rollback.
type Segment struct {
	ID        SegmentID               `json:"id"`
	SchemaID  int                     `json:"schema"`
	Partition []schema.PartitionValue `json:"partition,omitempty"` // one for each partition expression of the table
	Rows      int64                   `json:"rows"`
	Bytes     int64                   `json:"bytes"`

	// Hash is the xxh3-128 of the file in hexadecimal, computed by the node that wrote it to its disk.
	Hash     string      `json:"hash"`
	Level    int         `json:"level"`
	Zones    index.Zones `json:"zones,omitempty"` // a missing zone map is unknown
	Added    Version     `json:"added"`
	From     Version     `json:"from,omitempty"`    // 0: Added
	Removed  Version     `json:"removed,omitempty"` // 0: live
	Deleted  *Deleted    `json:"deleted,omitempty"` // nil: no deleted rows
	Archived *Archived   `json:"archived,omitempty"`
	Source   *Source     `json:"source,omitempty"` // set if it was copied from a backup

	// Tombstones marks a segment of deletes with sequence values. It has only keys and sequence values, and all its
	// rows are deleted.
	Tombstones bool `json:"tombstones,omitempty"`

	// Sizes has the data needed to compute the segment's size in other file formats.
	Sizes schema.FileSizes `json:"sizes,omitzero"`

	// Except is the segment's entry in another version, whose rows are excluded. Only Snapshot.Except sets it.
	Except *Segment `json:"-"`
}

// Deleted describes the deleted rows of a segment.
type Deleted struct {
	Version Version   `json:"version"`         // version of the most recent deletion
	File    SegmentID `json:"file"`            // deletion file with the row bitmap; 0: see Archived.Deleted
	Rows    int64     `json:"rows"`            // including Base.Rows
	Bytes   int64     `json:"bytes,omitempty"` // share of the size of File, which has the bitmaps of several segments
	Base    *Deleted  `json:"base,omitempty"`  // the earlier deletions, if File has only a delta
}

// LiveRows returns how many rows of the segment are not deleted.
func (s *Segment) LiveRows() int64 {
	if s.Deleted == nil {
		return s.Rows
	}
	return s.Rows - s.Deleted.Rows
}

// DeletedFile returns the newest deletion file, which identifies the set of deleted rows, or 0 if no row is deleted.
func (s *Segment) DeletedFile() SegmentID {
	if s.Deleted == nil {
		return 0
	}
	return s.Deleted.File
}

// IsWhole reports whether a scan reads all of the segment's rows: none are deleted, or excluded by a difference of
// versions.
func (s *Segment) IsWhole() bool { return s.Deleted == nil && s.Except == nil }

// Since returns the first table version that contains this segment entry.
func (s *Segment) Since() Version { return max(s.From, s.Added) }

// compareSegments orders a table's segment entries by the version that added the segment, then by id, then by age.
func compareSegments(a, b *Segment) int {
	return cmp.Or(cmp.Compare(a.Added, b.Added), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Since(), b.Since()))
}

// Commit describes one version of a table.
type Commit struct {
	Version   Version   `json:"version"`
	Time      time.Time `json:"time"`  // for display and retention; never before the previous commit's
	Index     uint64    `json:"index"` // Raft index of the command; 0: see publication.keptCommit
	Operation string    `json:"operation"`
	Detail    string    `json:"detail,omitempty"`
	Rows      int64     `json:"rows"`              // rows added
	Deleted   int64     `json:"deleted,omitempty"` // rows that a statement or load has deleted or replaced
	Bytes     int64     `json:"bytes"`             // bytes added
	Segments  int       `json:"segments"`
	TotalRows int64     `json:"total_rows"`
	SchemaID  int       `json:"schema"`
	Key       string    `json:"key,omitempty"`
	Clock     time.Time `json:"clock,omitzero"` // the proposer's clock, if it is far behind Time
	By        string    `json:"by,omitempty"`   // names of the clients that asked for it, see audit.Names

	// TotalDeleted counts the rows that statements and rollbacks have ever removed. A second site tells them from
	// merges by it. A rollback that only restores rows adds 1.
	TotalDeleted int64 `json:"total_deleted,omitempty"`

	// Skipped counts the numbers before Version that the table has never had; see former_tables.go.
	Skipped Version `json:"skipped,omitzero"`

	// Snapshot is set if an Iceberg engine has committed the version. LastSnapshot is the newest such version or
	// rollback of an engine so far, or 0.
	Snapshot     *wire.IcebergSnapshot `json:"snapshot,omitempty"`
	LastSnapshot Version               `json:"last_snapshot,omitempty"`

	// The versions of a transaction are one Iceberg snapshot, even after some have expired. SnapshotFrom is its first
	// version, and SnapshotOperation its operation so far. They default to Version and Operation. See also
	// publication.snapshotOperation.
	SnapshotFrom      Version `json:"snapshot_from,omitempty"`
	SnapshotOperation string  `json:"snapshot_operation,omitempty"`

	// Inherited has the summary properties of a parent that may have expired; see InheritedProperties.
	Inherited wire.Properties `json:"inherited,omitzero"`

	// IsEngineDDL is set if an Iceberg engine has created or altered the table, for which it expects no snapshot.
	IsEngineDDL bool `json:"is_engine_ddl,omitempty"`

	// IsExpiredSnapshot hides the version from Iceberg engines; see ExpireSnapshots.
	IsExpiredSnapshot bool `json:"is_expired_snapshot,omitempty"`

	// Delisted is when retention gave up a version that engines may still be about to read; see delayExpiry.
	Delisted time.Time `json:"delisted,omitzero"`

	// LastPurge is the first version after the last purge, or 0. Earlier versions have other segments than readers may
	// have cached.
	LastPurge Version `json:"last_purge,omitempty"`

	// LastTruncate is the newest version that replaced the whole table and was not rolled back, or 0. Earlier sequence
	// values do not count.
	LastTruncate Version `json:"last_truncate,omitempty"`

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
