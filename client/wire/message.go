package wire

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema"
)

// Actions on tables.
var (
	ActionCreateTable = declare[CreateTable, TableInfo]("tarn.table.create", credential.Writer, once, "create a table")
	ActionListTables  = declare[None, TableList]("tarn.table.list", credential.Reader, retry, "list tables, views and schemas")
	ActionGetTable    = declare[GetTable, TableInfo]("tarn.table.get", credential.Reader, retry, "describe a table or view")
	ActionHistory     = declare[GetTable, History]("tarn.table.history", credential.Reader, retry, "list the versions of a table")
	ActionAlterTable  = declare[AlterTable, TableInfo]("tarn.table.alter", credential.Writer, once, "change the schema or options of a table")
	ActionDropTable   = declare[DropTable, None]("tarn.table.drop", credential.Writer, once, "drop a table")
	ActionUndropTable = declare[UndropTable, TableInfo]("tarn.table.undrop", credential.Writer, once, "restore a dropped table")
	ActionRollback    = declare[RollbackTable, TableInfo]("tarn.table.rollback", credential.Writer, once, "roll back a table to an earlier version")
	ActionClone       = declare[CloneTable, TableInfo]("tarn.table.clone", credential.Writer, once, "clone a table without copying rows")
	ActionDiff        = declare[Diff, DiffVersions]("tarn.table.diff", credential.Reader, retry, "resolve two table versions for a diff")
)

// Actions on segments.
var (
	ActionSegments = declare[GetTable, SegmentList]("tarn.segment.list", credential.Reader, retry, "list the segments of a table")
	ActionSegment  = declare[VerifySegments, SegmentReport]("tarn.segment.verify", credential.Reader, retry, "verify the checksums of segments on disk")
)

// Actions on queries.
var (
	ActionExplain  = declare[expr.Query, Explanation]("tarn.query.explain", credential.Reader, retry, "show the plan of a query")
	ActionProgress = declare[GetProgress, Progress]("tarn.query.progress", credential.Reader, once, "show the progress of a running query")
	ActionCancel   = declare[CancelQuery, Canceled]("tarn.query.cancel", credential.Reader, once, "cancel a running query of the caller")
)

// Actions on disks.
var (
	ActionDisks       = declare[None, DiskList]("tarn.disk.list", credential.Reader, retry, "list disks")
	ActionAddDisk     = declare[AddDisk, AddedDisk]("tarn.disk.add", credential.Admin, once, "add a directory to a node as a disk")
	ActionSetDisk     = declare[SetDisk, None]("tarn.disk.set", credential.Admin, once, "change the state, tier or cost of a disk")
	ActionReplaceDisk = declare[ReplaceDisk, None]("tarn.disk.replace", credential.Admin, once, "replace a disk")
	ActionScrubDisk   = declare[DiskName, None]("tarn.disk.scrub", credential.Admin, once, "start a scrub of a disk")
	ActionMeasureDisk = declare[DiskName, DiskSpeed]("tarn.disk.bench", credential.Admin, retry, "benchmark a disk")
)

// CreateTable requests a new table. The node assigns the ids of the fields.
type CreateTable struct {
	Name        string         `json:"name"`
	Fields      []schema.Field `json:"fields"`
	PartitionBy []string       `json:"partition_by,omitempty"` // text, see schema.ParseTransform
	SortBy      []string       `json:"sort_by,omitempty"`      // column, or "column desc"
	IfNotExists bool           `json:"if_not_exists,omitempty"`
	Replace     bool           `json:"replace,omitempty"` // drops a table with this name, which can be brought back
	Options     TableOptions   `json:"options,omitzero"`
}

// Auto is the default of two table options. As the scheme, it means that the scheme depends on
// the size of the cluster. As the tier, it means that merged segments stay on the tier of
// fresh ones.
const Auto = "auto"

