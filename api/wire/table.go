package wire

import (
	"fmt"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// Actions on tables.
var (
	ActionCreateTable = declareByGrants[CreateTable, TableInfo](
		"tarn.table.create", credential.Writer, once, "create a table",
	)
	ActionListTables = declareByGrants[None, TableList]("tarn.table.list", credential.Reader, retry,
		"list tables, views and schemas")
	ActionTableSizes = declareByGrants[None, TableList]("tarn.table.sizes", credential.Reader, retry,
		"list tables, views and schemas, without columns and options")
	ActionFindTables = declareByGrants[FindTables, TableList]("tarn.table.find", credential.Reader, retry,
		"describe tables and views by name")
	ActionGetTable = declareByGrants[GetTable, TableInfo]("tarn.table.get", credential.Reader, retry,
		"describe a table or view")
	ActionHistory = declareByGrants[GetTable, History]("tarn.table.history", credential.Reader, retry,
		"list the versions of a table")
	ActionAlterTable = declareByGrants[AlterTable, TableInfo]("tarn.table.alter", credential.Writer, once,
		"change the schema or options of a table")
	ActionDropTable   = declareByGrants[DropTable, None]("tarn.table.drop", credential.Writer, once, "drop a table")
	ActionUndropTable = declareByGrants[UndropTable, TableInfo](
		"tarn.table.undrop", credential.Writer, once, "restore a dropped table",
	)
	ActionRollback = declareByGrants[RollbackTable, TableInfo]("tarn.table.rollback", credential.Writer, once,
		"roll back a table to an earlier version")
	ActionClone = declareByGrants[CloneTable, TableInfo]("tarn.table.clone", credential.Writer, once,
		"clone a table without copying rows")
	ActionDiff = declareByGrants[Diff, DiffVersions]("tarn.table.diff", credential.Reader, retry,
		"resolve two table versions for a diff")
)

// CreateTable requests a new table. The node assigns the ids of the fields.
type CreateTable struct {
	Name        string         `json:"name"`
	Fields      []schema.Field `json:"fields"`
	PartitionBy []string       `json:"partition_by,omitempty"` // text, see schema.ParseTransform
	SortBy      []string       `json:"sort_by,omitempty"`      // column, or "column desc"
	IfNotExists bool           `json:"if_not_exists,omitempty"`
	// first drops a table with this name; UndropTable can restore it
	Replace bool         `json:"replace,omitempty"`
	Options TableOptions `json:"options,omitzero"`
}

// Auto is the default value of the table options Scheme and Tier. As Scheme, it chooses the redundancy by cluster size.
// As Tier, it keeps merged segments on the same tier as level 0 segments.
const Auto = "auto"

// TableOptions are the options of a table. Zero values mean the defaults.
type TableOptions struct {
	FlushInterval time.Duration `json:"flush_interval,omitempty"` // for group commits; 5 ms to 5 s, default 20 ms

	// The state before each of the last RetainVersions statements that removed or changed rows is kept for RetainFor,
	// and so is the table at each full hour. If RetainVersions is set, that many newest versions are also kept, however
	// old they are.
	RetainVersions int64         `json:"retain_versions,omitempty"` // default 1000
	RetainFor      time.Duration `json:"retain_for,omitempty"`      // default 7 days

	// Profile is the compression of new segments: "default", "fast" (quicker to write) or
	// "compact" (smaller on disk).
	Profile string `json:"profile,omitempty"`

	// Scheme is the number of data and parity shards in a stripe of merged segments, such as
	// "4+2". The default is Auto, which is stored as "".
	Scheme string `json:"scheme,omitempty"`

	// Tier is the tier of the disks for merged segments: hot, warm, cold or archive. The
	// default is Auto.
	Tier string `json:"tier,omitempty"`

	// StoragePolicy moves rows between tiers by age, and deletes old rows; see package tiering/policy. The value Auto
	// removes it. A table has either a policy or a Tier.
	StoragePolicy string `json:"storage_policy,omitempty"`

	// Lookup lists columns with an index for single values, and Text lists columns with an
	// index for words (has_token). Both apply to new segments. In AlterTable, nil means no
	// change, and an empty list removes the index.
	Lookup []string `json:"lookup,omitzero"`
	Text   []string `json:"text,omitzero"`

	// PrimaryKey lists columns whose values together are unique in the table, and never null. In AlterTable, nil
	// means no change, and an empty list removes the key.
	PrimaryKey []string `json:"primary_key,omitzero"`

	// PrimaryKeyName is the primary key's constraint name, if it was given one; see TableInfo.PrimaryKeyName.
	PrimaryKeyName string `json:"primary_key_name,omitempty"`

	// These options are ignored in AlterTable.Options, because AlterTable has fields for them.
	Indexes     []Index      `json:"indexes,omitempty"`
	ForeignKeys []ForeignKey `json:"foreign_keys,omitempty"`
	Checks      []Check      `json:"checks,omitempty"`
	Comment     string       `json:"comment,omitempty"`
	Properties  Properties   `json:"properties,omitempty"`

	// SequenceBy names an integer or time column. Among rows with the same primary key, the row with the highest value
	// wins, regardless of arrival order. The value Auto removes the option.
	SequenceBy string `json:"sequence_by,omitempty"`

	Topic TopicOptions `json:"topic,omitzero"`
	// nil: the table is not a bucket. It is shared, and must not be changed.
	Bucket *BucketOptions `json:"bucket,omitempty"`

	// View makes the table a materialized view. Only SQL sets it. It is shared, and must not be changed.
	View *Materialized `json:"view,omitempty"`

	// Changes gives the table a change feed, which keeps each change for this duration, such as "7 days". The value
	// Auto drops the feed.
	Changes string `json:"changes,omitempty"`

	// Noncanonical lists the columns that a loaded file wrote in a non-canonical form, such as 17850.0. Loads
	// add to it. See Widen.IsAutomatic.
	Noncanonical []string `json:"noncanonical,omitempty"`
}

// DefaultTableOptions returns the options whose defaults are not zero values.
func DefaultTableOptions() TableOptions {
	return TableOptions{
		FlushInterval:  20 * time.Millisecond,
		RetainVersions: 1000,
		RetainFor:      7 * 24 * time.Hour,
		Profile:        "default",
	}
}

// GetTable identifies a table and one of its versions.
type GetTable struct {
	Name string  `json:"name"`
	At   expr.At `json:"at,omitzero"`

	Files *expr.Files `json:"files,omitempty"` // for a URL; only its options apply
}

// FindTables requests the tables and views with these names in any case, and the transitive dependencies of the views.
// Unknown names are ignored. The response has only Tables, Views and Sequences.
type FindTables struct {
	Names []string `json:"names"`
}

// DropTable drops a table. With ID and IfVersion, it fails with fault.Conflict if the table
// has a newer version, or is another table with the same name. Such a drop is permanent if the table never had rows.
type DropTable struct {
	Name      string `json:"name"`
	ID        string `json:"id,omitempty"`
	IfVersion int64  `json:"if_version,omitempty"`

	// Cascade drops the foreign keys that refer to the table. Otherwise they prevent the drop.
	Cascade bool `json:"cascade,omitempty"`
}

// UndropTable restores a dropped table, by its name or id.
type UndropTable struct {
	Name string `json:"name"`
	As   string `json:"as,omitempty"` // new name; default: the old name
}

// RollbackTable rolls back a table to an earlier version.
type RollbackTable struct {
	Name string  `json:"name"`
	To   expr.At `json:"to"`
}

// CloneTable creates a zero-copy clone of a table, with its rows, columns and options.
type CloneTable struct {
	Name string  `json:"name"`
	As   string  `json:"as"`          // name of the new table
	At   expr.At `json:"at,omitzero"` // default: the newest version
}

// Diff requests the version numbers of two points in a table's history, so that the client can compare their rows.
type Diff struct {
	Name string  `json:"name"`
	From expr.At `json:"from"`
	To   expr.At `json:"to,omitzero"` // default: the newest version
}

// DiffVersions has the table id and the two version numbers that a table diff compares.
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
	Created     time.Time          `json:"created,omitzero"`
	Committed   time.Time          `json:"committed"`
	Rows        int64              `json:"rows"`
	Bytes       int64              `json:"bytes"`
	Segments    int                `json:"segments"`
	Partitions  int                `json:"partitions"`
	View        *View              `json:"view,omitempty"` // nil: it is a table

	Kind   TableKind `json:"kind,omitempty"`   // "": the rows are not stored, as for a view
	Parent string    `json:"parent,omitempty"` // the id of a companion's parent table

	Rewrite *Rewrite `json:"rewrite,omitempty"` // nil: all rows have the table's layout

	// WithoutFiles marks a table whose kind cannot be read as Parquet or other files, such as a bucket.
	WithoutFiles bool `json:"without_files,omitempty"`

	// Since repeats expr.At.Since of the request.
	Since int64 `json:"since,omitempty"`

	// Source is expr.At.Source for the current rows of an additive or stopped view. Rows then counts the stored rows.
	Source int64 `json:"source,omitempty"`

	// Unpopulated marks a materialized view that was created WITH NO DATA, and cannot be queried before its first
	// refresh.
	Unpopulated bool `json:"unpopulated,omitempty"`

	// Replica marks the current version of a table that tarn sync writes; see SyncLock.
	Replica bool `json:"replica,omitempty"`

	// Stopped is the refusal of a read of a stopped replica's current rows. Only ActionWatch sets it.
	Stopped *fault.Error `json:"stopped,omitempty"`

	// Restricted is set if the caller may not read all rows and values. Rows, Bytes, Segments and Partitions are then
	// zero.
	Restricted bool `json:"restricted,omitempty"`

	// Restriction identifies the rows, columns and values in a restricted caller's files; "": all. Only ActionWatch and
	// ActionWatchTable set it. Schema and PartitionBy then describe the filtered files, and ActionWatchTable counts the
	// visible Segments.
	Restriction string `json:"restriction,omitempty"`

	// LastPurge is the first version after the table's last purge, or 0. Files that were listed before it may have
	// purged rows.
	LastPurge int64 `json:"last_purge,omitempty"`

	// The next fields tell a loader how to match columns. Only ActionGetTable sets them, for the newest version.

	// AddedColumns are the columns that the table was created without.
	AddedColumns []string `json:"added_columns,omitempty"`

	// FormerNames has the names of renamed columns by their earlier names, in lower case.
	FormerNames map[string]string `json:"former_names,omitempty"`

	// EmptyColumns are the inferred columns without a value in any kept version. A load may give them any type.
	EmptyColumns []string `json:"empty_columns,omitempty"`
}

