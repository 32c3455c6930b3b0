package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// CommitRequest is the body of updateTable. Source: Iceberg's rest-catalog-open-api.yaml, version 1.10.
type CommitRequest struct {
	Requirements []requirement `json:"requirements"`
	Updates      []update      `json:"updates"`
}

// update has the fields of all kinds of TableUpdate.
type update struct {
	Action   string             `json:"action"`
	UUID     string             `json:"uuid"`
	Format   int                `json:"format-version"`
	Location string             `json:"location"`
	Schema   icebergfile.Schema `json:"schema"`
	SchemaID int                `json:"schema-id"`
	Spec     icebergfile.Spec   `json:"spec"`
	SpecID   int                `json:"spec-id"`
	Order    sortOrder          `json:"sort-order"`
	Snapshot snapshot           `json:"snapshot"`
	Ref      string             `json:"ref-name"`
	RefTo    int64              `json:"snapshot-id"`
	Updates  wire.Properties    `json:"updates"`
	Removals []string           `json:"removals"`
}

// ReadFile returns the content of a manifest or manifest list.
type ReadFile func(url string) ([]byte, error)

// Change is a commit in Tarn's terms.
type Change struct {
	wire.IcebergChange
	IsRepeated bool // the table already has the commit's snapshot
}

// IsEmpty reports whether the commit has nothing for the node to change or to check.
func (c Change) IsEmpty() bool {
	return c.Create == nil && c.Alter == nil && c.Write == nil && c.Rollback == nil && c.Asserted == 0
}

// outcome is the net effect of a commit's updates.
type outcome struct {
	table      *Table // nil: the commit creates it
	definition CreateRequest
	schemas    []icebergfile.Schema // that the commit adds
	schema     *icebergfile.Schema  // the new current schema; nil: no change
	specs      []icebergfile.Spec   // that the commit adds
	setsSpec   bool                 // definition.Spec is the new default spec
	properties wire.PropertyChanges
	snapshots  []snapshot // that the commit adds
	main       int64      // the new snapshot of the branch main; 0: no change
	isReset    bool       // the branch main is set before the first new snapshot
}

// upkeep has the updates without an effect, because Tarn computes statistics itself, and its retention decides which
// versions remain.
var upkeep = []string{
	"remove-snapshots", "remove-schemas", "remove-partition-specs", "set-statistics", "remove-statistics",
	"set-partition-statistics", "remove-partition-statistics",
}

func (r CommitRequest) outcome(t *Table) (*outcome, error) {
	o := &outcome{table: t, properties: wire.PropertyChanges{}}
	if slices.ContainsFunc(r.Updates, func(u update) bool {
		return u.Action == "remove-snapshot-ref" && u.Ref == "main"
	}) {
		return nil, errReplace
	}
	for _, u := range r.Updates {
		if err := o.apply(u); err != nil {
			return nil, err
		}
	}
	for name, value := range o.properties {
		if value != nil {
			if err := checkProperty(name, *value); err != nil {
				return nil, err
			}
		}
	}
	return o, o.checkUpgrade()
}

// checkUpgrade rejects a lower format version, and omits the current version from the changes.
func (o *outcome) checkUpgrade() error {
	format := o.properties[formatProperty]
	if format == nil || o.table == nil {
		return nil
	}
	switch current := fmt.Sprint(o.table.format(o.table.current())); {
	case *format < current:
		return invalid("table %q cannot be downgraded from format version %s to %s", o.table.Name, current, *format)
	case *format == current:
		delete(o.properties, formatProperty)
	}
	return nil
}

func (o *outcome) apply(u update) error {
	switch u.Action {
	case "add-schema":
		o.schemas = append(o.schemas, u.Schema)
	case "set-current-schema":
		return o.setSchema(u.SchemaID)
	case "add-spec":
		o.specs = append(o.specs, u.Spec)
	case "set-default-spec":
		return o.setSpec(u.SpecID)
	case "upgrade-format-version":
		o.properties[formatProperty] = new(fmt.Sprint(u.Format))
	case "set-properties", "remove-properties":
		for name, value := range u.Updates {
			o.properties[name] = &value
		}
		for _, name := range slices.DeleteFunc(u.Removals, func(name string) bool { return name == formatProperty }) {
			o.properties[name] = nil
		}
	case "add-snapshot":
		o.snapshots = append(o.snapshots, u.Snapshot)
	case "set-snapshot-ref", "remove-snapshot-ref":
		return o.setRef(u)
	default:
		return o.define(u)
	}
	return nil
}

