package iceberg

import (
	"cmp"
	"fmt"
	"maps"
	"sort"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Metadata returns the table metadata JSON as of a version, and its file name below Dir. Content and name change as
// older versions expire. It fails with fault.VersionNotFound unless the version is a retained snapshot. onlyNewest
// omits older snapshots.
func (t *Table) Metadata(version int64, onlyNewest bool) (name string, text []byte, _ error) {
	s, err := t.snapshotSchema(version)
	if err != nil {
		return "", nil, err
	}
	commits := t.commitsUpTo(version, s)
	metadata := t.definition(s)
	metadata["metadata-log"] = t.metadataLog(commits[:len(commits)-1])
	if onlyNewest {
		commits = commits[len(commits)-1:]
	}

	snapshots, log := t.snapshots(commits)
	if !onlyNewest {
		snapshots = t.withCheckpoints(snapshots)
	}
	if t.format(s) > 1 {
		metadata["last-sequence-number"] = version
	} else {
		for i := range snapshots {
			snapshots[i].Sequence = 0
		}
	}
	maps.Copy(metadata, object{
		"last-updated-ms":     commits[len(commits)-1].Time.UnixMilli(),
		"snapshots":           snapshots,
		"snapshot-log":        log,
		"current-snapshot-id": t.SnapshotID(version),
		"refs":                object{"main": object{"snapshot-id": t.SnapshotID(version), "type": "branch"}},
	})
	text = []byte(jsonText(metadata))
	return fmt.Sprintf("metadata/%05d-%s.metadata.json", version, nameUUID(text)), text, nil
}

// defaultPreviousVersions is Iceberg's default for the length of the metadata log.
const defaultPreviousVersions = 100

type metadataEntryJSON struct {
	File       string `json:"metadata-file"`
	TimeMillis int64  `json:"timestamp-ms"`
}

// metadataLog lists the metadata files of the newest earlier commits. Files that leave the log need no deletion,
// because they are not stored.
func (t *Table) metadataLog(earlier []wire.Commit) []metadataEntryJSON {
	limit, err := strconv.Atoi(t.Options.Properties[logProperty])
	if err != nil {
		limit = defaultPreviousVersions
	}
	log := []metadataEntryJSON{}
	for _, c := range earlier[max(0, len(earlier)-max(1, limit)):] {
		log = append(log, metadataEntryJSON{t.Location() + "/" + HintedName(c.Version), c.Time.UnixMilli()})
	}
	return log
}

// StagedMetadata returns the metadata JSON of a table that a later commit creates. It has no snapshot.
func (t *Table) StagedMetadata() []byte {
	metadata := t.definition(t.current())
	maps.Copy(metadata, object{
		"last-sequence-number": 0,
		"last-updated-ms":      t.Commits[0].Time.UnixMilli(),
		"snapshots":            []object{},
		"snapshot-log":         []object{},
		"refs":                 object{},
	})
	return []byte(jsonText(metadata))
}

// definition returns the metadata that does not describe snapshots, with the current schema s.
func (t *Table) definition(s *Schema) object {
	var schemas []object
	for _, older := range t.schemas {
		if older.ID <= s.ID {
			schemas = append(schemas, t.schemaJSON(older))
		}
	}
	order := t.sortOrder(s)
	metadata := object{
		"format-version":        t.format(s),
		"table-uuid":            t.uuid(),
		"location":              t.Location(),
		"last-column-id":        s.lastID,
		"current-schema-id":     icebergID(s.ID),
		"schemas":               schemas,
		"default-spec-id":       s.spec.id,
		"partition-specs":       t.specsUpTo(s),
		"last-partition-id":     s.spec.lastFieldID,
		"default-sort-order-id": order.ID,
		"sort-orders":           []sortOrder{order},
		"properties":            t.properties(),
		"metadata-log":          []object{},
	}
	switch t.format(s) {
	case 1:
		metadata["schema"] = t.schemaJSON(s)
		metadata["partition-spec"] = s.specFields()
	case 3:
		metadata["next-row-id"] = maxRowID // rows are numbered anew in each snapshot
	}
	return metadata
}

// maxRowID is above the row ids of any snapshot.
const maxRowID int64 = 1 << 52

func (t *Table) uuid() string { return nameUUID([]byte(t.Cluster + "/" + t.Table)) }

// schemaJSON returns a schema. The current schema has the primary key as its identifier fields, if Iceberg allows them.
func (t *Table) schemaJSON(s *Schema) object {
	var ids []int32
	for _, name := range t.Options.PrimaryKey {
		i := s.Stored.Index(name)
		if s != t.current() || s.Stored.Fields[i].Nullable || arrow.IsFloating(s.columns[i].typ.ID()) {
			return s.json()
		}
		ids = append(ids, s.columns[i].id)
	}
	described := s.json()
	if ids != nil {
		described["identifier-field-ids"] = ids
	}
	return described
}

func nameUUID(of []byte) string { return uuid.NewSHA1(uuid.NameSpaceURL, of).String() }

// FindMetadata parses the table version from a metadata file name: metadata/00042-HASH.metadata.json or
// metadata/v42.metadata.json.
func (t *Table) FindMetadata(name string) (version int64, _ error) {
	var rest string
	if _, err := fmt.Sscanf(name, "metadata/v%d.metadata.json", &version); err == nil && name == HintedName(version) {
		return version, nil
	}
	_, _ = fmt.Sscanf(name, "metadata/%d-%36s", &version, &rest) // the next line checks the result
	if uuid.Validate(rest) != nil || name != fmt.Sprintf("metadata/%05d-%s.metadata.json", version, rest) {
		return 0, fault.Errorf(fault.VersionNotFound, "no retained version of table %q has this file", t.Name)
	}
	return version, nil
}

// HintName is the file that holds the newest version number, for engines without a catalog.
const HintName = "metadata/version-hint.text"

// HintedName returns the name under which engines without a catalog look for the metadata of a version.
func HintedName(version int64) string { return fmt.Sprintf("metadata/v%d.metadata.json", version) }

// commitsUpTo returns the commits up to version, which become Iceberg snapshots. If the table's history no longer lists
// that version's commit, it gets the time of the next listed commit.
func (t *Table) commitsUpTo(version int64, s *Schema) []wire.Commit {
	i := sort.Search(len(t.Commits)-1, func(i int) bool { return t.Commits[i].Version >= version })
	if t.Commits[i].Version == version {
		return t.Commits[:i+1]
	}
	return append(t.Commits[:i:i], wire.Commit{Version: version, Time: t.Commits[i].Time, SchemaID: s.ID})
}

// operations maps Tarn's commit operations to Iceberg's. The default is "overwrite".
var operations = map[string]string{
	"create": "append",
	"append": "append",
	"alter":  "append",
	"undrop": "append",
	"merge":  "replace",
	"delete": "delete",
}

// operation returns the Iceberg operation of a snapshot with the totals n.
func (t *Table) operation(c wire.Commit, n totals) string {
	replacesFiles := c.Operation == "delete" && t.Restriction != ""
	deletesOwnRows := c.Operation == "append" && n.addedDeleted > 0 // incremental append scans ignore delete files
	if replacesFiles || deletesOwnRows {
		return "overwrite"
	}
	return cmp.Or(operations[c.Operation], "overwrite")
}

// missingSnapshot is an id that no snapshot has.
const missingSnapshot = minSnapshotID - 1

// parentID returns the id of a snapshot's parent. An incremental scan skips an "overwrite", but fails at a missing
// ancestor. So the parent is missing if the snapshot may include appends: it is a backup that has other changes too, or
// its operation is unknown.
func (t *Table) parentID(c wire.Commit) int64 {
	if c.Operation == "restore" || c.Operation == "" {
		return missingSnapshot
	}
	return t.SnapshotID(t.parentOf(c.Version))
}

// snapshotJSON and its parts are structs, unlike the rest of the metadata, because a table has up to 1,000 of them.
type snapshotJSON struct {
	List string `json:"manifest-list"`
	// also if it is not shown, so that an incremental scan fails at a gap
	Parent     int64 `json:"parent-snapshot-id,omitempty"`
	Schema     int   `json:"schema-id"`
	Sequence   int64 `json:"sequence-number,omitempty"` // format version 1 has none
	ID         int64 `json:"snapshot-id"`
	Summary    any   `json:"summary"` // a summaryJSON, or wire.Properties
	TimeMillis int64 `json:"timestamp-ms"`
}

type summaryJSON struct {
	AddedFiles      int64  `json:"added-data-files,string"`
	AddedRows       int64  `json:"added-records,string"`
	Operation       string `json:"operation"`
	Files           int64  `json:"total-data-files,string"`
	DeleteFiles     int64  `json:"total-delete-files,string"`
	EqualityDeletes int64  `json:"total-equality-deletes,string"`
	Deleted         int64  `json:"total-position-deletes,string"`
	Rows            int64  `json:"total-records,string"`
}

// with adds the summary of an engine's snapshot, which may be nil.
func (s summaryJSON) with(own *wire.IcebergSnapshot) any {
	if own == nil {
		return s
	}
	if own.IsCompaction {
		s.Operation = "replace"
	}
	all := wire.Properties{}
	maps.Copy(all, own.Summary)
	all["operation"] = s.Operation
	for name, n := range map[string]int64{
		"added-data-files":       s.AddedFiles,
		"added-records":          s.AddedRows,
		"total-data-files":       s.Files,
		"total-delete-files":     s.DeleteFiles,
		"total-equality-deletes": s.EqualityDeletes,
		"total-position-deletes": s.Deleted,
		"total-records":          s.Rows,
	} {
		all[name] = strconv.FormatInt(n, 10)
	}
	return all
}

type logEntryJSON struct {
	ID         int64 `json:"snapshot-id"`
	TimeMillis int64 `json:"timestamp-ms"`
}

// snapshots returns a snapshot for each commit, and the snapshot log. The log has only the last snapshot of each
// millisecond, because DuckDB's time travel breaks ties arbitrarily.
func (t *Table) snapshots(commits []wire.Commit) (snapshots []snapshotJSON, log []logEntryJSON) {
	for i, n := range t.totalsOf(commits) {
		c := commits[i]
		summary := summaryJSON{
			Operation: t.operation(c, n), AddedFiles: n.addedFiles, AddedRows: n.addedRows,
			Files: n.files, Rows: n.rows, DeleteFiles: n.deleteFiles, Deleted: n.deleted,
		}
		snapshots = append(snapshots, snapshotJSON{
			ID:         t.SnapshotID(c.Version),
			Parent:     t.parentID(c),
			Sequence:   c.Version,
			TimeMillis: c.Time.UnixMilli(),
			Schema:     icebergID(c.SchemaID),
			List:       t.Location() + "/" + t.ListName(c.Version, t.Schema(c.SchemaID)),
			Summary:    summary.with(c.Snapshot),
		})
		if i == len(commits)-1 || commits[i+1].Time.UnixMilli() != c.Time.UnixMilli() {
			log = append(log, logEntryJSON{t.SnapshotID(c.Version), c.Time.UnixMilli()})
		}
	}
	return snapshots, log
}
