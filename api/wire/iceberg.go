package wire

import (
	"fmt"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions with which a gateway writes for Iceberg clients. See docs/internals/gateway.md#iceberg-writes.
var (
	ActionIcebergCommit = declareByGrants[IcebergCommit, None]("tarn.iceberg.commit", credential.Writer, once,
		"apply an Iceberg commit to one or more tables")
	ActionIcebergStage = declareByGrants[CreateTable, Ledger]("tarn.iceberg.stage", credential.Writer, retry,
		"reserve the id of a table that a later commit creates")
	ActionIcebergNamespace = declareByGrants[ChangeSchema, None]("tarn.iceberg.namespace", credential.Writer, once,
		"create or drop a schema, or change its properties")

	ActionSchemaProperties = declareByGrants[SchemaName, Properties]("tarn.schema.properties", credential.Reader, retry,
		"get the properties of a schema")
)

// MainBranch is the only branch of a table in Iceberg. No version can have this name.
const MainBranch = "main"

// Properties are the Iceberg properties of a table or schema. Tarn stores them for engines. They are shared, and must
// not be changed.
type Properties map[string]string

// FormatProperty is the table property with the Iceberg format version that an engine has requested.
const FormatProperty = "format-version"

// Table properties that lengthen the retention of the snapshots of engines.
const (
	SnapshotAgeProperty   = "history.expire.max-snapshot-age-ms"
	SnapshotCountProperty = "history.expire.min-snapshots-to-keep"
)

// Int returns the value of an integer property, or 0 if it is missing or invalid.
func (p Properties) Int(name string) int64 {
	n, _ := strconv.ParseInt(p[name], 10, 64)
	return n
}

// PropertyChanges maps property names to new values. A nil value removes the property.
type PropertyChanges map[string]*string

// With returns the changed properties, or nil if none remains.
func (p Properties) With(changes PropertyChanges) Properties {
	next := Properties{}
	for name, value := range p {
		if _, isChanged := changes[name]; !isChanged {
			next[name] = value
		}
	}
	for name, value := range changes {
		if value != nil {
			next[name] = *value
		}
	}
	if len(next) == 0 {
		return nil
	}
	return next
}

// Bytes returns the length of all names and values.
func (p Properties) Bytes() (n int) {
	for name, value := range p {
		n += len(name) + len(value)
	}
	return n
}

// SchemaName names a schema.
type SchemaName struct {
	Name string `json:"name"`
}

// ChangeSchema drops an empty schema, or changes the properties of a schema that it may create first.
type ChangeSchema struct {
	Name       string          `json:"name"`
	Create     bool            `json:"create,omitempty"`
	Drop       bool            `json:"drop,omitempty"`
	Properties PropertyChanges `json:"properties,omitempty"`
}

// IcebergCommit changes tables atomically. After fault.Conflict nothing has changed, and the engine may load the tables
// and try again.
type IcebergCommit struct {
	Tables []IcebergChange `json:"tables"`
}

// IcebergChange is the part of a commit for one table. Its fields apply in order.
type IcebergChange struct {
	Name string `json:"name"`
	// id that the table must have; for a new table, from ActionIcebergStage; "": any
	Table  string `json:"table,omitempty"`
	Schema int    `json:"schema,omitempty"` // id of the schema that must be current; 0: any

	// Asserted is the version of the requirement assert-ref-snapshot-id, or 0. No engine may have committed after it.
	Asserted int64 `json:"asserted,omitempty"`

	Rollback *IcebergRollback `json:"rollback,omitempty"`
	Create   *CreateTable     `json:"create,omitempty"`
	Alter    []AlterTable     `json:"alter,omitempty"`
	Tags     []NameVersion    `json:"tags,omitempty"`   // without Table
	Expire   []VersionRange   `json:"expire,omitempty"` // the versions that engines no longer see
	Writes   []IcebergWrite   `json:"writes,omitempty"` // each is the parent of the next
}

// IcebergRollback rolls a table back from its newest version to an earlier version.
type IcebergRollback struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// IcebergWrite is the difference between an engine's new snapshot and its parent.
type IcebergWrite struct {
	Snapshot IcebergSnapshot `json:"snapshot"`
	Parent   int64           `json:"parent,omitempty"` // the table version before the commit's first snapshot

	// IsOrdered makes the write conflict with any snapshot that another engine has committed after Parent. Without a
	// Checkpoint, it also conflicts with rows added between Parent and its first upload, because the engine has read a
	// stale snapshot.
	IsOrdered bool      `json:"is_ordered,omitempty"`
	Began     time.Time `json:"began,omitzero"` // time of the oldest uploaded manifest

	// Checkpoint is the position that records the progress of a streaming job; see CheckpointPrefix. Only Name and To
	// are set.
	Checkpoint *MovePosition `json:"checkpoint,omitempty"`

	Files   []IcebergFile `json:"files,omitempty"`   // uploads
	Removed []string      `json:"removed,omitempty"` // URLs of data files of Parent, or of earlier Writes

	// Undeleted has the URLs of the remaining data files whose delete files are removed. Only the deletes in Files then
	// apply to them.
	Undeleted []string `json:"undeleted,omitempty"`

	// Columns has the current names by Iceberg field id, also of nested fields. A dropped column has "".
	Columns map[int32]string `json:"columns,omitempty"`

	// The URL of a segment's data file is SegmentPrefix, the segment id, and one of SegmentSuffixes.
	SegmentPrefix   string   `json:"segment_prefix,omitempty"`
	SegmentSuffixes []string `json:"segment_suffixes,omitempty"`
}

// IcebergSnapshot is an engine's name and description for a table version. Its JSON is part of the disk format.
type IcebergSnapshot struct {
	ID           int64      `json:"id"`
	Operation    string     `json:"operation,omitempty"`     // append, overwrite, delete or replace
	Summary      Properties `json:"summary,omitempty"`       // without counts
	IsRoot       bool       `json:"is_root,omitempty"`       // it has no parent, so it replaces all rows
	IsCompaction bool       `json:"is_compaction,omitempty"` // its files are discarded
}

// WithoutSummary returns a copy of the snapshot without its summary, or nil for nil.
func (s *IcebergSnapshot) WithoutSummary() *IcebergSnapshot {
	if s == nil {
		return nil
	}
	bare := *s
	bare.Summary = nil
	return &bare
}

// String describes the snapshot in a table's history.
func (s *IcebergSnapshot) String() string {
	if s.IsCompaction {
		return fmt.Sprintf("Iceberg snapshot %d, a discarded compaction", s.ID)
	}
	return fmt.Sprint("Iceberg snapshot ", s.ID)
}

// The values of IcebergFile.Content, as in the Iceberg Table Spec.
const (
	IcebergData = iota
	IcebergPositionDeletes
	IcebergEqualityDeletes
)

// IcebergFile is a live entry of an Iceberg manifest.
type IcebergFile struct {
	URL      string `json:"url"`
	Content  int    `json:"content,omitempty"`
	Format   string `json:"format"` // in upper case
	Sequence int64  `json:"sequence,omitempty"`
	Rows     int64  `json:"rows"`
	Bytes    int64  `json:"bytes"`

	EqualityIDs []int32 `json:"equality_ids,omitempty"`
	// URL of the only file to which position deletes apply; "": unknown
	DataFile string `json:"data_file,omitempty"`
	Offset   int64  `json:"offset,omitempty"` // of a deletion vector in its Puffin file
	Length   int64  `json:"length,omitempty"`

	Partition string `json:"-"` // identifies the partition spec and values; "": unpartitioned
}