// define applies an update that is possible only for a new table.
func (o *outcome) define(u update) error {
	t := o.table
	switch {
	case slices.Contains(upkeep, u.Action):
	case u.Action == "assign-uuid" && (t == nil || u.UUID == t.uuid()):
	case u.Action == "set-location" && (t == nil || u.Location == t.Location()):
		o.definition.Location = u.Location
	case u.Action == "set-location":
		return unsupported("changing the location of a table, because it stores all tables on its own disks")
	case (u.Action == "add-sort-order" || u.Action == "set-default-sort-order") && t != nil:
		return unsupported("changing the sort order of a table; copy it with CREATE TABLE … AS SELECT")
	case u.Action == "add-sort-order":
		o.definition.Order = u.Order
	case u.Action != "set-default-sort-order":
		return unsupported("the table update %.80s", u.Action)
	}
	return nil
}

func (o *outcome) setRef(u update) error {
	if u.Ref != "main" {
		return unsupported("branches and tags, such as %.80q; a clone is the closest feature: tarn table clone", u.Ref)
	}
	o.main = u.RefTo
	o.isReset = o.isReset || o.snapshots == nil
	return nil
}

var errReplace = unsupported(
	"replacing a table through Iceberg; use INSERT OVERWRITE, or drop the table and create it again",
)

// setSchema selects the current schema. -1 is the last added schema.
func (o *outcome) setSchema(id int) error {
	for i, s := range slices.Backward(o.schemas) {
		if id == -1 || s.ID == id {
			o.schema = &o.schemas[i]
			return nil
		}
	}
	for i := 0; o.table != nil && i < len(o.table.schemas); i++ {
		if s := o.table.schemas[i]; icebergID(s.ID) == id {
			o.schema = o.table.described(s)
			return nil
		}
	}
	return invalid("the table has no schema %d", id)
}

// described returns a schema as engines see it.
func (t *Table) described(s *Schema) (d *icebergfile.Schema) {
	if err := json.Unmarshal([]byte(jsonText(t.schemaJSON(s))), &d); err != nil {
		panic("BUG: " + err.Error())
	}
	return d
}

// Creates reports whether the commit creates a staged table.
func (r CommitRequest) Creates() bool {
	return slices.ContainsFunc(r.Requirements, func(q requirement) bool { return q.Type == "assert-create" })
}

// Create translates a commit for which Creates is true.
func (r CommitRequest) Create(bucket, name string, read ReadFile) (c Change, _ error) {
	o, err := r.outcome(nil)
	if err != nil {
		return c, err
	}
	if o.schema == nil {
		return c, invalid("the commit creates a table without a current schema")
	}
	o.definition.Schema = *o.schema
	o.definition.Properties = wire.Properties{}.With(o.properties)
	maps.DeleteFunc(o.definition.Properties, func(name, value string) bool {
		return value != "" && defaultProperties[name] == value
	})
	c.IcebergChange, err = o.definition.Definition(bucket, name)
	if err != nil {
		return c, err
	}

	if id, _, isStaged := wire.SplitIcebergURL(o.definition.Location + "/"); isStaged {
		c.Table = id
	}
	c.Write, err = o.write(read)
	return c, err
}

// Change translates a commit to the table. The error is fault.Conflict if the engine should load the table and try
// again.
func (t *Table) Change(r CommitRequest, read ReadFile) (c Change, _ error) {
	c.IcebergChange = wire.IcebergChange{Name: t.Name, Table: t.Table}
	o, err := r.outcome(t)
	c.IsRepeated = err == nil && o.isCommitted()
	if err != nil || c.IsRepeated {
		return c, err
	}
	start := o.rollbackTarget(r.Requirements)
	if err := r.check(t, start != 0); err != nil {
		return c, err
	}
	c.Asserted, err = r.assertedVersion(t)
	if err != nil {
		return c, err
	}
	c.Rollback, err = t.rollback(start)
	if err != nil {
		return c, err
	}

	if o.schema != nil {
		c.Alter, err = t.alterations(o.schema, max(t.current().Format, formatOf(wire.Properties{}.With(o.properties))))
		if err != nil {
			return c, err
		}
	}
	c.Alter, err = o.withPartitionKey(c.Alter)
	if err != nil {
		return c, err
	}
	c.Alter = append(c.Alter, o.propertyChanges()...)
	c.Write, err = o.write(read)
	if c.Write != nil && c.Rollback != nil {
		c.Write.Parent = c.Rollback.From + 1
	}
	if o.schema != nil || o.setsSpec || c.Write != nil {
		c.Schema = t.current().ID
	}
	return c, err
}

// isCommitted reports whether the table has the commit's snapshot, so that the request is a repetition.
func (o *outcome) isCommitted() bool {
	version, found := o.table.versionOf(o.main)
	return o.snapshots != nil && found && o.table.SnapshotIDs[version] == o.main
}