// TableOptions are the options of a table. Zero values mean the defaults.
type TableOptions struct {
	FlushInterval  time.Duration `json:"flush_interval,omitempty"`  // for group commits; 5 ms to 5 s, default 20 ms
	RetainVersions int64         `json:"retain_versions,omitempty"` // number of newest versions that are all kept; default 1000
	RetainFor      time.Duration `json:"retain_for,omitempty"`      // how long some older versions are kept; default 7 days

	// Profile is the compression of new segments: "default", "fast" (quicker to write) or
	// "compact" (smaller on disk).
	Profile string `json:"profile,omitempty"`

	// Scheme is the number of data and parity shards in a stripe of merged segments, such as
	// "4+2". The default is Auto, which is stored as "".
	Scheme string `json:"scheme,omitempty"`

	// Tier is the tier of the disks for merged segments: hot, warm, cold or archive. The
	// default is Auto.
	Tier string `json:"tier,omitempty"`

	// StoragePolicy says on which tier rows are, by their age, and when they are deleted; see package tiering/policy. The
	// value Auto removes it. A table has either a policy or a Tier.
	StoragePolicy string `json:"storage_policy,omitempty"`

	// Lookup lists columns with an index for single values, and Text lists columns with an
	// index for words (has_token). Both apply to new segments. In AlterTable, nil means no
	// change, and an empty list removes the index.
	Lookup []string `json:"lookup,omitzero"`
	Text   []string `json:"text,omitzero"`

	// PrimaryKey lists columns whose values together are unique in the table, and never null. In AlterTable, nil
	// means no change, and an empty list removes the key.
	PrimaryKey []string `json:"primary_key,omitzero"`

	// SequenceBy is a column of integers or times. Of several rows with one primary key, the one with the highest value
	// wins, whenever it arrives. The value Auto removes the option.
	SequenceBy string `json:"sequence_by,omitempty"`

	// Noncanonical lists columns with integers that a file had in another form, such as
	// 17850.0. Loads add to it. See Widen.Exact.
	Noncanonical []string `json:"noncanonical,omitempty"`
}

// CancelQuery cancels a running DoGet of the same caller, on the node that gets the request. It is for clients
// whose library cannot cancel a call before its first rows, such as pyarrow.
type CancelQuery struct {
	Statement string `json:"statement"` // its StatementHeader
}

// Canceled is the answer to CancelQuery.
type Canceled struct {
	Running bool `json:"running"` // false: there is no such call, or it has ended
}

// GetTable identifies a table and one of its versions.
type GetTable struct {
	Name string  `json:"name"`
	At   expr.At `json:"at,omitzero"`
}

// DropTable drops a table. With ID and IfVersion, it fails with fault.Conflict if the table
// has a newer version, or is another table with the same name.
type DropTable struct {
	Name      string `json:"name"`
	ID        string `json:"id,omitempty"`
	IfVersion int64  `json:"if_version,omitempty"`
}

// UndropTable brings back a dropped table, by its name or id.
type UndropTable struct {
	Name string `json:"name"`
	As   string `json:"as,omitempty"` // its new name; default: the old one
}

// RollbackTable gives a table the rows of an earlier version again.
type RollbackTable struct {
	Name string  `json:"name"`
	To   expr.At `json:"to"`
}

// CloneTable creates a table with the rows, columns and options of another one. No row is copied.
type CloneTable struct {
	Name string  `json:"name"`
	As   string  `json:"as"`          // name of the new table
	At   expr.At `json:"at,omitzero"` // default: the newest version
}

// Diff asks for two versions of a table, to compare them with queries that have expr.Query.Except.
type Diff struct {
	Name string  `json:"name"`
	From expr.At `json:"from"`
	To   expr.At `json:"to,omitzero"` // default: the newest version
}

// DiffVersions has the versions that a Diff means.
type DiffVersions struct {
	Table string `json:"table"` // id
	From  int64  `json:"from"`
	To    int64  `json:"to"`
}

// TableInfo describes one version of a table.
type TableInfo struct {
	Name        string             `json:"name"`
	ID          string             `json:"id"`
	Schema      SchemaInfo         `json:"schema"`
	PartitionBy []schema.Transform `json:"partition_by,omitempty"`
	SortBy      []schema.SortKey   `json:"sort_by,omitempty"`
	Options     TableOptions       `json:"options"`
	Version     int64              `json:"version"`
	Committed   time.Time          `json:"committed"`
	Rows        int64              `json:"rows"`
	Bytes       int64              `json:"bytes"`
	Segments    int                `json:"segments"`
	Partitions  int                `json:"partitions"`
	View        *View              `json:"view,omitempty"` // nil: it is a table
}

// SchemaInfo is a schema in a message.
type SchemaInfo struct {
	ID     int            `json:"id"`
	Fields []schema.Field `json:"fields"`
}

// Schema returns s as a schema.Schema.
func (s SchemaInfo) Schema() *schema.Schema { return &schema.Schema{ID: s.ID, Fields: s.Fields} }

// TableList describes the newest version of every table, sorted by name.
type TableList struct {
	Tables  []TableInfo    `json:"tables"`
	Views   []TableInfo    `json:"views,omitempty"`   // without their columns, which follow from those of the tables
	Schemas []string       `json:"schemas,omitempty"` // all but the default one
	Dropped []DroppedTable `json:"dropped,omitempty"` // that can be brought back, the last dropped first
}

