package sql

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// Modify is a statement that deletes or changes rows of one table:
//
//	DELETE FROM orders o USING bad WHERE o.id = bad.id
//	UPDATE orders SET price = price * 2, note = NULL WHERE id = 7
//	TRUNCATE orders
//
// Conditions and values stay unparsed, because they may use syntax that only DuckDB supports.
type Modify struct {
	With   string // the leading WITH clause, or ""
	Table  string
	Alias  string       // defaults to the unqualified table name
	Set    []Assignment // UPDATE; nil: rows are deleted
	Others string       // other tables, after FROM or USING; "": none
	Where  string       // "": all rows
}

// Assignment is column = value in UPDATE.
type Assignment struct{ Column, Value string }

// Query rewrites an UPDATE or DELETE as a SELECT that returns the affected rows in table version at. The first column is the
// row id; the rest are the new column values.
func (m *Modify) Query(at int64, columns []schema.Field) string {
	values := map[string]string{}
	for _, a := range m.Set {
		values[strings.ToLower(a.Column)] = a.Value
	}

	id := column(m.Alias, wire.RowID)
	list := []string{id}
	for _, f := range columns {
		value, changed := values[strings.ToLower(f.Name)]
		if changed {
			value = "(" + value + ")"
		} else {
			value = kept(m.Alias, f)
		}
		list = append(list, value+" AS "+quote(f.Name))
	}

	text := m.With + "SELECT "
	if m.Others != "" {
		text += "DISTINCT ON (" + id + ") " // a row may have several join matches
	}
	text += strings.Join(list, ", ") + " FROM " + version(m.Table, at, m.Alias)
	if m.Others != "" {
		text += ", " + m.Others
	}
	if m.Where != "" {
		text += " WHERE (" + m.Where + ")"
	}
	return text
}

// version returns the FROM item for a table at a version.
func version(table string, at int64, alias string) string {
	return quote(wire.TargetTable) + " AS " + quote(alias)
}

// kept returns the select list item that carries over a column that an UPDATE or MERGE does not change. A type that DuckDB
// cannot represent exactly is read from a lossless companion column (see wire.KeptMark).
func kept(alias string, f schema.Field) string {
	if isExact(f.Type) {
		return column(alias, f.Name)
	}
	return column(alias, wire.KeptMark+f.Name)
}

// isExact reports whether all values of a type survive a round trip through DuckDB with the same type.
func isExact(t arrow.DataType) bool {
	switch t := t.(type) {
	case *arrow.DurationType, *arrow.FixedSizeBinaryType:
		return false
	case arrow.NestedType:
		return !slices.ContainsFunc(t.Fields(), func(f arrow.Field) bool { return !isExact(f.Type) })
	}
	return true
}

// Inexact returns the columns whose values or type may not survive a round trip through DuckDB.
func Inexact(columns []schema.Field) (some []schema.Field) {
	for _, f := range columns {
		if !isExact(f.Type) {
			some = append(some, f)
		}
	}
	return some
}

// column returns a column reference qualified with a table alias.
func column(alias, name string) string {
	return quote(alias) + "." + quote(name)
}

// deleteRows reads what follows DELETE FROM.
func (p *parser) deleteRows() *Modify {
	m := p.modified()
	if p.accept("USING") {
		m.Others = p.textUntil("WHERE", "RETURNING")
	}
	p.whichRows(m)
	return m
}

// update reads what follows UPDATE.
func (p *parser) update() *Modify {
	m := p.modified()
	p.expect("SET")
	m.Set = p.assignments("FROM", "WHERE", "RETURNING")
	if p.accept("FROM") {
		m.Others = p.textUntil("WHERE", "RETURNING")
	}
	p.whichRows(m)
	return m
}

// assignments parses a SET list (column = value, …), up to one of the keywords in until.
func (p *parser) assignments(until ...string) (all []Assignment) {
	until = append([]string{","}, until...)
	for more := true; more && p.err == nil; more = p.accept(",") {
		if p.sees("(") {
			all = append(all, p.assignedRow()...)
			continue
		}
		column := p.name()
		p.expect("=")
		all = append(all, Assignment{column, p.value(until...)})
	}
	return all
}

