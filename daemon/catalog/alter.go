package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/schema"
)

// alterTable changes the schema, the options or the name in one step, which makes a new version. Segments are
// not rewritten: columns are read by field id, a column that a segment lacks reads as null, and
// values of an older type are converted.
func (s *State) alterTable(a wire.AlterTable) (Result, error) {
	if v, isView := s.views.Get(a.Name); isView && a == (wire.AlterTable{Name: a.Name, RenameTo: a.RenameTo}) {
		return s.renameView(v, a.RenameTo)
	}
	old, err := s.tableNamed(a.Name)
	if err != nil {
		return Result{}, err
	}
	if n := changes(a); n != 1 {
		return Result{}, fault.Errorf(fault.InvalidArgument, "ALTER of table %q has %d changes; want 1", a.Name, n)
	}

	if a.Drop != "" {
		if err := old.checkHeldColumn(s.time, a.Drop); err != nil {
			return Result{}, err
		}
	}

	t := *old
	c := Commit{Operation: "alter", SchemaID: t.lastCommit().SchemaID}
	switch {
	case a.Options != nil:
		c.Detail = "options"
		err = t.alterOptions(a)
		if err == nil {
			err = s.checkPolicy(&t)
		}
		c.SchemaID = t.lastSchema()
	case a.RenameTo != "":
		c.Detail, err = s.renameTable(&t, a.RenameTo)
	default:
		c.Detail, err = t.alterSchema(a)
		c.SchemaID++
	}

	if err != nil {
		return Result{}, err
	}

	return s.commitTo(&t, c), nil
}

func (t *table) alterOptions(a wire.AlterTable) (err error) {
	before := t.options.PrimaryKey
	t.options, err = resolveIndexes(t.newest.Schema, MergeOptions(t.options, *a.Options))
	if err != nil {
		return err
	}
	if !slices.Equal(before, t.options.PrimaryKey) {
		if err := t.alterKey(Version(a.KeysAt)); err != nil {
			return err
		}
	}
	return checkOptions(t.options)
}

// changes counts the changes of a request.
func changes(a wire.AlterTable) int {
	n := 0
	for _, set := range []bool{a.Add != nil, a.Drop != "", a.Rename != nil, a.Widen != nil, a.Options != nil, a.RenameTo != ""} {
		if set {
			n++
		}
	}
	return n
}

// alterSchema adds the next schema to t, which must be a copy. It returns a description of the
// change for the history.
func (t *table) alterSchema(a wire.AlterTable) (string, error) {
	current := t.newest.Schema
	next := &schema.Schema{ID: current.ID + 1, Fields: slices.Clone(current.Fields)}
	detail, err := t.evolve(next, a)
	if err != nil {
		return "", err
	}
	if err := next.Validate(); err != nil {
		return "", invalid(fmt.Errorf("table %q: %w", t.name, err))
	}
	if err := checkPartitionNames(next, t.partition); err != nil {
		return "", err
	}
	if _, err := resolveIndexes(next, t.options); err != nil { // for example after a change of a type
		return "", err
	}
	t.schemas = maps.Clone(t.schemas)
	t.schemas[next.ID] = next
	return detail, nil
}

// evolve changes the fields of next.
func (t *table) evolve(next *schema.Schema, a wire.AlterTable) (string, error) {
	switch {
	case a.Add != nil:
		return t.addColumn(next, *a.Add)
	case a.Drop != "":
		return t.dropColumn(next, a.Drop)
	case a.Rename != nil:
		return t.renameColumn(next, *a.Rename)
	}
	return t.widenColumn(next, *a.Widen)
}

func (t *table) addColumn(next *schema.Schema, f schema.Field) (string, error) {
	if err := checkType(f); err != nil {
		return "", err
	}
	if !f.Nullable {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q must be nullable, because existing rows have no value for it", t.name, f.Name)
	}
	if t.lastField+1 == ArrivalField {
		return "", fault.Errorf(fault.LimitExceeded, "table %q: all field ids have been used up", t.name)
	}
	t.lastField++
	f.ID = t.lastField
	next.Fields = append(next.Fields, f)
	return fmt.Sprintf("add %s %s", f.Name, schema.TypeText(f.Type)), nil
}