// DroppedTable is a table that can be brought back.
type DroppedTable struct {
	Name  string    `json:"name"`
	ID    string    `json:"id"`
	Rows  int64     `json:"rows"`
	Bytes int64     `json:"bytes"`
	Time  time.Time `json:"time"`         // of the drop
	By    string    `json:"by,omitempty"` // client that dropped it
	Until time.Time `json:"until"`        // when it is deleted, or earlier if a full disk needs the space
}

// Commit is one version of a table.
type Commit struct {
	Version   int64     `json:"version"`
	Time      time.Time `json:"time"`
	Operation string    `json:"operation"` // create, append, alter
	Detail    string    `json:"detail,omitempty"`
	Rows      int64     `json:"rows"`    // added by this version
	Deleted   int64     `json:"deleted"` // rows that were deleted or replaced
	Bytes     int64     `json:"bytes"`   // added by this version
	Segments  int       `json:"segments"`
	TotalRows int64     `json:"total_rows"` // in the table at this version
	SchemaID  int       `json:"schema_id"`
	Key       string    `json:"key,omitempty"` // idempotency key
	By        string    `json:"by,omitempty"`  // clients that asked for it, as in "ana, etl"
}

// RolledBackTo returns the version whose rows a rollback has brought back; ok is false for other commits.
func (c Commit) RolledBackTo() (version int64, ok bool) {
	if c.Operation != "rollback" {
		return 0, false
	}
	_, err := fmt.Sscanf(c.Detail, "to version %d", &version)
	return version, err == nil
}

// History lists the versions that retention keeps, oldest first.
type History struct {
	Commits []Commit `json:"commits"`
}

// AlterTable changes the schema, the options or the name of a table. Exactly one of the
// fields after Name is set.
type AlterTable struct {
	Name     string        `json:"name"`
	Add      *schema.Field `json:"add,omitempty"` // nullable; old rows read as null
	Drop     string        `json:"drop,omitempty"`
	Rename   *Rename       `json:"rename,omitempty"`
	Widen    *Widen        `json:"widen,omitempty"`
	Options  *TableOptions `json:"options,omitempty"`
	RenameTo string        `json:"rename_to,omitempty"` // new name of the table

	// KeysAt is the version of the table for which the node has checked a new primary key. Clients leave it out.
	KeysAt int64 `json:"keys_at,omitempty"`
}

// Rename renames a column.
type Rename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Widen changes the type of a column to one that holds all its values; see schema.Widens.
type Widen struct {
	Column string `json:"column"`
	Type   string `json:"type"`

	// Exact rejects a text type for a column in TableOptions.Noncanonical.
	Exact bool `json:"exact,omitempty"`
}

// Segment describes one segment of a table.
type Segment struct {
	ID        string                  `json:"id"`
	Partition []schema.PartitionValue `json:"partition,omitempty"`
	Rows      int64                   `json:"rows"`
	Bytes     int64                   `json:"bytes"`
	Level     int                     `json:"level"`
	SchemaID  int                     `json:"schema_id"`
	Added     int64                   `json:"added"` // version
	Committed time.Time               `json:"committed"`
	Hash      string                  `json:"hash"`
	Deleted   string                  `json:"deleted,omitempty"`  // id of the file with its deleted rows; "": none. Rows does not count them.
	Path      string                  `json:"path"`               // on the node that has it
	Archived  []string                `json:"archived,omitempty"` // the vaults that have its rows, which are on no disk

	// The sizes of its files in other formats follow from these, with the columns of the version. nil: only its Layout tells.
	Blocks int                `json:"blocks,omitempty"`
	Bounds *schema.FileBounds `json:"bounds,omitempty"` // of text columns and nested columns
	Text   *schema.TextSize   `json:"text,omitempty"`   // of all values
}

// SegmentList lists the segments of one version of a table, in commit order.
type SegmentList struct {
	Version  int64     `json:"version"`
	Segments []Segment `json:"segments"`
}

// VerifySegments requests that a node reads segments and verifies all checksums.
type VerifySegments struct {
	Table string   `json:"table"`
	IDs   []string `json:"ids,omitempty"` // empty: all segments of the table
}

// SegmentReport is the result of a verification.
type SegmentReport struct {
	Checked  int              `json:"checked"`
	Bytes    int64            `json:"bytes"`
	Problems []SegmentProblem `json:"problems,omitempty"`
}

// SegmentProblem is one damaged or missing segment.
type SegmentProblem struct {
	ID      string `json:"id"`
	Problem string `json:"problem"`
}