// At returns the selection of the described rows for a query.
func (info TableInfo) At() expr.At {
	return expr.At{Version: info.Version, Table: info.ID, Since: info.Since, Source: info.Source}
}

// PartitionText returns the partition expressions, such as "country, day(at)".
func (info TableInfo) PartitionText() string {
	parts := make([]string, len(info.PartitionBy))
	for i, t := range info.PartitionBy {
		parts[i] = t.Text(info.Schema.Schema())
	}
	return strings.Join(parts, ", ")
}

// SortText returns the sort key, such as "at, id desc".
func (info TableInfo) SortText() string {
	return strings.Join(SortKeys(info.Schema.Schema(), info.SortBy), ", ")
}

// SortKeys returns a sort key in the form of CreateTable.SortBy.
func SortKeys(s *schema.Schema, keys []schema.SortKey) []string {
	parts := make([]string, len(keys))
	for i, k := range keys {
		if at := s.ByID(k.FieldID); at >= 0 {
			parts[i] = s.Fields[at].Name
		}
		if k.Desc {
			parts[i] += " desc"
		}
	}
	return parts
}

// SchemaInfo is a table schema in its JSON form.
type SchemaInfo struct {
	ID     int            `json:"id"`
	Fields []schema.Field `json:"fields"`
}

// Schema returns s as a schema.Schema.
func (s SchemaInfo) Schema() *schema.Schema { return &schema.Schema{ID: s.ID, Fields: s.Fields} }