func (t *table) dropColumn(next *schema.Schema, column string) (string, error) {
	i, err := t.column(next, column)
	if err != nil {
		return "", err
	}
	f := next.Fields[i]
	if use := t.useOf(next, f.ID); use != "" {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be dropped: %s", t.name, f.Name, use)
	}
	if len(next.Fields) == 1 {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be dropped: it is the last one", t.name, f.Name).
			WithHint("tarn table drop %s", t.name)
	}
	next.Fields = slices.Delete(next.Fields, i, i+1)
	t.options = renameIndexed(t.options, f.Name, "")
	return "drop " + f.Name, nil
}

// useOf returns why the table needs a field, or "".
func (t *table) useOf(s *schema.Schema, id int32) string {
	for _, p := range t.partition {
		if p.FieldID == id {
			return "the table is partitioned by " + p.Text(s)
		}
	}
	for _, k := range t.sort {
		if k.FieldID == id {
			return "the table is sorted by it"
		}
	}
	if slices.Contains(t.options.PrimaryKey, s.Fields[s.ByID(id)].Name) {
		return "it is in the primary key"
	}
	if t.options.SequenceBy == s.Fields[s.ByID(id)].Name {
		return "it says which row of a primary key is the newest"
	}
	if p := PolicyOf(t.options); p != nil && p.By == s.Fields[s.ByID(id)].Name {
		return "the storage policy needs it"
	}
	return ""
}

func (t *table) renameColumn(next *schema.Schema, r wire.Rename) (string, error) {
	i, err := t.column(next, r.From)
	if err != nil {
		return "", err
	}
	from := next.Fields[i].Name
	if from == r.To {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q has that name already", t.name, r.To)
	}
	next.Fields[i].Name = r.To
	t.options = renameIndexed(t.options, from, r.To)
	return fmt.Sprintf("rename %s to %s", from, r.To), nil
}

func (t *table) column(s *schema.Schema, name string) (int, error) {
	i := s.Index(name)
	if i < 0 {
		return 0, noColumn(s, fmt.Sprintf("table %q", t.name), name)
	}
	return i, nil
}

// A column can get any type that holds all its values exactly. Some types hold only a range, as
// float64 holds the integers up to 2^53. Then the zone maps of the live segments must prove that
// all values are in the range; they are also checked when a segment with the older type is
// committed later.

// widenColumn changes the type of a column of next.
func (t *table) widenColumn(next *schema.Schema, w wire.Widen) (string, error) {
	i, err := t.column(next, w.Column)
	if err != nil {
		return "", err
	}
	to, err := schema.ParseType(w.Type)
	if err != nil {
		return "", invalid(err)
	}
	f := &next.Fields[i]
	if w.Exact && slices.Contains(t.options.Noncanonical, f.Name) && schema.BecomesText(f.Type, to, func(arrow.DataType) bool { return true }) {
		return "", fault.Errorf(fault.SchemaMismatch, "table %q: column %q does not become text by itself, because a file had integers such as 17850.0 in it, which would be 17850", t.name, f.Name).
			WithHint("to make it text all the same: tarn table alter %s widen %s '%s'", t.name, f.Name, schema.TypeText(to))
	}
	if err := t.checkWiden(next, *f, to); err != nil {
		return "", err
	}
	f.Type = to
	return fmt.Sprintf("widen %s to %s", f.Name, schema.TypeText(to)), nil
}

// checkWiden rejects a type that does not hold all values of a column, or that would change the
// partitions or the order of its rows.
func (t *table) checkWiden(s *schema.Schema, f schema.Field, to arrow.DataType) error {
	reject := func(code fault.Code, reason string) *fault.Error {
		return fault.Errorf(code, "table %q: column %q cannot go from %s to %s: %s", t.name, f.Name, schema.TypeText(f.Type), schema.TypeText(to), reason)
	}
	if schema.Widens(f.Type, to) {
		return nil
	}

	partitioned := slices.ContainsFunc(t.partition, func(p schema.Transform) bool { return p.FieldID == f.ID })
	sorted := slices.ContainsFunc(t.sort, func(k schema.SortKey) bool { return k.FieldID == f.ID })
	switch {
	case arrow.TypeEqual(f.Type, to):
		return reject(fault.InvalidArgument, "it has this type already")
	case schema.Converts(f.Type, to) == schema.NoValues:
		return reject(fault.InvalidArgument, "not all values would stay the same").
			WithHint("numbers can get more digits, times a finer unit, structs more fields, and every scalar can become a string")
	case partitioned:
		return reject(fault.InvalidArgument, t.useOf(s, f.ID)).WithHint("integers can get more bits, and decimals more digits at the same scale")
	case sorted && !schema.KeepsOrder(f.Type, to):
		return reject(fault.InvalidArgument, t.useOf(s, f.ID)+", and the order would change")
	}

	if err := t.proveFit(f, to); err != nil {
		return reject(fault.InvalidArgument, err.Error()).WithHint("tarn table alter %s widen %s '%s'", t.name, f.Name, schema.TypeText(roomyType(f.Type, to)))
	}
	return nil
}