// assignedRow parses a multi-column assignment in a SET list: (columns) = (values).
func (p *parser) assignedRow() []Assignment {
	columns := p.names()
	p.expect("=")
	p.accept("ROW")
	if p.sees("(", "SELECT") || p.sees("(", "WITH") || p.sees("(", "FROM") {
		p.fail(unsupported("a subquery for several columns").WithHint("write one subquery per column, or UPDATE … SET … FROM (SELECT …) AS s WHERE …"))
	}
	return p.rowFor(columns)
}

// rowFor parses a parenthesized value list, and assigns the values to columns.
func (p *parser) rowFor(columns []string) (all []Assignment) {
	p.expect("(")
	for i, column := range columns {
		if i > 0 {
			p.expect(",")
		}
		all = append(all, Assignment{column, p.value(",", ")")})
	}
	p.expect(")")
	return all
}

// value returns an assigned expression's unparsed text, up to one of the tokens in until. DEFAULT becomes NULL, because columns
// have no defaults.
func (p *parser) value(until ...string) string {
	text := p.textUntil(until...)
	if strings.EqualFold(text, "DEFAULT") {
		return "NULL"
	}
	return text
}

// truncate reads what follows TRUNCATE.
func (p *parser) truncate() *Modify {
	p.accept("TABLE")
	in, name := p.qualifiedName()
	m := &Modify{Table: wire.JoinName(in, name), Alias: name}
	p.finish()
	return m
}

// modified parses a DML statement's target table and its alias.
func (p *parser) modified() *Modify {
	in, name := p.qualifiedName()
	m := &Modify{Table: wire.JoinName(in, name)}
	if !p.sees("SET") && !p.sees("USING") && !p.sees("RETURNING") {
		m.Alias = p.alias()
	}
	if m.Alias == "" {
		m.Alias = name
	}
	return m
}

func (p *parser) whichRows(m *Modify) {
	if p.accept("WHERE") {
		m.Where = p.textUntil("RETURNING")
	}
}

// textUntil consumes an UPDATE, DELETE or MERGE fragment, such as a WHERE condition, and returns it unparsed. It ends at one of
// words or at the end of the statement, but not inside brackets or CASE … END, after a dot, or at the FROM in IS DISTINCT FROM.
// Query clauses such as LIMIT or UNION are an error, because the text is embedded in a SELECT, where they would change the
// affected rows.
func (p *parser) textUntil(words ...string) string {
	start := p.at(0).start
	end := start
	for depth, last := 0, (token{}); depth >= 0 && !p.ended(); last = p.next() {
		t := p.at(0)
		isName := last.is(".") || last.is("DISTINCT") && t.is("FROM")
		if depth == 0 && !isName {
			if t.is(";") || slices.ContainsFunc(words, t.is) {
				break
			}
			if p.seesWord(queryWords) || p.sees("USING", "SAMPLE") || t.is("OFFSET") && p.at(1).kind == number {
				p.fail(errorAt(p.text, t.start, t.end, "%s is not allowed here", upper(t.text)).WithHint("choose rows with a subquery: WHERE id IN (SELECT id FROM … LIMIT 10)"))
				return ""
			}
		}
		switch {
		case isName:
		case t.is("(") || t.is("[") || t.is("CASE"):
			depth++
		case t.is(")") || t.is("]") || t.is("END"):
			depth--
		}
		if depth < 0 {
			p.syntaxError()
		}
		end = t.end
	}
	if end == start {
		p.syntaxError()
		return ""
	}
	return p.text[start:end]
}

// queryWords are the keywords that start a clause after WHERE, or a set operation. They are rejected in DML conditions and
// values unless quoted.
var queryWords = wordSet("GROUP HAVING WINDOW QUALIFY ORDER LIMIT FETCH UNION INTERSECT EXCEPT")