// rollbackTarget returns the snapshot to which the commit resets the branch main before it adds snapshots, or 0.
func (o *outcome) rollbackTarget(requirements []requirement) int64 {
	if o.snapshots == nil {
		return o.main
	}
	parent := o.snapshots[0].Parent
	isOther := func(q requirement) bool { return q.Ref == "main" && q.Snapshot != nil && *q.Snapshot != parent }
	if o.isReset || slices.ContainsFunc(requirements, isOther) {
		return parent
	}
	return 0
}

// rollback returns nil for the snapshot 0 and for the current snapshot.
func (t *Table) rollback(snapshot int64) (*wire.IcebergRollback, error) {
	if snapshot == 0 || snapshot == t.SnapshotID(t.Newest()) {
		return nil, nil
	}
	version, found := t.versionOf(snapshot)
	if !found {
		return nil, invalid("table %q does not retain the snapshot %d", t.Name, snapshot)
	}
	return &wire.IcebergRollback{From: t.Newest(), To: version}, nil
}

func (o *outcome) propertyChanges() (all []wire.AlterTable) {
	changes := maps.Clone(o.properties)
	if comment, isChanged := changes[commentProperty]; isChanged {
		all = append(all, wire.AlterTable{Comment: cmp.Or(comment, new(""))})
	}
	delete(changes, commentProperty)
	delete(changes, orderProperty)
	delete(changes, idsProperty)
	delete(changes, renumberedProperty)
	if len(changes) > 0 {
		all = append(all, wire.AlterTable{Properties: changes})
	}
	return all
}

// requirement has the fields of all kinds of TableRequirement.
type requirement struct {
	Type          string `json:"type"`
	UUID          string `json:"uuid"`
	Ref           string `json:"ref"`
	Snapshot      *int64 `json:"snapshot-id"`
	LastField     int32  `json:"last-assigned-field-id"`
	Schema        int    `json:"current-schema-id"`
	LastPartition int    `json:"last-assigned-partition-id"`
	Spec          int    `json:"default-spec-id"`
	Order         int    `json:"default-sort-order-id"`
}

// assertedVersion returns the oldest version that the commit requires as the head of the branch main, or 0.
func (r CommitRequest) assertedVersion(t *Table) (oldest int64, _ error) {
	for _, q := range r.Requirements {
		if q.Type != "assert-ref-snapshot-id" || q.Ref != "main" || q.Snapshot == nil {
			continue
		}
		version, err := t.baseVersion(*q.Snapshot)
		if err != nil {
			return 0, err
		}
		if oldest == 0 || version < oldest {
			oldest = version
		}
	}
	return oldest, nil
}

// baseVersion returns the version of a snapshot on which a commit depends, or fault.Conflict if it has expired.
func (t *Table) baseVersion(snapshot int64) (int64, error) {
	version, found := t.versionOf(snapshot)
	if !found {
		return 0, fault.Errorf(fault.Conflict,
			"Requirement failed: branch main has changed: table %q no longer has the snapshot %d", t.Name, snapshot)
	}
	return version, nil
}

// check verifies the requirements. A rollback needs the branch main to be unchanged. Other commits may follow native
// commits and merges, so the node checks their snapshot; see wire.IcebergChange.Asserted.
func (r CommitRequest) check(t *Table, isRollback bool) error {
	s := t.current()
	for _, q := range r.Requirements {
		isOnMain := q.Snapshot != nil && (!isRollback || *q.Snapshot == t.SnapshotID(t.Newest()))
		c, known := map[string]struct {
			holds   bool
			failure string
		}{
			"assert-table-uuid": {strings.EqualFold(q.UUID, t.uuid()), "UUID does not match"},
			"assert-ref-snapshot-id": {
				(q.Ref == "main" && isOnMain) || (q.Ref != "main" && q.Snapshot == nil),
				"branch " + q.Ref + " has changed",
			},
			"assert-last-assigned-field-id": {q.LastField == s.lastID, "last assigned field id changed"},
			"assert-current-schema-id":      {q.Schema == icebergID(s.ID), "current schema changed"},
			"assert-last-assigned-partition-id": {
				q.LastPartition == s.spec.lastFieldID, "last assigned partition id changed",
			},
			"assert-default-spec-id":       {q.Spec == s.spec.id, "default partition spec changed"},
			"assert-default-sort-order-id": {q.Order == t.sortOrder(s).ID, "default sort order changed"},
		}[q.Type]
		switch {
		case !known:
			return invalid("the requirement %.80q is unknown", q.Type)
		case !c.holds:
			return fault.Errorf(fault.Conflict, "Requirement failed: %.100s in table %q", c.failure, t.Name)
		}
	}
	return nil
}