// proveFit checks by zone maps that a type holds all values of a column.
func (t *table) proveFit(f schema.Field, to arrow.DataType) error {
	if schema.Converts(f.Type, to) == schema.AllValues {
		return nil
	}

	zones := map[int]index.Zone{} // by schema
	for seg := range t.live.All() {
		zones[seg.SchemaID] = zones[seg.SchemaID].Merge(zoneOf(seg, f.ID))
	}

	for _, id := range slices.Sorted(maps.Keys(zones)) {
		types := t.typesSince(id, t.newest.Schema.ID, f.ID)
		if len(types) == 0 { // the column is younger
			continue
		}
		if _, err := index.ConvertZone(zones[id], append(types, to)...); err != nil {
			return err
		}
	}
	return nil
}

// zoneOf returns the zone map of a column in a segment. An unknown one has no bounds.
func zoneOf(seg *Segment, field int32) index.Zone {
	if z, ok := seg.Zones.Of(field); ok {
		return z
	}
	return index.Zone{Rows: seg.Rows}
}

// roomyType returns a type like to that holds all values of from.
func roomyType(from, to arrow.DataType) arrow.DataType {
	scale := int32(0)
	if d, ok := to.(*arrow.Decimal128Type); ok {
		scale = d.Scale
	}
	for precision := scale + 1; precision <= 38; precision++ {
		t := &arrow.Decimal128Type{Precision: precision, Scale: scale}
		if schema.Converts(from, t) == schema.AllValues {
			return t
		}
	}
	return arrow.BinaryTypes.String
}

// TypesSince returns the types that a column has had since a schema, without repetition. The last
// one is the current type. It is empty if the column is not part of the table any more.
func (t *Snapshot) TypesSince(schemaID int, field int32) []arrow.DataType {
	return typesBetween(t.Schemas, schemaID, t.Schema.ID, field)
}

func (t *table) typesSince(schemaID, upTo int, field int32) []arrow.DataType {
	return typesBetween(t.schemas, schemaID, upTo, field)
}

func typesBetween(schemas map[int]*schema.Schema, first, last int, field int32) []arrow.DataType {
	var types []arrow.DataType
	for _, id := range slices.Sorted(maps.Keys(schemas)) {
		i := schemas[id].ByID(field)
		if id < first || id > last || i < 0 {
			continue
		}
		now := schemas[id].Fields[i].Type
		if n := len(types); n == 0 || !arrow.TypeEqual(types[n-1], now) {
			types = append(types, now)
		}
	}
	return types
}

// checkOlder rejects a segment with an older schema if a column has a type by now that does not hold
// all its values. newest is the id of the current schema.
func (t *table) checkOlder(seg *Segment, newest int) error {
	written := t.schemas[seg.SchemaID]
	if seg.SchemaID == newest || written == nil {
		return nil
	}
	for _, f := range written.Fields {
		types := doubtful(t.typesSince(seg.SchemaID, newest, f.ID))
		if len(types) == 0 {
			continue
		}
		if _, err := index.ConvertZone(zoneOf(seg, f.ID), types...); err != nil {
			return fmt.Errorf("column %q is %s now: %w", f.Name, schema.TypeText(types[len(types)-1]), err)
		}
	}
	return nil
}

// doubtful returns types up to the last one that does not hold all values of the type before, or
// nil if each does.
func doubtful(types []arrow.DataType) []arrow.DataType {
	for i := len(types) - 1; i > 0; i-- {
		if schema.Converts(types[i-1], types[i]) != schema.AllValues {
			return types[:i+1]
		}
	}
	return nil
}
