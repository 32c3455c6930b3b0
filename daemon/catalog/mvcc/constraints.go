package mvcc

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Constraints are rules for a table's rows.
type Constraints struct {
	NotNull []schema.Field
	Checks  []wire.Check
	Unique  []wire.Index
	Filled  []schema.Field // columns that were added with a default, which all earlier rows received
	Limited []schema.Field // columns whose declared type has become narrower
}

// IsEmpty reports whether there are no constraints.
func (c Constraints) IsEmpty() bool {
	return len(c.NotNull)+len(c.Checks)+len(c.Unique)+len(c.Filled)+len(c.Limited) == 0
}

// First describes the first constraint, and returns the ALTER TABLE action that removes it.
func (c Constraints) First() (name, removal string) {
	switch {
	case len(c.Checks) > 0:
		name = fmt.Sprintf("check constraint %q", c.Checks[0].Name)
		removal = "DROP CONSTRAINT " + expr.Col(c.Checks[0].Name).String()
	case len(c.Unique) > 0:
		name = fmt.Sprintf("unique constraint %q", c.Unique[0].Name)
		removal = fmt.Sprintf("ALTER CONSTRAINT %s NOT ENFORCED", expr.Col(c.Unique[0].Name))
	case len(c.Filled) > 0:
		name = fmt.Sprintf("column %q, whose default filled the existing rows", c.Filled[0].Name)
		removal = "DROP COLUMN " + expr.Col(c.Filled[0].Name).String()
	case len(c.Limited) > 0:
		f := c.Limited[0]
		name = fmt.Sprintf("the type %s of column %q", f.Declared, f.Name)
		removal = fmt.Sprintf("ALTER COLUMN %s TYPE %s", expr.Col(f.Name), schema.TypeText(f.Type))
	default:
		name = fmt.Sprintf("NOT NULL on column %q", c.NotNull[0].Name)
		removal = fmt.Sprintf("ALTER COLUMN %s DROP NOT NULL", expr.Col(c.NotNull[0].Name))
	}
	return name, removal
}

// ConstraintsAfter returns the table's constraints that rows of an earlier schema may violate.
func (t *Snapshot) ConstraintsAfter(schemaID int) (added Constraints) {
	if schemaID >= t.Schema.ID {
		return added
	}
	for _, c := range t.Options.Checks {
		if c.Since > schemaID {
			added.Checks = append(added.Checks, c)
		}
	}
	for _, i := range t.Options.Indexes {
		if i.EnforcedSince > schemaID {
			added.Unique = append(added.Unique, i)
		}
	}

	history := slices.Sorted(maps.Keys(t.Schemas))
	earlier := map[int32]schema.Field{}
	for _, f := range t.Schemas[schemaID].Fields {
		earlier[f.ID] = f
	}
	for _, f := range t.Schema.Fields {
		old, existed := earlier[f.ID]
		if existed && !f.Declared.Holds(old.Declared) {
			added.Limited = append(added.Limited, f)
		}
		switch {
		case !existed && t.asAdded(history, f.ID).HasDefault():
			added.Filled = append(added.Filled, f)
		case !f.Nullable && (old.Nullable || !existed):
			added.NotNull = append(added.NotNull, f)
		}
	}
	return added
}

// asAdded returns the first definition of a current column. history has the ids of the schemas, in order.
func (t *Snapshot) asAdded(history []int, field int32) schema.Field {
	at := sort.Search(len(history), func(i int) bool {
		return history[i] >= t.Schema.ID || t.Schemas[history[i]].ByID(field) >= 0
	})
	first := t.Schemas[history[at]]
	return first.Fields[first.ByID(field)]
}
