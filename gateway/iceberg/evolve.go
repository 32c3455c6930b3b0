package iceberg

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/icebergfile"
	"github.com/tarnlake/tarn/schema"
)

// evolution collects the changes that turn the current schema into an engine's new schema. Columns are matched by field id.
type evolution struct {
	current   *Schema
	old, next *icebergfile.Schema
	changes   []wire.AlterTable
}

func (e *evolution) alter(a wire.AlterTable) { e.changes = append(e.changes, a) }

// alterations returns the changes from the current schema to next.
func (t *Table) alterations(next *icebergfile.Schema) ([]wire.AlterTable, error) {
	e := &evolution{current: t.current(), old: t.described(t.current()), next: next}
	key, err := primaryKey(next)
	if err := cmp.Or(err, e.checkOrder()); err != nil {
		return nil, err
	}
	changesKey := !slices.Equal(slices.Sorted(slices.Values(e.old.Identifiers)), slices.Sorted(slices.Values(next.Identifiers)))
	if changesKey && e.old.Identifiers != nil {
		e.alter(wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: []string{}}})
	}

	e.freeNames()
	for i := range e.old.Fields {
		if err := e.changeColumn(i); err != nil {
			return nil, err
		}
	}
	if err := e.addFields(); err != nil {
		return nil, err
	}
	for _, f := range e.old.Fields {
		if next.Column(f.ID) == nil {
			e.alter(wire.AlterTable{Drop: f.Name})
		}
	}

	if changesKey && key != nil {
		e.alter(wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: key}})
	}
	return e.changes, nil
}

// checkOrder rejects a schema unless the remaining columns keep their order, and new columns follow in the order of their ids.
func (e *evolution) checkOrder() error {
	remaining := slices.DeleteFunc(slices.Clone(e.old.Fields), func(f icebergfile.Field) bool { return e.next.Column(f.ID) == nil })
	for i, f := range e.next.Fields {
		if i < len(remaining) && f.ID != remaining[i].ID || i > len(remaining) && f.ID < e.next.Fields[i-1].ID {
			return unsupported("changing the position of column %q; new columns come last", f.Name)
		}
	}
	return nil
}

// freeNames gives a temporary name to each column whose name passes to another column.
func (e *evolution) freeNames() {
	for i, old := range e.old.Fields {
		if slices.ContainsFunc(e.next.Fields, func(f icebergfile.Field) bool { return f.ID != old.ID && strings.EqualFold(f.Name, old.Name) }) {
			e.old.Fields[i].Name = fmt.Sprint("former_field_", old.ID)
			e.alter(wire.AlterTable{Rename: &wire.Rename{From: old.Name, To: e.old.Fields[i].Name}})
		}
	}
}

// changeColumn applies all changes of a remaining column, except its new nested fields.
func (e *evolution) changeColumn(i int) error {
	old := e.old.Fields[i]
	f := e.next.Column(old.ID)
	if f == nil {
		return nil
	}
	if _, err := newColumn(*f); err != nil {
		return err
	}
	if f.Required && !old.Required {
		return unsupported("making the optional column %q required, because its data files may have nulls in deleted rows", f.Name)
	}

	if old.Name != f.Name {
		e.alter(wire.AlterTable{Rename: &wire.Rename{From: old.Name, To: f.Name}})
	}
	if old.Required != f.Required {
		e.alter(wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, Nullable: new(true)}})
	}
	if old.Doc != f.Doc {
		e.alter(wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, Comment: &f.Doc}})
	}
	return e.widen(i, e.current.lastID)
}

// widen gives a remaining column its new type, with the nested fields up to an id.
func (e *evolution) widen(i int, lastID int32) error {
	f := e.next.Column(e.old.Fields[i].ID)
	stored := e.current.Stored.Fields[i].Type
	to, err := evolved(stored, e.old.Fields[i].Type, f.Type, lastID)
	if err == nil && !evolves(stored, to) {
		err = fmt.Errorf("%s is not a wider form of %s", schema.TypeText(to), schema.TypeText(stored))
	}
	if err != nil {
		return unsupported("this change of column %q through Iceberg: %v", f.Name, err)
	}
	if schema.TypeText(to) != schema.TypeText(stored) {
		e.alter(wire.AlterTable{Widen: &wire.Widen{Column: f.Name, Type: schema.TypeText(to)}})
	}
	return nil
}

// addFields adds the new columns and nested fields in the order of their ids, so that Tarn derives the same ids as the engine. Spark goes
// on to write files with its own ids.
func (e *evolution) addFields() error {
	columns := map[int32]int{} // the position in e.old of each new nested field's column
	added := newFields(e.old.Fields, e.next.Fields)
	for i, old := range e.old.Fields {
		if f := e.next.Column(old.ID); f != nil {
			for _, nested := range newFields(old.Type.Children, f.Type.Children) {
				columns[nested.ID] = i
			}
		}
	}
	slices.SortFunc(added, func(a, b icebergfile.Field) int { return cmp.Compare(a.ID, b.ID) })

	lastID := e.current.lastID
	for _, f := range added {
		column, err := newColumn(f)
		i, isNested := columns[f.ID]
		switch {
		case err != nil:
		case !hasNextIDs([]icebergfile.Field{f}, &lastID):
			err = unsupported("the field ids of %q: new fields must have the next unused ids, siblings before their children", f.Name)
		case isNested:
			err = e.widen(i, f.ID)
		default:
			e.alter(wire.AlterTable{Add: &column})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// newFields returns the fields of next, at any depth, that old lacks and whose parents it has.
func newFields(old, next []icebergfile.Field) (added []icebergfile.Field) {
	for _, f := range next {
		if same := icebergfile.Find(old, f.ID); same != nil {
			added = append(added, newFields(same.Type.Children, f.Type.Children)...)
		} else {
			added = append(added, f)
		}
	}
	return added
}

// hasNextIDs reports whether siblings and their children have the ids that Schema.number gives them after lastID, which it advances.
func hasNextIDs(siblings []icebergfile.Field, lastID *int32) bool {
	for _, f := range siblings {
		*lastID++
		if f.ID != *lastID {
			return false
		}
	}
	return !slices.ContainsFunc(siblings, func(f icebergfile.Field) bool { return !hasNextIDs(f.Type.Children, lastID) })
}

// evolved returns a stored type after a change of its Iceberg type, without the new fields above lastID. Unchanged parts keep their stored
// types, which may be narrower.
func evolved(stored arrow.DataType, old, next icebergfile.Type, lastID int32) (arrow.DataType, error) {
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
	next.Children = slices.DeleteFunc(slices.Clone(next.Children), func(f icebergfile.Field) bool { return f.ID > lastID })
	children := make([]arrow.DataType, len(next.Children))
	for i, f := range next.Children {
		var err error
		if at := slices.IndexFunc(old.Children, func(c icebergfile.Field) bool { return c.ID == f.ID }); at >= 0 {
			children[i], err = evolved(childrenOf(stored)[at].Type, old.Children[at].Type, f.Type, lastID)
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
