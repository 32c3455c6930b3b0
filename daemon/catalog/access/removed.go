package access

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/schema"
)

// checkRemoved rejects a read of an old version that has rights.Access.RemovedColumns.
func checkRemoved(a rights.Access, old, newest *catalog.Snapshot) error {
	if old.Schema == newest.Schema || a.RemovedColumns(old.Schema, newest.Schemas) == nil {
		return nil
	}
	return rights.Denied("permission denied for version %d of table %q: a column was dropped or lost a field later, "+
		"and the privileges of %s cover only the current columns", old.Version, newest.Name, a.Who.User).
		WithHint("read a version after that change of the columns; the owner can read all versions")
}

// FirstSchema returns the id of the oldest schema in which the caller may read the stored rows of a table's newest
// version t, or 0 for any. Earlier schemas would show the values of dropped columns.
//
// A clone shares the segments of its source, and anyone who reads the source may become the owner of one. So the owner
// of a copy reads only the columns that its versions have.
func FirstSchema(ctx context.Context, view *catalog.State, t *catalog.Snapshot) int {
	a := Of(ctx, view, t)
	switch {
	case a.Manages() && a.Who.Rank.May(auth.Writer):
		return 0
	case a.Manages():
		return rights.LastRemoval(t.Schemas, view.TableStore.OldestSchemaOfCopy(t.ID))
	}
	return rights.LastRemoval(t.Schemas, t.Schema.ID)
}

// CheckStored rejects a read of stored rows in a schema before FirstSchema.
func CheckStored(ctx context.Context, view *catalog.State, t *catalog.Snapshot, schemaID int) error {
	if schemaID == t.Schema.ID || schemaID >= FirstSchema(ctx, view, t) {
		return nil
	}
	return rights.Denied("permission denied for the files of table %q from before a column or field was dropped",
		t.Name).
		WithHint("load the table again")
}

// hideRemoved returns a restriction, which may be nil, that also hides rights.Access.RemovedColumns in the earlier
// events of a change feed. A dropped column is null. Any other is denied, because its type has the removed names.
func hideRemoved(r *expr.Restriction, a rights.Access, then *catalog.Snapshot, now *schema.Schema) *expr.Restriction {
	for _, f := range a.RemovedColumns(then.Schema, then.Schemas) {
		if r == nil {
			r = &expr.Restriction{Masks: map[string]*expr.Expr{}}
		}
		if now.ByIdentity(f.Identity()) < 0 {
			r.Masks[f.Name] = expr.Lit(expr.Null, "")
		} else {
			r.Denied = append(r.Denied, f.Name)
		}
	}
	return r
}
