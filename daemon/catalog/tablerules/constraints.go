package tablerules

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// ConstraintNames returns the names of a table's constraints. That of its primary key comes last.
func ConstraintNames(table string, o wire.TableOptions) (names []string) {
	for _, c := range o.Checks {
		names = append(names, c.Name)
	}
	for _, i := range o.Indexes {
		if i.IsConstraint {
			names = append(names, i.Name)
		}
	}
	for _, k := range o.ForeignKeys {
		names = append(names, k.Name)
	}
	if len(o.PrimaryKey) > 0 {
		names = append(names, wire.TableInfo{Name: table, Options: o}.PrimaryKeyName())
	}
	return names
}

// ResolveCheck returns a check constraint with its columns spelled as in s.
func ResolveCheck(s *schema.Schema, c wire.Check) (wire.Check, error) {
	query := &expr.Query{Table: "t", Select: []expr.Item{{Expr: c.Condition}}}
	if err := expr.Check(query); err != nil {
		return c, fault.Errorf(fault.InvalidArgument, "check constraint: %w", err)
	}
	for _, name := range CheckedColumns(c) {
		if s.Index(name) < 0 {
			return c, NoColumn(s, fmt.Sprintf("CHECK (%s)", c.Condition), name)
		}
	}
	c.Condition = renameColumns(c.Condition, func(name string) string { return s.Fields[s.Index(name)].Name })
	return c, nil
}

// CheckedColumns returns the distinct columns that a check constraint reads.
func CheckedColumns(c wire.Check) (names []string) {
	seen := map[string]bool{}
	expr.Walk(c.Condition, func(e *expr.Expr) bool {
		if e.Op == expr.Column && !seen[e.Name] {
			seen[e.Name] = true
			names = append(names, e.Name)
		}
		return true
	})
	return names
}

// RenameChecked renames the columns in check constraints. A check is dropped with any of its columns, whose new name is
// then "".
func RenameChecked(checks []wire.Check, rename func(string) string) (renamed []wire.Check) {
	for _, c := range checks {
		c.Condition = renameColumns(c.Condition, rename)
		if !slices.Contains(CheckedColumns(c), "") {
			renamed = append(renamed, c)
		}
	}
	return renamed
}

func renameColumns(condition *expr.Expr, rename func(string) string) *expr.Expr {
	return expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		if e.Op == expr.Column {
			e.Name = rename(e.Name)
		}
		return e
	})
}

// RenameIndexKeys is like RenameChecked, for indexes.
func RenameIndexKeys(indexes []wire.Index, rename func(string) string) (renamed []wire.Index) {
	for _, i := range indexes {
		i.Keys = slices.Clone(i.Keys)
		for n, key := range i.Keys {
			i.Keys[n].Column = rename(key.Column)
		}
		if !slices.Contains(i.Columns(), "") {
			renamed = append(renamed, i)
		}
	}
	return renamed
}

// renameReferencing is like RenameChecked, for a table's own columns in its foreign keys.
func renameReferencing(keys []wire.ForeignKey, rename func(string) string) (renamed []wire.ForeignKey) {
	for _, k := range keys {
		k.Columns = RenameEach(k.Columns, rename)
		if !slices.Contains(k.Columns, "") {
			renamed = append(renamed, k)
		}
	}
	return renamed
}

// RenameEach returns a new slice with the result of rename for each name.
func RenameEach(names []string, rename func(string) string) (renamed []string) {
	for _, name := range names {
		renamed = append(renamed, rename(name))
	}
	return renamed
}
