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

// OnConflict specifies how INSERT handles a row whose primary or unique key already exists:
//
//	INSERT INTO stock VALUES ('a', 5) ON CONFLICT (item) DO UPDATE SET number = number + excluded.number
//	INSERT OR REPLACE INTO stock VALUES ('a', 5)
//	INSERT OR IGNORE INTO stock VALUES ('a', 5)
type OnConflict struct {
	Key        []string     // the columns after ON CONFLICT, or nil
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

// IsProposed reports whether an assignment gives its column the value that was proposed for it.
func (a Assignment) IsProposed() bool {
	c, ok := a.Value.(*syntax.ColumnRef)
	return ok && len(c.Path) == 1 && ident.Equal(c.Path[0].Name, Excluded+a.Column)
}

// ConflictQuery returns the query that evaluates DO UPDATE over ReturnedRows, which has the columns of the existing
// row, the Excluded columns, and RowNumber. Its columns are RowNumber and values, for the rows that satisfy the
// condition.
func (i *Insert) ConflictQuery(values []syntax.Expr) *syntax.Query {
	s := selectFrom(tableAs(ReturnedRows, i.Alias), selectList(quotedColumn(i.Alias, RowNumber), values)...)
	s.Where = i.Conflict.Where
	return &syntax.Query{With: i.With, Body: s}
}

// Arbiters returns the names of the keys in which ON CONFLICT finds conflicts. Without a target, DO NOTHING has all
// keys, and an update has the primary key, or else the only unique key.
func (i *Insert) Arbiters(table wire.TableInfo) (names []string, _ error) {
	c := i.Conflict
	primary := table.Options.PrimaryKey
	if len(primary) > 0 && c.isAbout(table.PrimaryKeyName(), primary) {
		names = append(names, table.PrimaryKeyName())
	}
	hasTarget := c.Key != nil || c.Constraint != ""
	if names == nil || hasTarget || c.Ignores() {
		for _, index := range table.Options.UniqueKeys() {
			if c.isAbout(index.Name, index.Columns()) {
				names = append(names, index.Name)
			}
		}
	}

	for _, index := range table.Options.Indexes {
		isUnenforced := index.IsUnique && index.EnforcedSince == 0
		isCovered := (hasTarget && names != nil) ||
			(!hasTarget && len(primary) > 0 && containsNames(index.Columns(), primary))
		if isUnenforced && !isCovered && c.isAbout(index.Name, index.Columns()) {
			return nil, fault.Errorf(fault.Unsupported,
				"ON CONFLICT could depend on the unique constraint or index %q of table %q, which is not enforced",
				index.Name, i.Table).
				WithHint("ALTER TABLE %s ALTER CONSTRAINT %s ENFORCED; or name an enforced key after ON CONFLICT",
					FormatTableName(i.Table), formatName(index.Name))
		}
	}
	if names == nil || (len(names) > 1 && !hasTarget && !c.Ignores()) {
		return nil, i.noArbiter(table)
	}
	return names, nil
}

// isAbout reports whether the clause has no target, or names a key by its constraint or its columns.
func (c *OnConflict) isAbout(constraint string, columns []string) bool {
	if c.Constraint != "" {
		return ident.Equal(c.Constraint, constraint)
	}
	return c.Key == nil || (containsNames(c.Key, columns) && containsNames(columns, c.Key))
}

// noArbiter returns the error for a clause that identifies no key of the table.
func (i *Insert) noArbiter(table wire.TableInfo) error {
	if !table.Options.HasKeys() {
		return fault.Errorf(fault.InvalidArgument,
			"table %q has no primary key or unique constraint, which ON CONFLICT requires", i.Table).
			WithHint("MERGE INTO %s … ON …, or tarn table alter %s set primary-key=…",
				expr.Col(i.Table), fault.ShellWord(i.Table)).
			WithState(fault.InvalidColumnReference)
	}

	var err *fault.Error
	switch c := i.Conflict; {
	case c.Constraint != "":
		err = fault.Errorf(fault.InvalidArgument, "constraint %q is not the primary key or a unique key of table %q",
			c.Constraint, i.Table)
	case c.Key != nil:
		err = fault.Errorf(fault.InvalidArgument, "ON CONFLICT (%s) is not the primary key or a unique key of table %q",
			strings.Join(c.Key, ", "), i.Table).
			WithState(fault.InvalidColumnReference)
	default:
		err = fault.Errorf(fault.InvalidArgument, "table %q has several unique keys, so an update must name one",
			i.Table)
	}
	example := table.Options.PrimaryKey
	if len(example) == 0 {
		example = table.Options.UniqueKeys()[0].Columns()
	}
	return err.WithHint("ON CONFLICT (%s)", strings.Join(example, ", "))
}

func containsNames(all, some []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !containsName(all, name) })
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
			"a key covers all rows; put the condition last: ON CONFLICT (id) DO UPDATE SET … WHERE …"))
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