// TableList describes the newest version of every table, sorted by name.
type TableList struct {
	Tables  []TableInfo    `json:"tables"`
	Views   []TableInfo    `json:"views,omitempty"`   // without their columns, which depend on the tables
	Schemas []string       `json:"schemas,omitempty"` // except the default schema
	Dropped []DroppedTable `json:"dropped,omitempty"` // restorable tables, most recently dropped first

	Sequences []SequenceInfo `json:"sequences,omitempty"`

	// BucketSchemas has those of Schemas that were never created, and contain only buckets.
	BucketSchemas []string `json:"bucket_schemas,omitempty"`
}

// DroppedTable is a dropped table that can still be restored.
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
	By        string    `json:"by,omitempty"`  // clients that made the commit, as in "ana, etl"

	Snapshot *IcebergSnapshot `json:"snapshot,omitempty"` // nil: not committed by an Iceberg engine
	Validity
}

// RolledBackTo returns the target version of a rollback; ok is false for other commits.
func (c Commit) RolledBackTo() (version int64, ok bool) {
	if c.Operation != "rollback" {
		return 0, false
	}
	_, err := fmt.Sscanf(c.Detail, "to version %d", &version)
	return version, err == nil
}

// History lists the retained versions of a table, oldest first.
type History struct {
	Commits []Commit `json:"commits"`
}