// Explanation is the plan of a query, with the amounts that it would read.
type Explanation struct {
	Query           string   `json:"query"`
	Version         int64    `json:"version"`
	Segments        int      `json:"segments"`
	SegmentsRead    int      `json:"segments_read"`
	PrunedPartition int      `json:"pruned_by_partition"`
	PrunedZone      int      `json:"pruned_by_zone_map"`
	Blocks          int      `json:"blocks"`
	BlocksRead      int      `json:"blocks_read"`
	BlocksByIndex   int      `json:"blocks_pruned_by_index,omitempty"`
	Rows            int64    `json:"rows"`
	RowsRead        int64    `json:"rows_read"`
	Columns         []string `json:"columns"`
	Plan            []string `json:"plan"` // one line for each step, starting with the last one
}

// Status is the state of a node and the health of its cluster.
type Status struct {
	Version    string    `json:"version"`
	Node       string    `json:"node"`
	Cluster    string    `json:"cluster"`
	Started    time.Time `json:"started"`
	Ready      bool      `json:"ready"`
	Tables     int       `json:"tables"`
	Redundancy string    `json:"redundancy"` // in words: how many disks and nodes may fail now
	Health     Health    `json:"health"`     // of the cluster
	Protocol   int       `json:"protocol"`   // version of the protocol that the cluster uses
}

// DiskList lists the disks of the cluster.
type DiskList struct {
	Disks []Disk `json:"disks"`
}

// Disk describes a disk of the cluster.
type Disk struct {
	ID      string    `json:"id"`
	Node    string    `json:"node"` // its name
	Path    string    `json:"path,omitempty"`
	Tier    string    `json:"tier"`
	State   string    `json:"state"`
	Reason  string    `json:"reason,omitempty"` // of the state
	Since   time.Time `json:"since,omitzero"`
	Bytes   int64     `json:"bytes"`           // size of its filesystem
	Free    int64     `json:"free,omitempty"`  // also 0 if its node did not answer
	Used    int64     `json:"used"`            // bytes of shards on this disk
	Cost    float64   `json:"cost,omitempty"`  // of a TB and month; 0: not known
	Slots   int       `json:"slots"`           // slots of placement groups, including those that are moving away
	Missing int       `json:"missing"`         // shards that this disk should have, but does not have yet
	Scrub   *Scrub    `json:"scrub,omitempty"` // nil: its node did not answer

	ReplacedBy string `json:"replaced_by,omitempty"` // id of the disk that replaces this one

	Speed *DiskSpeed `json:"speed,omitempty"` // nil: it was never measured, or its node did not answer
}

// DiskSpeed is what a disk does for one file at a time.
type DiskSpeed struct {
	Write int64     `json:"write"` // bytes per second
	Read  int64     `json:"read"`  // bytes per second, in the order of the file
	Reads int64     `json:"reads"` // reads of 4 KiB per second, 16 at a time
	At    time.Time `json:"at"`
}

// Scrub is the progress of the scrub of a disk, and the result of the last one.
type Scrub struct {
	Running          bool      `json:"running"`
	Started          time.Time `json:"started,omitzero"`  // start of the current scrub
	Shards           int64     `json:"shards"`            // number of shards read so far
	Bytes            int64     `json:"bytes"`             // read so far
	Left             int64     `json:"left"`              // bytes that are still to be read
	Bad              int64     `json:"bad"`               // damaged or missing shards found so far
	BadUnrecoverable int64     `json:"bad_unrecoverable"` // number of them that cannot be rebuilt

	Last              time.Time `json:"last,omitzero"` // end of the last scrub
	LastBytes         int64     `json:"last_bytes"`    // bytes that it has read
	LastBad           int64     `json:"last_bad"`
	LastUnrecoverable int64     `json:"last_unrecoverable"`

	Damaged       int64 `json:"damaged"`       // shards that are damaged or missing now
	Unrecoverable int64 `json:"unrecoverable"` // of them those that cannot be rebuilt now
}

// DiskName identifies a disk by its id, which may be abbreviated.
type DiskName struct {
	ID string `json:"id"`
}

// SetDisk uses, drains, evicts or removes a disk.
type SetDisk struct {
	ID     string `json:"id"`              // may be abbreviated
	Change string `json:"change"`          // one of the changes below
	Force  bool   `json:"force,omitempty"` // proceed even if rows are lost

	Tier string   `json:"tier,omitempty"` // for DiskDescribe: hot, warm, cold or archive; "": as before
	Cost *float64 `json:"cost,omitempty"` // for DiskDescribe: of a TB (10^12 bytes) and month, in any currency; nil: as before
}

// Values of SetDisk.Change.
const (
	DiskUse      = "use"      // the disk accepts shards again
	DiskDrain    = "drain"    // its shards are moved to other disks
	DiskEvict    = "evict"    // the disk is evicted, and its shards are rebuilt on other disks
	DiskDescribe = "describe" // its tier, its cost or both have changed
	DiskRemove   = "remove"   // a disk without shards is removed from the cluster
)
