package rights

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// CheckVersion rejects a restricted subject's read of an old version to which the current rules cannot be applied. The
// rules were written for the current columns: they say nothing of a dropped column, and a policy means something else
// if its column is missing or has another type.
func (a Access) CheckVersion(table string, version int64, then, now *schema.Schema) error {
	if then == now || a.ReadsAll() {
		return nil
	}
	refuse := func(reason string) error {
		return Denied("permission denied for version %d of table %q: the current rules for %s cannot be applied, "+
			"because %s", version, table, a.Who.User, reason).
			WithHint("read a version after that change of the columns")
	}

	for _, f := range then.Fields {
		i := now.ByID(f.ID)
		if i < 0 {
			return refuse("a column was dropped or replaced later")
		}
		if slices.ContainsFunc(schema.TypeChanges("", f.Type, now.Fields[i].Type), removesNames) {
			return refuse("field names were removed from a column later")
		}
	}
	hasChanged := func(e *expr.Expr) bool { return e.Op == expr.Column && !isSameColumn(FieldOf(e), then, now) }
	for _, p := range a.policies {
		if p.Commands&wire.Select != 0 && p.Using != nil && expr.Contains(p.Using, hasChanged) {
			return refuse("a policy reads a column that was added or changed later")
		}
	}
	return nil
}

// removesNames reports whether a change takes field names out of the schema. They may have been the keys of hidden
// values.
func removesNames(c schema.TypeChange) bool { return c.To == nil || schema.HasFieldNames(c.From) }

func isSameColumn(field int32, then, now *schema.Schema) bool {
	i := then.ByID(field)
	j := now.ByID(field)
	if i < 0 || j < 0 {
		return false
	}
	from := then.Fields[i].Type
	to := now.Fields[j].Type
	return arrow.TypeEqual(from, to) || schema.Widens(from, to)
}
