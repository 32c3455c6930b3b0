package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// OnConflict is what INSERT does with a row whose primary key the table has already:
//
//	INSERT INTO stock VALUES ('a', 5) ON CONFLICT (item) DO UPDATE SET number = number + excluded.number
//	INSERT OR REPLACE INTO stock VALUES ('a', 5)
//	INSERT OR IGNORE INTO stock VALUES ('a', 5)
type OnConflict struct {
	Key     []string     // the columns after ON CONFLICT; nil: the primary key
	Replace bool         // all columns of the row get the new values
	Set     []Assignment // otherwise; nil: the row stays as it is
	If      string       // a condition for Set; "": none
}

// The columns that the source of Upsert has beside excluded.
const (
	keyMark    = "tarn.key." // begins the columns of the primary key
	sourceRow  = "tarn.row"  // the number of the row
	sourceName = "tarn.new"  // the name of the source
)

// Upsert returns an INSERT with OnConflict as a MERGE. key is the primary key of the table, given are the columns that get
// values, and from is a relation with them in this order.
//
// The source has the new row as one column, the struct excluded. So a name without a table is always a column of the
// table, as the statement means it.
func (i *Insert) Upsert(key, given []string, from string) (*Merge, error) {
	c := i.Conflict
	names := make([]string, len(given))
	fields := make([]string, len(given))
	insert := make([]Assignment, len(given))
	replace := []Assignment{}
	for n, name := range given {
		names[n] = quote(fmt.Sprint("c", n))
		fields[n] = quote(name) + " := " + names[n]
		insert[n] = Assignment{name, "excluded." + quote(name)}
		if !containsName(key, name) {
			replace = append(replace, insert[n])
		}
	}

	columns := []string{"struct_pack(" + strings.Join(fields, ", ") + ") AS excluded", "row_number() OVER () AS " + quote(sourceRow)}
	var on, keys []string
	for _, name := range key {
		at := slices.IndexFunc(given, func(g string) bool { return strings.EqualFold(g, name) })
		if at < 0 {
			return nil, fault.Errorf(fault.InvalidArgument, "the rows have no value for the column %q of the primary key", name).WithHint("INSERT INTO %s (%s, …)", expr.Col(i.Table), expr.Col(name))
		}
		marked := quote(keyMark + name)
		columns = append(columns, names[at]+" AS "+marked)
		keys = append(keys, marked)
		on = append(on, column(i.Alias, name)+" = "+column(sourceName, keyMark+name))
	}

	source := "SELECT " + strings.Join(columns, ", ") + " FROM " + from + " AS s(" + strings.Join(names, ", ") + ")"
	m := &Merge{Table: i.Table, Alias: i.Alias, As: sourceName, On: "ON (" + strings.Join(on, " AND ") + ")"}
	switch {
	case c.Replace:
		m.Cases = append(m.Cases, MergeCase{Action: MergeUpdate, Set: replace})
	case c.Set != nil:
		m.Cases = append(m.Cases, MergeCase{Action: MergeUpdate, Set: c.Set, If: c.If})
	default: // the first of several rows with the same key counts
		source = "SELECT DISTINCT ON (" + strings.Join(keys, ", ") + ") * FROM (" + source + ") ORDER BY " + quote(sourceRow)
	}
	m.Source = "(" + source + ")"
	m.Cases = append(m.Cases, MergeCase{Rows: NotInTable, Action: MergeInsert, Set: insert})
	return m, nil
}

// Ignores reports whether rows with a key that the table has are left out.
func (c *OnConflict) Ignores() bool { return c.Set == nil && !c.Replace }

// KeepsNothing reports whether no value of an old row stays if a new one has its key: the new one is left out, or has all
// values. given are the columns of the new rows, and all those of the table.
func (i *Insert) KeepsNothing(key, given, all []string) bool {
	c := i.Conflict
	if c.Ignores() {
		return true
	}
	if c.If != "" || len(given) < len(all) {
		return false
	}

	changed := slices.Clone(key)
	for _, a := range c.Set {
		tokens, err := scan(a.Value)
		if err != nil || len(tokens) != 3 || !tokens[0].is("excluded") || !tokens[1].is(".") || !strings.EqualFold(tokens[2].text, a.Column) {
			return false
		}
		changed = append(changed, a.Column)
	}
	return c.Replace || !slices.ContainsFunc(all, func(name string) bool { return !containsName(changed, name) })
}

// CheckKey rejects a conflict that the primary key cannot find.
func (i *Insert) CheckKey(key []string) error {
	if len(key) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, so no rows can be in conflict", i.Table).
			WithHint("MERGE INTO %s … ON …, or tarn table alter %s set primary-key=…", expr.Col(i.Table), i.Table)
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
	return fault.Errorf(fault.InvalidArgument, "ON CONFLICT (%s) is not the primary key of table %q", strings.Join(i.Conflict.Key, ", "), i.Table).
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

// seesConflict reports whether ON CONFLICT comes after n tokens, and not a join ON a column with this name.
func (p *parser) seesConflict(n int) bool {
	next := p.at(n + 2)
	return p.at(n).is("ON") && p.at(n+1).is("CONFLICT") && (next.is("DO") || next.is("(") || next.is("ON") || next.is("WHERE"))
}

// onConflict reads ON CONFLICT [(columns)] DO NOTHING, or DO UPDATE SET … [WHERE …], if they are there. given is what
// orConflict has read.
func (p *parser) onConflict(given *OnConflict) *OnConflict {
	if !p.seesConflict(0) {
		return given
	}
	if given != nil {
		p.refuseWord("write either INSERT OR … or ON CONFLICT")
	}

	c := &OnConflict{}
	p.accept("ON", "CONFLICT")
	if p.sees("ON", "CONSTRAINT") || p.sees("WHERE") {
		p.refuseWord("name the columns of the primary key: ON CONFLICT (id) DO …")
	}
	if p.sees("(") {
		c.Key = p.names()
	}

	p.expect("DO")
	if p.accept("NOTHING") {
		return c
	}
	p.expect("UPDATE")
	p.expect("SET")
	c.Set = p.assignments("WHERE", "RETURNING")
	if p.accept("WHERE") {
		c.If = p.textUntil("RETURNING")
	}
	return c
}
