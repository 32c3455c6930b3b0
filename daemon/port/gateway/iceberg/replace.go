package iceberg

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// An engine's CREATE OR REPLACE removes the branch main, and begins it again with a snapshot without a parent. If ALTER
// TABLE can reach the new definition whatever rows the table has, the table keeps its history, as in any catalog.
// Otherwise the commit becomes Tarn's CREATE OR REPLACE, and the old table can be undropped.

// replacesWithoutBranch recognizes the replacement of a table that had no branch main to remove. Unlike an ALTER, it
// sets the whole definition, and does not require the current schema.
func (r CommitRequest) replacesWithoutBranch(o *outcome) bool {
	beginsAgain := o.snapshots != nil && o.snapshots[0].Parent == 0
	if !beginsAgain && o.table.headAt(o.table.Newest()) != 0 {
		return false
	}
	for _, action := range []string{"set-current-schema", "set-default-spec", "set-default-sort-order"} {
		if !slices.ContainsFunc(r.Updates, func(u update) bool { return u.Action == action }) {
			return false
		}
	}
	requiresSchema := func(q requirement) bool { return q.Type == "assert-current-schema-id" }
	return !slices.ContainsFunc(r.Requirements, requiresSchema)
}

// needsNewTable reports whether the commit replaces the table by one with an incompatible definition.
func (o *outcome) needsNewTable() bool {
	if !o.isReplace {
		return false
	}
	t := o.table
	old := t.described(t.current())
	next := cmp.Or(o.schema, old)
	if _, err := t.alterations(next, o.format()); err != nil {
		return true
	}

	addsNotNull := slices.ContainsFunc(next.Fields, func(f icebergfile.Field) bool {
		before := old.Column(f.ID)
		return f.Required && (before == nil || !before.Required)
	})
	addsKey := len(next.Identifiers) > 0 && !hasSameKey(old, next)
	changesSpec := o.setsSpec && !slices.Equal(o.definition.Spec.Fields, t.current().specFields())
	return addsNotNull || addsKey || changesSpec || o.changesOrder()
}

// replacement translates a commit for which needsNewTable is true. It keeps the Iceberg properties.
func (o *outcome) replacement(read ReadFile) (Change, error) {
	t := o.table
	o.schema = cmp.Or(o.schema, t.described(t.current()))
	if !o.setsSpec {
		o.definition.Spec.Fields = t.current().specFields()
	}
	kept := t.properties()
	kept[formatProperty] = fmt.Sprint(t.format(t.current()))
	if o.hasTagsOrExpiry() {
		return Change{}, unsupported("changing tags or expiring snapshots in the commit that replaces a table")
	}

	o.table = nil
	c, err := o.create(t.bucket, t.Name, kept, read)
	if err != nil {
		return c, err
	}
	c.Table = t.Table
	c.Create.Replace = true
	c.FormerUUID = t.uuid()
	return c, nil
}

func (o *outcome) hasTagsOrExpiry() bool { return len(o.tags)+len(o.removed) > 0 }

// emptyRoot returns the write of a replacement without a snapshot.
func (t *Table) emptyRoot() wire.IcebergWrite {
	id := derivedID(fmt.Sprint("replaces ", t.Table, " ", t.Newest()))
	return wire.IcebergWrite{Snapshot: wire.IcebergSnapshot{ID: id, Operation: "append", IsRoot: true}}
}

// WithUUID returns the table with another UUID. Java's client rejects the response to a commit that changes it.
func (t *Table) WithUUID(id string) *Table {
	same := *t
	same.formerUUID = id
	return &same
}
