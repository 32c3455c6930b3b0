package iceberg

import (
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/schema"
)

// evolution collects the changes that turn the current schema into an engine's new schema. Columns are matched by field
// id.
type evolution struct {
	current   *Schema
	old, next *icebergfile.Schema
	format    int // after the commit
	changes   []wire.AlterTable
	added     []int32 // field ids, in the order of the changes
}

func (e *evolution) alter(a wire.AlterTable) { e.changes = append(e.changes, a) }

// alterations returns the changes from the current schema to next.
func (t *Table) alterations(next *icebergfile.Schema, format int) ([]wire.AlterTable, error) {
	e := &evolution{current: t.current(), old: t.described(t.current()), next: next, format: format}
	key, err := next.PrimaryKey()
	if err != nil {
		return nil, err
	}
	changesKey := !hasSameKey(e.old, next)
	if changesKey && e.old.Identifiers != nil {
		e.alter(wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: []string{}}})
	}

	e.rename(nil, e.old.Fields, next.Fields)
	for i := range e.old.Fields {
		if err := e.changeColumn(i); err != nil {
			return nil, err
		}
	}
	if err := e.addColumns(); err != nil {
		return nil, err
	}
	e.drop(nil, e.old.Fields, next.Fields)
	e.moveColumns()

	if changesKey && key != nil {
		e.alter(wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: key}})
	}
	err = e.keepIDs()
	return e.changes, err
}

func hasSameKey(a, b *icebergfile.Schema) bool {
	return slices.Equal(slices.Sorted(slices.Values(a.Identifiers)), slices.Sorted(slices.Values(b.Identifiers)))
}

// keepIDs gives the new fields the ids that they have in next.
func (e *evolution) keepIDs() error {
	chosen, err := e.current.choices(e.added)
	if err == nil && !maps.Equal(chosen, e.current.chosen) {
		e.alter(wire.AlterTable{Properties: wire.PropertyChanges{idsProperty: new(jsonText(chosen))}})
	}
	return err
}

// rename gives the remaining fields among siblings their new names, at any depth. A field whose name passes to another
// field gets a temporary name first. path leads to the siblings.
func (e *evolution) rename(path []string, old, next []icebergfile.Field) {
	to := func(f *icebergfile.Field, name string) {
		if path == nil {
			e.alter(wire.AlterTable{Rename: &wire.Rename{From: f.Name, To: name}})
		} else {
			e.alter(wire.AlterTable{Field: fieldAt(path, f.Name, name)})
		}
		f.Name = name
	}
	for i, f := range old {
		if slices.ContainsFunc(next, func(other icebergfile.Field) bool {
			return other.ID != f.ID && ident.Equal(other.Name, f.Name)
		}) {
			to(&old[i], fmt.Sprint("former_field_", f.ID))
		}
	}
	for i, f := range old {
		if same := icebergfile.Find(next, f.ID); same != nil {
			if same.Name != f.Name {
				to(&old[i], same.Name)
			}
			e.rename(append(slices.Clip(path), same.Name), f.Type.Children, same.Type.Children)
		}
	}
}

// drop removes the siblings that next lacks, at any depth.
func (e *evolution) drop(path []string, old, next []icebergfile.Field) {
	for _, f := range old {
		switch same := icebergfile.Find(next, f.ID); {
		case same != nil:
			e.drop(append(slices.Clip(path), f.Name), f.Type.Children, same.Type.Children)
		case path == nil:
			e.alter(wire.AlterTable{Drop: f.Name})
		default:
			e.alter(wire.AlterTable{Field: fieldAt(path, f.Name, "")})
		}
	}
}

func fieldAt(parent []string, name, renameTo string) *wire.AlterField {
	return &wire.AlterField{Column: parent[0], Path: append(slices.Clone(parent[1:]), name), RenameTo: renameTo}
}

// moveColumns brings the columns into their new order. Until then, new columns follow the remaining columns.
func (e *evolution) moveColumns() {
	var unplaced []int32
	for _, f := range e.old.Fields {
		if e.next.Column(f.ID) != nil {
			unplaced = append(unplaced, f.ID)
		}
	}
	for _, f := range e.next.Fields {
		if e.old.Column(f.ID) == nil {
			unplaced = append(unplaced, f.ID)
		}
	}

	after := ""
	for _, f := range e.next.Fields {
		switch i := slices.Index(unplaced, f.ID); i {
		case 0, 1: // a skipped column is moved when its turn comes
			unplaced = unplaced[i+1:]
		default:
			e.alter(wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, After: new(after)}})
			unplaced = slices.DeleteFunc(unplaced, func(id int32) bool { return id == f.ID })
		}
		after = f.Name
	}
}

