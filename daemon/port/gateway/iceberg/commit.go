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
	"github.com/tarnlake/tarn/internal/naming"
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
	OrderID  int                `json:"sort-order-id"`
	Removed  []int64            `json:"snapshot-ids"`

	RefType        string `json:"type"`
	MaxRefAge      int64  `json:"max-ref-age-ms"`
	MaxSnapshotAge int64  `json:"max-snapshot-age-ms"`
	MinSnapshots   int64  `json:"min-snapshots-to-keep"`
}

// ReadFile returns the content of a manifest or manifest list.
type ReadFile func(url string) ([]byte, error)

// Change is a commit in Tarn's terms.
type Change struct {
	wire.IcebergChange
	IsRepeated bool   // the table already has the commit's snapshot
	FormerUUID string // of the table that Create replaces
}

// IsEmpty reports whether the commit has nothing for the node to change or to check.
func (c Change) IsEmpty() bool {
	changes := len(c.Alter) + len(c.Writes) + len(c.Tags) + len(c.Expire)
	return changes == 0 && c.Create == nil && c.Rollback == nil && c.Asserted == 0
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
	snapshots  []snapshot         // that the commit adds
	main       int64              // the new snapshot of the branch main; 0: no change
	isReset    bool               // the branch main is set before the first new snapshot
	isReplace  bool               // the branch main is removed; see replace.go
	order      sortOrder          // the last that the commit adds
	tags       map[string]*update // by name; nil: it is removed
	removed    map[int64]bool     // snapshot ids
}

// upkeep has the updates without an effect, because Tarn computes statistics itself, and keeps all schemas and specs.
var upkeep = []string{
	"remove-schemas", "remove-partition-specs", "set-statistics", "remove-statistics",
	"set-partition-statistics", "remove-partition-statistics",
}

func (r CommitRequest) outcome(t *Table) (*outcome, error) {
	o := &outcome{table: t, properties: wire.PropertyChanges{}, tags: map[string]*update{}, removed: map[int64]bool{}}
	if t != nil {
		o.definition.Order = t.sortOrder(t.current())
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
	o.isReplace = o.isReplace || (t != nil && r.replacesWithoutBranch(o))
	if err := o.checkRefs(); err != nil {
		return nil, err
	}
	return o, o.checkUpgrade()
}

// format returns the Schema.Format of an existing table after the commit.
func (o *outcome) format() int {
	return max(o.table.current().Format, formatOf(wire.Properties{}.With(o.properties)))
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
	case "set-snapshot-ref":
		return o.setRef(u)
	case "remove-snapshot-ref":
		o.removeRef(u.Ref)
	case "remove-snapshots":
		for _, id := range u.Removed {
			o.removed[id] = true
		}
	case "add-sort-order":
		o.order = u.Order
	case "set-default-sort-order":
		return o.setOrder(u.OrderID)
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
	default:
		return unsupported("the table update %.80s", u.Action)
	}
	return nil
}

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
	return o.create(bucket, name, nil, read)
}

// create returns the change for a new table, whose properties begin as inherited.
func (o *outcome) create(bucket, name string, inherited wire.Properties, read ReadFile) (c Change, err error) {
	o.definition.Schema = *o.schema
	o.definition.Properties = inherited.With(o.properties)
	maps.DeleteFunc(o.definition.Properties, func(name, value string) bool {
		return value != "" && defaultProperties[name] == value
	})
	c.IcebergChange, err = o.definition.Definition(bucket, name)
	if err != nil {
		return c, err
	}

	if id, _, isStaged := naming.SplitIcebergURL(o.definition.Location + "/"); isStaged {
		c.Table = id
	}
	c.Writes, err = o.writes(read)
	return c, err
}

// Change translates a commit to the table. The error is fault.Conflict if the engine should load the table and try
// again.
func (t *Table) Change(r CommitRequest, read ReadFile) (c Change, _ error) {
	c.IcebergChange = wire.IcebergChange{Name: t.Name, Table: t.Table}
	c.IsRepeated = r.isCommitted(t)
	if c.IsRepeated {
		return c, nil
	}
	o, err := r.outcome(t)
	if err != nil {
		return c, err
	}
	start := o.rollbackTarget(r.Requirements)
	if err := r.check(t, start != 0); err != nil {
		return c, err
	}
	asserted, err := r.assertedVersion(t)
	if err != nil {
		return c, err
	}
	if o.needsNewTable() {
		c, err = o.replacement(read)
	} else {
		c.IcebergChange, err = o.change(start, read)
	}
	c.Asserted = asserted
	return c, err
}

