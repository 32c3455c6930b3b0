package iceberg

import (
	"cmp"
	"fmt"
	"sort"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// Metadata returns the table metadata JSON as of a version, and its file name below Prefix. Content and name change as older
// versions expire. It fails with fault.VersionNotFound unless the version is retained. onlyNewest omits older snapshots.
func (t *Table) Metadata(version int64, onlyNewest bool) (name string, text []byte, _ error) {
	s, err := t.SchemaAt(version)
	if err != nil {
		return "", nil, err
	}
	commits := t.commitsUpTo(version, s)
	if onlyNewest {
		commits = commits[len(commits)-1:]
	}

	var schemas []object
	for _, older := range t.schemas {
		if older.ID <= s.ID {
			schemas = append(schemas, older.json())
		}
	}
	snapshots, log := t.snapshots(commits)
	metadata := object{
		"format-version": s.Format, "table-uuid": nameUUID([]byte(t.Cluster + "/" + t.Table)), "location": t.Location(),
		"last-sequence-number": version, "last-updated-ms": commits[len(commits)-1].Time.UnixMilli(),
		"last-column-id": s.lastID, "current-schema-id": s.ID, "schemas": schemas,
		"default-spec-id": 0, "partition-specs": []object{{"spec-id": 0, "fields": t.specJSON(s)}}, "last-partition-id": firstPartitionID + len(t.spec) - 1,
		"default-sort-order-id": 0, "sort-orders": []object{{"order-id": 0, "fields": []object{}}},
		"properties":          object{"gc.enabled": "false"},
		"current-snapshot-id": version, "refs": object{"main": object{"snapshot-id": version, "type": "branch"}},
		"snapshots": snapshots, "snapshot-log": log, "metadata-log": []object{},
	}
	if s.Format == 3 {
		metadata["next-row-id"] = 0 // rows have no ids, as in a table that was upgraded to format 3
	}

	text = []byte(jsonText(metadata))
	return fmt.Sprintf("metadata/%05d-%s.metadata.json", version, nameUUID(text)), text, nil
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

// commitsUpTo returns the commits up to version, which become Iceberg snapshots. If the table's history no longer lists that
// version's commit, it gets the time of the next listed commit.
func (t *Table) commitsUpTo(version int64, s *Schema) []wire.Commit {
	i := sort.Search(len(t.Commits)-1, func(i int) bool { return t.Commits[i].Version >= version })
	if t.Commits[i].Version == version {
		return t.Commits[:i+1]
	}
	return append(t.Commits[:i:i], wire.Commit{Version: version, Time: t.Commits[i].Time, SchemaID: s.ID})
}

// operations maps Tarn's commit operations to Iceberg's. The default is "overwrite".
var operations = map[string]string{"create": "append", "append": "append", "alter": "append", "undrop": "append", "merge": "replace", "delete": "delete"}

func (t *Table) snapshots(commits []wire.Commit) (snapshots, log []object) {
	for i, n := range t.counts.at(commits) {
		c := commits[i]
		snapshot := object{
			"snapshot-id": c.Version, "sequence-number": c.Version, "timestamp-ms": c.Time.UnixMilli(), "schema-id": c.SchemaID,
			"manifest-list": t.Location() + "/" + t.ListName(c.Version, t.Schema(c.SchemaID)),
			"summary": map[string]string{
				"operation": cmp.Or(operations[c.Operation], "overwrite"), "added-data-files": fmt.Sprint(n.addedFiles), "added-records": fmt.Sprint(n.addedRows),
				"total-data-files": fmt.Sprint(n.files), "total-records": fmt.Sprint(n.rows),
				"total-delete-files": fmt.Sprint(n.deleteFiles), "total-position-deletes": fmt.Sprint(n.deleted), "total-equality-deletes": "0",
			},
		}
		if c.Version > 1 {
			snapshot["parent-snapshot-id"] = c.Version - 1 // also if it is not shown, so that an incremental scan fails at a gap
		}
		snapshots = append(snapshots, snapshot)
		log = append(log, object{"snapshot-id": c.Version, "timestamp-ms": c.Time.UnixMilli()})
	}
	return snapshots, log
}
