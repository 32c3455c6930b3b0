package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// columnSwap has the identities of a dropped column and of the copy that takes its place in views. dbt changes a
// column's type like this:
//
//	ALTER TABLE t ADD n_new TEXT
//	UPDATE t SET n_new = n
//	ALTER TABLE t DROP n CASCADE       the view stops
//	ALTER TABLE t RENAME n_new TO n    the view reads the copy
//
// The zero value means that there is no swap.
type columnSwap struct{ dropped, substitute int32 }

// lastColumnSwap returns the swap that the last change of a table's columns has completed. A tagged column has no
// substitute, because the view's readers would get its values without their mask.
func lastColumnSwap(s *State, table string) columnSwap {
	t, isTable := s.findTable(table)
	if !isTable || t.parent != 0 {
		return columnSwap{}
	}
	renamed, isRename := renamedColumn(t.schemas[t.newest.Schema.ID-1], t.newest.Schema)
	if !isRename {
		return columnSwap{}
	}

	for id := t.newest.Schema.ID - 1; t.schemas[id] != nil; id-- {
		old := t.schemas[id]
		i := slices.IndexFunc(old.Fields, func(f schema.Field) bool { return f.Name == renamed.Name })
		if i < 0 {
			continue
		}
		former := old.Fields[i]
		isDropped := t.schemas[id+1].ByIdentity(former.Identity()) < 0
		mayBeCopy := old.ByIdentity(renamed.Identity()) >= 0
		isOnFormer := func(tag wire.Tag) bool { return tag.Field == former.ID }
		isTagged := t.rules != nil && slices.ContainsFunc(t.rules.Tags, isOnFormer)
		if !isDropped || !mayBeCopy || isTagged {
			break
		}
		return columnSwap{dropped: former.Identity(), substitute: renamed.Identity()}
	}
	return columnSwap{}
}

// renamedColumn returns the column that has another name than in the previous schema, which may be nil.
func renamedColumn(previous, next *schema.Schema) (_ schema.Field, found bool) {
	if previous == nil || len(previous.Fields) != len(next.Fields) {
		return schema.Field{}, false
	}
	for i, f := range next.Fields {
		if old := previous.Fields[i]; old.ID == f.ID && old.Name != f.Name {
			return f, true
		}
	}
	return schema.Field{}, false
}

// applyTo moves the unpublished columns of a view's source to the substitute. That must be newer than the view, which
// may have been written to hide it.
func (swap columnSwap) applyTo(columns []wire.ViewColumn) {
	indexOf := func(field int32) int {
		return slices.IndexFunc(columns, func(c wire.ViewColumn) bool { return c.Field == field })
	}
	if i := indexOf(swap.dropped); i >= 0 && indexOf(swap.substitute) < 0 {
		columns[i].Field = swap.substitute
	}
}
