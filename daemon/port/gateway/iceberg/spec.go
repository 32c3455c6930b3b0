package iceberg

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/schema"
)

// partitionSpec is a partition key with Iceberg's ids. The schemas that have the key share it.
type partitionSpec struct {
	id          int
	fields      []partitionField
	lastFieldID int // the highest of this and all earlier specs
}

// renumberedProperty is a hidden table property. It lists the partition keys, counted from 0, in which an engine has
// given new ids to all fields. DuckDB does so, and cannot delete rows if two specs share a field id.
const renumberedProperty = "tarn.renumbered-specs"

// numberSpecs gives each schema its spec. As in Iceberg's Java library, a field or a spec that returns has its old id.
func (t *Table) numberSpecs() {
	fieldIDs := map[string]int{}
	specs := map[string]*partitionSpec{}
	lastID := firstPartitionID - 1
	renumbered := strings.Fields(t.Options.Properties[renumberedProperty])
	for i, s := range t.schemas {
		if i > 0 && !t.FormerPartitions.ChangesBetween(t.schemas[i-1].ID, s.ID) {
			s.spec = t.schemas[i-1].spec
			continue
		}
		s.spec = &partitionSpec{fields: newSpec(s.Stored, t.FormerPartitions.At(s.ID, t.PartitionBy))}
		text := jsonText(s.specFields()) // still without ids
		if old := specs[text]; old != nil {
			s.spec.id = old.id
			s.spec.lastFieldID = lastID
			for j, p := range old.fields {
				s.spec.fields[j].id = p.id
			}
			continue
		}

		if slices.Contains(renumbered, fmt.Sprint(len(t.FormerPartitions.Before(s.ID)))) {
			clear(fieldIDs)
		}
		for j, p := range s.spec.fields {
			key := fmt.Sprint(p.source(s).id, p.transform)
			if fieldIDs[key] == 0 {
				lastID++
				fieldIDs[key] = lastID
			}
			s.spec.fields[j].id = fieldIDs[key]
		}
		s.spec.lastFieldID = lastID

		s.spec.id = len(specs)
		specs[text] = s.spec
	}
}

// specFields returns the fields of the schema's spec.
func (s *Schema) specFields() []icebergfile.SpecField {
	fields := []icebergfile.SpecField{}
	for i, name := range s.partitionNames() {
		p := s.spec.fields[i]
		f := icebergfile.SpecField{ID: p.id, Name: name, Source: p.source(s).id, Transform: p.transform}
		fields = append(fields, f)
	}
	return fields
}

// partitionNames returns unique partition field names. Only an identity transform may share a column's name, and only
// it follows a renamed column.
func (s *Schema) partitionNames() (names []string) {
	for _, p := range s.spec.fields {
		name := p.name
		if p.Kind == schema.Identity {
			name = p.Name(s.Stored)
		}
		for slices.Contains(names, name) || s.hasOtherColumn(name, p.transform, p.source(s).id) {
			name += "_"
		}
		names = append(names, name)
	}
	return names
}

// hasOtherColumn reports whether a column has the name of a partition field, but not its values.
func (s *Schema) hasOtherColumn(name, transform string, source int32) bool {
	i := s.Stored.Index(name)
	return i >= 0 && (transform != "identity" || s.columns[i].id != source)
}

// specsUpTo returns the specs of the schemas up to current, by id. Engines bind all of them to the current schema, and
// join their fields in one struct. So a former field gives up a name that is in use again.
func (t *Table) specsUpTo(current *Schema) (specs []icebergfile.Spec) {
	isListed := map[int]bool{}
	owners := map[string]int{} // field ids by name
	for _, s := range slices.Backward(t.schemas) {
		if s.ID > current.ID || isListed[s.spec.id] {
			continue
		}
		isListed[s.spec.id] = true
		fields := s.specFields()
		for i := range fields {
			f := &fields[i]
			for cmp.Or(owners[f.Name], f.ID) != f.ID || current.hasOtherColumn(f.Name, f.Transform, f.Source) {
				f.Name += fmt.Sprint("_", f.ID)
			}
			owners[f.Name] = f.ID
		}
		specs = append(specs, icebergfile.Spec{ID: s.spec.id, Fields: fields})
	}
	slices.SortFunc(specs, func(a, b icebergfile.Spec) int { return cmp.Compare(a.ID, b.ID) })
	return specs
}

// setSpec selects the default spec. -1 is the last added spec.
func (o *outcome) setSpec(id int) error {
	known := o.specs
	if o.table != nil && id != -1 {
		known = append(o.table.withGapSpec(o.table.specsUpTo(o.table.current())), known...)
	}
	for _, spec := range slices.Backward(known) {
		if id == -1 || spec.ID == id {
			o.definition.Spec = spec
			o.setsSpec = true
			return nil
		}
	}
	return invalid("the table has no partition spec %d", id)
}

// withPartitionKey adds the commit's new spec, if any, to the changes of its schema: after the new columns, which it
// may use, and before the drops, which the old spec may forbid.
func (o *outcome) withPartitionKey(changes []wire.AlterTable) ([]wire.AlterTable, error) {
	current := o.table.current()
	if !o.setsSpec || slices.Equal(o.definition.Spec.Fields, current.specFields()) {
		return changes, nil
	}
	key, err := o.definition.Spec.PartitionBy(cmp.Or(o.schema, o.table.described(current)))
	if err != nil {
		return nil, err
	}
	if o.table.isRenumbered(o.definition.Spec) {
		listed := fmt.Sprint(o.table.Options.Properties[renumberedProperty], " ", len(o.table.FormerPartitions)+1)
		changes = append(changes, wire.AlterTable{Properties: wire.PropertyChanges{renumberedProperty: &listed}})
	}

	at := slices.IndexFunc(changes, func(a wire.AlterTable) bool {
		return a.Drop != "" || (a.Field != nil && a.Field.RenameTo == "")
	})
	if at < 0 {
		at = len(changes)
	}
	return slices.Insert(changes, at, wire.AlterTable{PartitionBy: key}), nil
}

// isRenumbered reports whether all fields of a spec have new ids, although an earlier spec has one of them.
func (t *Table) isRenumbered(spec icebergfile.Spec) (repeatsField bool) {
	var earlier []icebergfile.SpecField
	for _, known := range t.specsUpTo(t.current()) {
		earlier = append(earlier, known.Fields...)
	}
	for _, f := range spec.Fields {
		if f.ID <= t.current().spec.lastFieldID {
			return false
		}
		isSame := func(old icebergfile.SpecField) bool { return old.Source == f.Source && old.Transform == f.Transform }
		repeatsField = repeatsField || slices.ContainsFunc(earlier, isSame)
	}
	return repeatsField
}