// change returns the change of an existing table. start is the result of rollbackTarget.
func (o *outcome) change(start int64, read ReadFile) (c wire.IcebergChange, err error) {
	t := o.table
	c = wire.IcebergChange{Name: t.Name, Table: t.Table, Expire: o.expiredVersions()}
	if o.changesOrder() {
		return c, unsupported("changing the sort order through Iceberg; run ALTER TABLE … SET SORTED BY in Tarn")
	}
	c.Rollback, err = t.rollback(start)
	if err != nil {
		return c, err
	}
	c.Tags, err = o.tagChanges()
	if err != nil {
		return c, err
	}

	if o.schema != nil {
		c.Alter, err = t.alterations(o.schema, o.format())
		if err != nil {
			return c, err
		}
	}
	c.Alter, err = o.withPartitionKey(c.Alter)
	if err != nil {
		return c, err
	}
	c.Alter = append(c.Alter, o.propertyChanges()...)

	c.Writes, err = o.writes(read)
	if err != nil {
		return c, err
	}
	if o.isReplace && o.main == 0 && t.headAt(t.Newest()) != 0 {
		c.Writes = []wire.IcebergWrite{t.emptyRoot()}
	}
	if c.Rollback != nil {
		for i := range c.Writes {
			c.Writes[i].Parent = c.Rollback.From + 1
		}
	}
	if o.schema != nil || o.setsSpec || c.Writes != nil {
		c.Schema = t.current().ID
	}
	return c, nil
}

// isCommitted reports whether the table has the commit's snapshot, so that the request is a repetition.
func (r CommitRequest) isCommitted(t *Table) bool {
	for _, u := range slices.Backward(r.Updates) {
		if u.Action == "add-snapshot" {
			version, found := t.versionOf(u.Snapshot.ID ^ t.idMask())
			return found && t.SnapshotIDs[version] == u.Snapshot.ID
		}
	}
	return false
}

// rollbackTarget returns the snapshot to which the commit resets the branch main before it adds snapshots, or 0.
func (o *outcome) rollbackTarget(requirements []requirement) int64 {
	if o.snapshots == nil {
		return o.main
	}
	parent := o.snapshots[0].Parent
	isOther := func(q requirement) bool { return q.Ref == mainBranch && q.Snapshot != nil && *q.Snapshot != parent }
	if o.isReset || slices.ContainsFunc(requirements, isOther) {
		return parent
	}
	return 0
}

// rollback returns nil for the snapshot 0 and for the current snapshot.
func (t *Table) rollback(snapshot int64) (*wire.IcebergRollback, error) {
	if snapshot == 0 || snapshot == t.currentID(t.Newest()) {
		return nil, nil
	}
	version, err := t.readableVersion(snapshot)
	if err != nil {
		return nil, err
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
		if q.Type != "assert-ref-snapshot-id" || q.Ref != mainBranch {
			continue
		}
		if q.Snapshot == nil {
			return t.Newest(), nil // the table has no snapshot; see refHolds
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

// baseVersion returns the last version at which a snapshot was current, or fault.Conflict if it has expired.
func (t *Table) baseVersion(snapshot int64) (int64, error) {
	version, found := t.versionOf(snapshot)
	if !found {
		return 0, fault.Errorf(fault.Conflict,
			"Requirement failed: branch main has changed: table %q no longer has the snapshot %d", t.Name, snapshot)
	}
	for i := len(t.Commits) - 1; i >= 0 && t.Commits[i].Version > version; i-- {
		if c := t.Commits[i]; c.AddsNoSnapshot && t.headAt(c.Version) == version {
			return c.Version, nil
		}
	}
	return version, nil
}

// refHolds checks assert-ref-snapshot-id. A rollback needs the rows of the branch main to be unchanged. Other commits
// may follow native commits, so the node checks their snapshot; see wire.IcebergChange.Asserted.
func (t *Table) refHolds(q requirement, ref refJSON, isRollback bool) bool {
	switch {
	case q.Snapshot == nil:
		return ref.ID == 0
	case q.Ref != mainBranch:
		return ref.ID == *q.Snapshot
	case isRollback:
		version, err := t.baseVersion(*q.Snapshot)
		return err == nil && version >= t.lastRowChange()
	}
	return true
}

// check verifies the requirements.
func (r CommitRequest) check(t *Table, isRollback bool) error {
	s := t.current()
	refs := t.refsAt(t.Newest())
	for _, q := range r.Requirements {
		c, known := map[string]struct {
			holds   bool
			failure string
		}{
			"assert-table-uuid": {strings.EqualFold(q.UUID, t.uuid()), "UUID does not match"},
			"assert-ref-snapshot-id": {
				t.refHolds(q, refs[q.Ref], isRollback),
				cmp.Or(refs[q.Ref].Type, "branch") + " " + q.Ref + " has changed",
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
