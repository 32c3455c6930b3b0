package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// OnConflict specifies how INSERT handles a row whose primary key already exists:
//
//	INSERT INTO stock VALUES ('a', 5) ON CONFLICT (item) DO UPDATE SET number = number + excluded.number
//	INSERT OR REPLACE INTO stock VALUES ('a', 5)
//	INSERT OR IGNORE INTO stock VALUES ('a', 5)
type OnConflict struct {
	Key     []string     // the columns after ON CONFLICT; nil: the primary key
	Replace bool         // overwrite all columns of the existing row
	Set     []Assignment // DO UPDATE SET; nil without Replace: keep the existing row
	If      string       // a condition for Set; "": none
}

// Internal column and relation names, used when INSERT … ON CONFLICT is rewritten as a MERGE.
const (
	keyMark    = "tarn.key." // prefix of the primary key columns
	sourceRow  = "tarn.row"  // the number of the row
	sourceName = "tarn.new"  // the name of the source
)

// Upsert rewrites an INSERT with OnConflict as a MERGE. key is the table's primary key, given lists the inserted columns, and
// from is a relation with these columns in the same order.
//
// The source holds the new row in a single struct column, excluded, so an unqualified name always refers to the table.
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
			return nil, fault.Errorf(fault.InvalidArgument, "INSERT has no value for primary key column %q", name).WithHint("INSERT INTO %s (%s, …)", expr.Col(i.Table), expr.Col(name))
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
	default: // of several rows with the same key, the first wins
		source = "SELECT DISTINCT ON (" + strings.Join(keys, ", ") + ") * FROM (" + source + ") ORDER BY " + quote(sourceRow)
	}
	m.Source = "(" + source + ")"
	m.Cases = append(m.Cases, MergeCase{Rows: NotInTable, Action: MergeInsert, Set: insert})
	return m, nil
}

// Ignores reports whether rows with an existing key are skipped (DO NOTHING).
func (c *OnConflict) Ignores() bool { return c.Set == nil && !c.Replace }

// KeepsNothing reports whether an INSERT … ON CONFLICT never mixes old and new values: a conflicting row is either skipped or
// replaces every column. given lists the inserted columns, and all lists the table's columns.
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
		tokens := tokensOf(a.Value)
		if len(tokens) != 3 || !tokens[0].is("excluded") || !tokens[1].is(".") || !strings.EqualFold(tokens[2].text, a.Column) {
			return false
		}
		changed = append(changed, a.Column)
	}
	return c.Replace || !slices.ContainsFunc(all, func(name string) bool { return !containsName(changed, name) })
}

// CheckKey returns an error unless the table has a primary key and the ON CONFLICT columns match it.
func (i *Insert) CheckKey(key []string) error {
	if len(key) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, which ON CONFLICT requires", i.Table).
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

// seesConflict reports whether an ON CONFLICT clause starts n tokens ahead, as opposed to a join ON a column named conflict.
func (p *parser) seesConflict(n int) bool {
	next := p.at(n + 2)
	return p.at(n).is("ON") && p.at(n+1).is("CONFLICT") && (next.is("DO") || next.is("(") || next.is("ON") || next.is("WHERE"))
}

// onConflict parses an optional ON CONFLICT [(columns)] DO NOTHING or DO UPDATE SET … [WHERE …]. given is the action from a
// preceding INSERT OR REPLACE or OR IGNORE, or nil; a statement cannot have both.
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
		p.refuseWord("list the primary key columns: ON CONFLICT (id) DO …")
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
