package iceberg

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/icebergfile"
	"github.com/tarnlake/tarn/schema"
)

// alterations returns the changes that turn the current schema into next. Columns are matched by field id. New fields get their ids from
// Tarn, as all others, and the engine learns them from the response.
func (t *Table) alterations(next *icebergfile.Schema) (all []wire.AlterTable, _ error) {
	old := t.described(t.current())
	key, err := primaryKey(next)
	if err != nil {
		return nil, err
	}
	changesKey := !slices.Equal(slices.Sorted(slices.Values(old.Identifiers)), slices.Sorted(slices.Values(next.Identifiers)))
	if changesKey && old.Identifiers != nil {
		all = append(all, wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: []string{}}})
	}

	var order []int32
	for _, f := range old.Fields {
		if next.Column(f.ID) == nil {
			all = append(all, wire.AlterTable{Drop: f.Name})
		} else {
			order = append(order, f.ID)
		}
	}
	for i, f := range next.Fields {
		if i < len(order) && f.ID != order[i] {
			return nil, unsupported("changing the position of column %q; new columns come last", f.Name)
		}
		changes, err := t.columnChanges(old, f)
		if err != nil {
			return nil, err
		}
		all = append(all, changes...)
	}

	if changesKey && key != nil {
		all = append(all, wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: key}})
	}
	return all, nil
}

func (t *Table) columnChanges(s *icebergfile.Schema, f icebergfile.Field) (all []wire.AlterTable, _ error) {
	column, err := newColumn(f)
	i := slices.IndexFunc(s.Fields, func(old icebergfile.Field) bool { return old.ID == f.ID })
	switch {
	case err != nil:
		return nil, err
	case i < 0 && f.ID <= t.current().lastID:
		return nil, unsupported("restoring the dropped column %q", f.Name)
	case i < 0:
		return []wire.AlterTable{{Add: &column}}, nil
	}

	old := s.Fields[i]
	if old.Name != f.Name {
		all = append(all, wire.AlterTable{Rename: &wire.Rename{From: old.Name, To: f.Name}})
	}
	stored := t.current().Stored.Fields[i].Type
	to, err := evolved(stored, old.Type, f.Type)
	if err != nil {
		return nil, unsupported("this change of column %q: %v", f.Name, err)
	}
	if schema.TypeText(to) != schema.TypeText(stored) {
		all = append(all, wire.AlterTable{Widen: &wire.Widen{Column: f.Name, Type: schema.TypeText(to)}})
	}
	if old.Required != f.Required {
		all = append(all, wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, Nullable: &column.Nullable}})
	}
	if old.Doc != f.Doc {
		all = append(all, wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, Comment: &f.Doc}})
	}
	return all, nil
}

// evolved returns a stored type after a change of its Iceberg type. Unchanged parts keep their stored types, which may be narrower.
func evolved(stored arrow.DataType, old, next icebergfile.Type) (arrow.DataType, error) {
	switch {
	case old.Name != next.Name:
		return next.Arrow()
	case old.Children == nil:
		return stored, nil
	}

	for _, f := range old.Children {
		if same := icebergfile.Find(next.Children, f.ID); same == nil || same.Name != f.Name {
			return nil, fmt.Errorf("the nested field %q is dropped or renamed", f.Name)
		}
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

// columnNames returns wire.IcebergWrite.Columns. It includes the ids that columns had before an incompatible change of their types, so
// that the values in older files are converted and not lost.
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
			c.addNames(names)
			names[c.id] = byTarnID[s.Stored.Fields[i].ID]
		}
	}
	icebergfile.AddNames(names, final.Fields...)
	return names
}

func (f field) addNames(to map[int32]string) {
	to[f.id] = f.name
	for _, child := range f.children {
		child.addNames(to)
	}
}
