package rights

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// A privilege covers the current columns of a table. Old versions, old segments and the earlier events of a change feed
// still have the values of dropped columns and struct fields, and only those who may drop a column read them.

// RemovedColumns returns the columns of an old schema that the subject may not read, because a later schema has removed
// them or a part of them. all has the table's schemas.
func (a Access) RemovedColumns(then *schema.Schema, all map[int]*schema.Schema) (columns []schema.Field) {
	if a.Manages() {
		return nil
	}
	var later []*schema.Schema
	for _, s := range inOrder(all) {
		if s.ID > then.ID {
			later = append(later, s)
		}
	}
	if later == nil {
		return nil
	}

	removes := dropsField
	if !a.ReadsAll() {
		removes = func(changes []schema.TypeChange) bool { return slices.ContainsFunc(changes, removesNames) }
	}
	isRemoved := map[int32]bool{}
	previous := then
	for _, s := range later {
		for _, identity := range removedBy(previous, s, removes) {
			isRemoved[identity] = true
		}
		previous = s
	}
	return withoutMatches(then.Fields, func(f schema.Field) bool { return !isRemoved[f.Identity()] })
}

// LastRemoval returns the id of the last schema, up to until, that has dropped a column or a struct field, or 0. all
// has the table's schemas.
func LastRemoval(all map[int]*schema.Schema, until int) int {
	schemas := inOrder(all)
	for i := len(schemas) - 1; i > 0; i-- {
		if schemas[i].ID <= until && removedBy(schemas[i-1], schemas[i], dropsField) != nil {
			return schemas[i].ID
		}
	}
	return 0
}

func inOrder(all map[int]*schema.Schema) []*schema.Schema {
	return slices.SortedFunc(maps.Values(all), func(a, b *schema.Schema) int { return a.ID - b.ID })
}

// removedBy returns the identities of the columns that a schema has dropped, or whose nested type it has reduced.
func removedBy(previous, next *schema.Schema, removes func([]schema.TypeChange) bool) (identities []int32) {
	for i, f := range previous.Fields {
		at := i
		if at >= len(next.Fields) || next.Fields[at].Identity() != f.Identity() {
			at = next.ByIdentity(f.Identity())
		}
		if at < 0 || (arrow.IsNested(f.Type.ID()) && removes(schema.TypeChanges("", f.Type, next.Fields[at].Type))) {
			identities = append(identities, f.Identity())
		}
	}
	return identities
}

// dropsField reports whether one change of a column's type drops a struct field. A rename removes a name and adds one.
func dropsField(changes []schema.TypeChange) bool {
	isRemoval := func(c schema.TypeChange) bool { return c.To == nil }
	isAddition := func(c schema.TypeChange) bool { return c.From == nil }
	return slices.ContainsFunc(changes, isRemoval) && !slices.ContainsFunc(changes, isAddition)
}
