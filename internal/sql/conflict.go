package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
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
	Where      Expression   // a condition for Set
}

// Excluded is the prefix of the columns that hold the values proposed for insertion. The expressions of OnConflict
// refer to excluded.price as one column with that name, so an unqualified name always refers to the table.
const Excluded = "excluded."

// Ignores reports whether rows with an existing key are skipped (DO NOTHING).
func (c *OnConflict) Ignores() bool { return c.Set == nil && !c.Replace }

// ExcludedValue returns the expression for the value that is proposed for a column.
func ExcludedValue(name string) Expression {
	return Expression{rangeOf(quotedName(Excluded + name).sql())}
}

// Column returns the name of the column that e consists of, or "". It may be qualified with alias.
func (e Expression) Column(alias string) string {
	r := e.unwrapped()
	if len(r.tokens) == 3 && r.at(0).isName() && r.at(1).is(".") && strings.EqualFold(r.at(0).text, alias) {
		r = r.slice(2, 3)
	}
	if len(r.tokens) != 1 || !r.at(0).isName() || isReserved(r.at(0)) {
		return ""
	}
	return r.at(0).text
}

// ConflictQuery returns the query that evaluates DO UPDATE over ReturnedRows, which has the columns of the existing
// row, the Excluded columns, and RowNumber. Its columns are RowNumber and values, for the rows that satisfy the
// condition.
func (i *Insert) ConflictQuery(values []Expression) string {
	return string(build("%sSELECT %s FROM %s AS %s%s",
		optional("%s ", i.With), selectList(column(i.Alias, RowNumber), values),
		quotedName(ReturnedRows), quotedName(i.Alias), optional(" WHERE %s", i.Conflict.Where)))
}

// CheckKey returns an error unless the table has a primary key and ON CONFLICT names its columns or its constraint.
func (i *Insert) CheckKey(table wire.TableInfo) error {
	key := table.Options.PrimaryKey
	if len(key) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, which ON CONFLICT requires", i.Table).
			WithHint("MERGE INTO %s … ON …, or tarn table alter %s set primary-key=…", expr.Col(i.Table), i.Table)
	}
	if name := i.Conflict.Constraint; name != "" && !strings.EqualFold(name, table.PrimaryKeyName()) {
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

func (i *Insert) wrongKey(key []string) error {
	return fault.Errorf(fault.InvalidArgument, "ON CONFLICT (%s) is not the primary key of table %q",
		strings.Join(i.Conflict.Key, ", "), i.Table).
		WithHint("ON CONFLICT (%s)", strings.Join(key, ", "))
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// orConflict reads OR REPLACE or OR IGNORE, after INSERT.
func (p *parser) orConflict() *OnConflict {
	switch {
	case p.accept("OR", "REPLACE"):
		return &OnConflict{Replace: true}
	case p.accept("OR", "IGNORE"):
		return &OnConflict{}
	}
	return nil
}

// seesConflict reports whether an ON CONFLICT clause starts here, as opposed to a join ON a column named conflict.
func (p *parser) seesConflict() bool {
	next := p.at(2)
	return p.sees("ON", "CONFLICT") && (next.is("DO") || next.is("(") || next.is("ON") || next.is("WHERE"))
}

// onConflict parses an optional ON CONFLICT [(columns)] DO NOTHING or DO UPDATE SET … [WHERE …]. given is the action
// from a preceding INSERT OR REPLACE or OR IGNORE, or nil; a statement cannot have both.
func (p *parser) onConflict(given *OnConflict) *OnConflict {
	if !p.seesConflict() {
		return given
	}
	if given != nil {
		p.refuseWord("write either INSERT OR … or ON CONFLICT")
	}

	c := &OnConflict{}
	p.accept("ON", "CONFLICT")
	switch {
	case p.accept("ON", "CONSTRAINT"):
		c.Constraint = p.name()
	case p.sees("("):
		c.Key = p.names()
	}
	if p.sees("WHERE") {
		p.refuseWord(
			"the primary key covers all rows; put the condition last: ON CONFLICT (id) DO UPDATE SET … WHERE …",
		)
	}

	p.expect("DO")
	if p.accept("NOTHING") {
		return c
	}
	p.expect("UPDATE")
	p.expect("SET")
	c.Set = p.assignments("WHERE", "RETURNING")
	for i, a := range c.Set {
		c.Set[i].Value = withExcluded(a.Value)
	}
	c.Where = withExcluded(p.condition())
	return c
}

// withExcluded turns each excluded.x into one identifier; see Excluded.
func withExcluded(e Expression) Expression {
	return Expression{e.rewritten(func(i int) (int, snippet) {
		if !e.at(i).isName() || !e.at(i+1).is(".") || !e.at(i+2).isName() || e.at(i-1).is(".") ||
			!strings.EqualFold(e.at(i).text+".", Excluded) {
			return 0, ""
		}
		return 3, quotedName(Excluded + e.at(i+2).text).sql()
	})}
}
