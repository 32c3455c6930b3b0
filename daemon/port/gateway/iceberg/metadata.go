package iceberg

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Metadata returns the table metadata JSON as of a version, and its file name below Dir. Content and name change as
// older versions expire. It fails with fault.VersionNotFound unless the version is a retained snapshot. onlyRefs omits
// the snapshots without a branch or tag.
func (t *Table) Metadata(version int64, onlyRefs bool) (name string, text []byte, _ error) {
	commits, err := t.commitsUpTo(version)
	if err != nil {
		return "", nil, err
	}
	last := commits[len(commits)-1]
	s := t.Schema(last.SchemaID)
	metadata := t.definition(s)

	snapshots := t.snapshots(commits)
	log := t.snapshotLog(commits)
	if gap, ok := t.gapOf(snapshots, log); ok {
		snapshots = slices.Insert(snapshots, 0, gap)
		metadata["partition-specs"] = t.withGapSpec(t.specsUpTo(s))
	}
	refs := t.refsAt(version)
	if onlyRefs {
		isReferenced := map[int64]bool{}
		for _, ref := range refs {
			isReferenced[ref.ID] = true
		}
		snapshots = slices.DeleteFunc(snapshots, func(s snapshotJSON) bool { return !isReferenced[s.ID] })
	}
	if t.format(s) > 1 {
		metadata["last-sequence-number"] = version
	} else {
		for i := range snapshots {
			snapshots[i].Sequence = 0
		}
	}
	maps.Copy(metadata, object{
		"metadata-log":    t.metadataLog(commits[:len(commits)-1]),
		"last-updated-ms": last.Time.UnixMilli(),
		"snapshots":       snapshots,
		"snapshot-log":    log,
		"refs":            refs,
	})
	if main, exists := refs[mainBranch]; exists {
		metadata["current-snapshot-id"] = main.ID
	}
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
func (t *Table) metadataLog(earlier []wire.ListedCommit) []metadataEntryJSON {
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

func (t *Table) uuid() string { return cmp.Or(t.formerUUID, nameUUID([]byte(t.Cluster+"/"+t.Table))) }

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
		return 0, t.errNoFile()
	}
	return version, nil
}

// HintName is the file that holds the newest version number, for engines without a catalog.
const HintName = "metadata/version-hint.text"

// HintedName returns the name under which engines without a catalog look for the metadata of a version.
func HintedName(version int64) string { return fmt.Sprintf("metadata/v%d.metadata.json", version) }

// commitsUpTo returns the listed commits up to a version, or fault.VersionNotFound unless that is a retained snapshot.
// If the version is not listed itself, it gets the time of the next listed commit.
func (t *Table) commitsUpTo(version int64) ([]wire.ListedCommit, error) {
	s, err := t.snapshotSchema(version)
	if err != nil {
		return nil, err
	}
	if t.isExpired(version) {
		return nil, fault.Errorf(fault.VersionNotFound, "an engine has expired version %d of table %q", version, t.Name)
	}
	i, isListed := t.findCommit(version)
	if isListed {
		return t.Commits[:i+1], nil
	}
	unlisted := wire.ListedCommit{Version: version, Time: t.Commits[i].Time, SchemaID: s.ID, HasUnknownChanges: true}
	return append(t.Commits[:i:i], unlisted), nil
}

// TimeOf returns the commit time of a retained version, or that of the next listed version.
func (t *Table) TimeOf(version int64) time.Time {
	i, _ := t.findCommit(version)
	return t.Commits[i].Time
}
