package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// OnConflict specifies how INSERT handles a row whose primary key already exists:
//
//	INSERT INTO stock VALUES ('a', 5) ON CONFLICT (item) DO UPDATE SET number = number + excluded.number
//	INSERT OR REPLACE INTO stock VALUES ('a', 5)
//	INSERT OR IGNORE INTO stock VALUES ('a', 5)
type OnConflict struct {
	Key        []string     // the columns after ON CONFLICT; nil: the primary key
	Constraint string       // the name after ON CONSTRAINT, or ""
	Replace    bool         // overwrite the inserted columns of the existing row
	Set        []Assignment // DO UPDATE SET; nil without Replace: keep the existing row
	Where      syntax.Expr  // a condition for Set
}

// Excluded is the prefix of the columns that hold the values proposed for insertion. The expressions of OnConflict
// refer to excluded.price as one column with that name, so an unqualified name always refers to the table.
const Excluded = "excluded."

// Ignores reports whether rows with an existing key are skipped (DO NOTHING).
func (c *OnConflict) Ignores() bool { return c.Set == nil && !c.Replace }

// NeverOccursIn reports whether the clause is a bare ON CONFLICT DO NOTHING, for a table without any key.
func (c *OnConflict) NeverOccursIn(table wire.TableOptions) bool {
	isUnique := func(i wire.Index) bool { return i.IsUnique }
	hasKey := len(table.PrimaryKey) > 0 || slices.ContainsFunc(table.Indexes, isUnique)
	return !hasKey && c.Ignores() && c.Key == nil && c.Constraint == ""
}

// ExcludedValue returns the expression for the value that is proposed for a column.
func ExcludedValue(name string) syntax.Expr { return quotedColumn(Excluded + name) }

// ConflictQuery returns the query that evaluates DO UPDATE over ReturnedRows, which has the columns of the existing
// row, the Excluded columns, and RowNumber. Its columns are RowNumber and values, for the rows that satisfy the
// condition.
func (i *Insert) ConflictQuery(values []syntax.Expr) *syntax.Query {
	s := selectFrom(tableAs(ReturnedRows, i.Alias), selectList(quotedColumn(i.Alias, RowNumber), values)...)
	s.Where = i.Conflict.Where
	return &syntax.Query{With: i.With, Body: s}
}

// CheckKey returns an error unless the table has a primary key and ON CONFLICT names its columns or its constraint.
func (i *Insert) CheckKey(table wire.TableInfo) error {
	key := table.Options.PrimaryKey
	for _, index := range table.Options.Indexes {
		if i.Conflict.dependsOn(index, key) {
			return fault.Errorf(fault.Unsupported,
				"ON CONFLICT could depend on the unique constraint or index %q of table %q, which is not enforced",
				index.Name, i.Table).
				WithHint("name the primary key after ON CONFLICT, or use MERGE INTO %s … ON …; if a tool generates "+
					"the statement, insert only the missing rows, or drop the constraint or index",
					FormatTableName(i.Table))
		}
	}
	if len(key) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, which ON CONFLICT requires", i.Table).
			WithHint("MERGE INTO %s … ON …, or tarn table alter %s set primary-key=…",
				expr.Col(i.Table), fault.ShellWord(i.Table))
	}
	if name := i.Conflict.Constraint; name != "" && !ident.Equal(name, table.PrimaryKeyName()) {
		return fault.Errorf(fault.InvalidArgument, "constraint %q is not the primary key of table %q", name, i.Table).
			WithHint("ON CONFLICT (%s)", strings.Join(key, ", "))
	}
	for _, name := range i.Conflict.Key {
		if !containsName(key, name) {
			return i.wrongKey(key)
		}
	}
	for _, name := range key {
		if i.Conflict.Key != nil && !containsName(i.Conflict.Key, name) {
			return i.wrongKey(key)
		}
	}
	return nil
}

// dependsOn reports whether an index would find conflicts for the clause that the primary key does not find.
func (c *OnConflict) dependsOn(index wire.Index, primaryKey []string) bool {
	columns := index.Columns()
	switch {
	case !index.IsUnique:
		return false
	case c.Constraint != "":
		return c.Constraint == index.Name
	case len(primaryKey) > 0 && containsNames(columns, primaryKey):
		return false
	}
	return c.Key == nil || (containsNames(c.Key, columns) && containsNames(columns, c.Key))
}

func containsNames(all, some []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !containsName(all, name) })
}

func (i *Insert) wrongKey(key []string) error {
	return fault.Errorf(fault.InvalidArgument, "ON CONFLICT (%s) is not the primary key of table %q",
		strings.Join(i.Conflict.Key, ", "), i.Table).
		WithHint("ON CONFLICT (%s)", strings.Join(key, ", "))
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return ident.Equal(n, name) })
}

// onConflict lowers the keyword after INSERT OR, or the ON CONFLICT clause. It returns nil if there is neither.
func (d *dmlLowerer) onConflict(or string, x *syntax.OnConflict) *OnConflict {
	switch {
	case x == nil && or == "":
		return nil
	case x == nil:
		return &OnConflict{Replace: or == "REPLACE"}
	case or != "":
		d.fail(wordError("ON", "write either INSERT OR … or ON CONFLICT"))
	case x.IndexWhere != nil:
		d.fail(wordError("WHERE",
			"the primary key covers all rows; put the condition last: ON CONFLICT (id) DO UPDATE SET … WHERE …"))
	}

	c := &OnConflict{Key: syntax.Names(x.Columns), Constraint: x.Constraint.Name, Set: d.assignments(x.Set)}
	for i, a := range c.Set {
		c.Set[i].Value = withPaths(a.Value, joinExcluded)
	}
	if x.Where != nil {
		c.Where = withPaths(d.value(x.Where), joinExcluded)
	}
	return c
}

// joinExcluded turns excluded.x into one identifier; see Excluded.
func joinExcluded(path syntax.Path) syntax.Path {
	if !path[0].Is("excluded") || len(path) == 1 || path[1].Name == "" {
		return path
	}
	return append(syntax.Path{syntax.QuotedIdent(Excluded + path[1].Name)}, path[2:]...)
}