// AlterTable changes the schema, the options or the name of a table. Exactly one of the
// fields after Name is set.
type AlterTable struct {
	Name string `json:"name"`
	// existing rows read as null, so it needs an empty table for NOT NULL or a default
	Add      *schema.Field `json:"add,omitempty"`
	Drop     string        `json:"drop,omitempty"`
	Rename   *Rename       `json:"rename,omitempty"`
	Widen    *Widen        `json:"widen,omitempty"`
	Options  *TableOptions `json:"options,omitempty"`
	RenameTo string        `json:"rename_to,omitempty"` // new name of the table

	Field          *AlterField     `json:"field,omitempty"`
	Column         *AlterColumn    `json:"column,omitempty"`
	AddCheck       *Check          `json:"add_check,omitempty"`       // existing rows must satisfy it
	DropConstraint string          `json:"drop_constraint,omitempty"` // its name
	Comment        *string         `json:"comment,omitempty"`         // on the table or view
	Properties     PropertyChanges `json:"properties,omitempty"`

	AddIndex      *Index      `json:"add_index,omitempty"`
	DropIndex     string      `json:"drop_index,omitempty"` // its name
	AddForeignKey *ForeignKey `json:"add_foreign_key,omitempty"`

	AlterConstraint    *AlterConstraint `json:"alter_constraint,omitzero"`
	ValidateConstraint string           `json:"validate_constraint,omitzero"` // the name of a NOT VALID foreign key

	// PartitionBy and SortBy are new keys. An empty list that is not nil removes the key. Existing rows are rewritten
	// in the background; see TableInfo.Rewrite.
	PartitionBy []string `json:"partition_by,omitzero"`
	SortBy      []string `json:"sort_by,omitzero"`

	CancelRewrite bool `json:"cancel_rewrite,omitzero"` // ends the table's TableInfo.Rewrite

	RefreshEvery *time.Duration `json:"refresh_every,omitempty"` // see Materialized.Every

	// Cascade stops the views, policies and webhooks that cannot follow the change. Otherwise they prevent it.
	Cascade bool `json:"cascade,omitempty"`

	// NamesAreData marks an Add or Widen of schema evolution whose new names may be keys of JSON objects. It fails with
	// the state fault.NotInPrerequisiteState if it adds field names to a tagged column, or to a table with row
	// security.
	NamesAreData bool `json:"names_are_data,omitempty"`

	// ValidatedAt is the table version whose rows the node has validated against a new constraint. Clients leave it
	// out.
	ValidatedAt int64 `json:"validated_at,omitempty"`

	// IndexesOldRows makes merges add a new index to the existing segments. Clients leave it out.
	IndexesOldRows bool `json:"indexes_old_rows,omitzero"`
}

// Rename renames a column.
type Rename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// AlterField renames or drops a struct field; see schema.AlterField.
type AlterField struct {
	Column   string   `json:"column"`
	Path     []string `json:"path"`
	RenameTo string   `json:"rename_to,omitempty"` // "": drop the field
}

// Widen changes a column to a wider type that holds all its values; see schema.Widens.
type Widen struct {
	Column string `json:"column"`
	Type   string `json:"type"`

	// Declared replaces the column's declared type. The existing values must fit it.
	Declared schema.DeclaredType `json:"declared,omitzero"`

	// IsAutomatic marks a step of schema evolution, which leaves an inferred type inferred. It is rejected if it does
	// more to a declared type than add fields, if it makes JSON of a column that something depends on, or if it makes
	// text of values whose original text is lost; see TableOptions.Noncanonical.
	IsAutomatic bool `json:"automatic,omitempty"`

	// Refill allows any type, for a replica whose rows the same transaction replaces. If the stored values do not
	// convert, the column reads as null in the existing rows.
	Refill bool `json:"refill,omitempty"`

	// Rewrites allows any type, because the node converts each value, with the SQL expression Using if there is one.
	// Only ALTER TABLE sets them.
	Rewrites bool   `json:"rewrites,omitzero"`
	Using    string `json:"using,omitzero"`
}

// Rewrite is the progress with which a table's existing rows get a new key, index or type.
type Rewrite struct {
	Change    string `json:"change"` // such as "partition key"
	Rows      int64  `json:"rows"`   // that are rewritten; both counts are 0 if TableInfo.Restricted is set
	TotalRows int64  `json:"total_rows"`
	Error     string `json:"error,omitempty"` // why the change has failed, and left the table as it was
}

// Text describes a rewrite, such as "partition key: 42% of 3,000 rows". It returns "" if r is nil.
func (r *Rewrite) Text() string {
	switch {
	case r == nil:
		return ""
	case r.Error != "":
		return fmt.Sprintf("%s has failed: %s", r.Change, r.Error)
	case r.TotalRows == 0:
		return r.Change
	}
	return fmt.Sprintf("%s: %d%% of %s", r.Change, 100*r.Rows/r.TotalRows, fault.Count(r.TotalRows, "row"))
}