// changeColumn applies the changes of a remaining column's constraints, comment, default and type.
func (e *evolution) changeColumn(i int) error {
	old := e.old.Fields[i]
	f := e.next.Column(old.ID)
	if f == nil {
		return nil
	}
	if err := checkNoDefaults(f.Type.Children); err != nil {
		return err
	}
	if err := e.widen(i); err != nil {
		return err
	}

	c := wire.AlterColumn{Name: f.Name}
	if old.Required != f.Required {
		c.Nullable = new(!f.Required)
	}
	if old.Doc != f.Doc {
		c.Comment = &f.Doc
	}
	was, _ := parseDefault(old, old.WriteDefault, e.format) // Tarn has written it
	now, err := parseDefault(*f, f.WriteDefault, e.format)
	if now != was {
		c.Default = &now
	}
	if c != (wire.AlterColumn{Name: f.Name}) {
		e.alter(wire.AlterTable{Column: &c})
	}
	return err
}

// widen gives a remaining column its new type, with its new nested fields.
func (e *evolution) widen(i int) error {
	old := e.old.Fields[i]
	f := e.next.Column(old.ID)
	stored := e.current.Stored.Fields[i].Type
	from, _ := evolved(stored, old.Type, old.Type) // it only has new names
	to, err := evolved(stored, old.Type, f.Type)
	if err == nil && !evolves(from, to) {
		err = fmt.Errorf("%s is not a wider form of %s", schema.TypeText(to), schema.TypeText(from))
	}
	if err != nil {
		return unsupported("this change of column %q through Iceberg: %v", f.Name, err)
	}
	if schema.TypeText(to) != schema.TypeText(from) {
		e.alter(wire.AlterTable{Widen: &wire.Widen{Column: f.Name, Type: schema.TypeText(to)}})
	}
	e.added = append(e.added, newIDs(old.Type.Children, f.Type.Children)...)
	return nil
}

func (e *evolution) addColumns() error {
	for _, f := range e.next.Fields {
		if e.old.Column(f.ID) != nil {
			continue
		}
		column, later, err := newColumn(f, e.format)
		if err != nil {
			return err
		}
		e.alter(wire.AlterTable{Add: &column})
		e.changes = append(e.changes, later...)
		e.added = append(e.added, newIDs(nil, []icebergfile.Field{f})...)
	}
	return nil
}

// evolved returns a stored type after a change of its Iceberg type, still with the dropped fields. Unchanged parts keep
// their stored types, which may be narrower.
func evolved(stored arrow.DataType, old, next icebergfile.Type) (arrow.DataType, error) {
	switch {
	case old.Name != next.Name:
		return next.Arrow()
	case old.Children == nil:
		return stored, nil
	}

	next.Children = slices.Clone(next.Children)
	for i, f := range old.Children {
		if icebergfile.Find(next.Children, f.ID) == nil {
			next.Children = slices.Insert(next.Children, min(i, len(next.Children)), f)
		}
	}
	if next.Name != "struct" && len(next.Children) != len(old.Children) {
		return nil, fmt.Errorf("the fields of a %s must keep their ids", next.Name)
	}
	children := make([]arrow.DataType, len(next.Children))
	for i, f := range next.Children {
		var err error
		if at := slices.IndexFunc(old.Children, func(c icebergfile.Field) bool { return c.ID == f.ID }); at >= 0 {
			children[i], err = evolved(childrenOf(stored)[at].Type, old.Children[at].Type, f.Type)
		} else {
			children[i], err = f.Type.Arrow()
		}
		if err != nil {
			return nil, err
		}
	}
	return next.Nested(children)
}

// columnNames returns wire.IcebergWrite.Columns. It includes the ids that columns had before an incompatible change of
// their types, so that the values in older files are converted and not lost.
func (o *outcome) columnNames() map[int32]string {
	names := map[int32]string{}
	for _, s := range o.schemas {
		for _, f := range s.Fields {
			names[f.ID] = ""
		}
	}
	if o.table == nil {
		icebergfile.AddNames(names, o.schema.Fields...)
		return names
	}

	current := o.table.current()
	final := o.schema
	if final == nil {
		final = o.table.described(current)
	}
	byTarnID := map[int32]string{}
	for i, c := range current.columns {
		if f := final.Column(c.id); f != nil {
			byTarnID[current.Stored.Fields[i].ID] = f.Name
		}
	}
	for _, s := range o.table.schemas {
		for i, c := range s.columns {
			c.addNames(names, final.Column(c.id) == nil)
			names[c.id] = byTarnID[s.Stored.Fields[i].ID]
		}
	}
	icebergfile.AddNames(names, final.Fields...)
	return names
}

// addNames adds a field and its nested fields. Unless they are retyped, they count as dropped until the final schema
// names them.
func (f field) addNames(to map[int32]string, isRetyped bool) {
	to[f.id] = ""
	if isRetyped {
		to[f.id] = f.name
	}
	for _, child := range f.children {
		child.addNames(to, isRetyped)
	}
}
