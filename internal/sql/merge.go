package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Merge is MERGE INTO, which applies a source's rows to a table:
//
//	MERGE INTO customers c USING news n ON c.id = n.id
//	WHEN MATCHED AND n.gone THEN DELETE
//	WHEN MATCHED THEN UPDATE SET city = n.city
//	WHEN NOT MATCHED THEN INSERT (id, city) VALUES (n.id, n.city)
type Merge struct {
	With   string // the leading WITH clause, or ""
	Table  string
	Alias  string // defaults to the unqualified table name
	Source string // a table or a query, with its alias
	As     string // the alias of the source
	On     string // the condition, or USING (…)
	Cases  []MergeCase

	Returning bool // Query also returns the values of rows that are deleted
}

// MergeCase is one WHEN clause of a MERGE statement. The first clause that matches a row applies.
type MergeCase struct {
	Rows   MergeRows
	If     string // a further condition; "": none
	Action MergeAction
	Set    []Assignment // for an update or insert; nil: copy the source columns by name

	// Values holds the values of an INSERT without a column list; see Merge.Bind.
	Values []string

	// Message is the text of MergeError, or "".
	Message string
}

// MergeRows selects the rows to which a MERGE's WHEN clause applies: MATCHED, NOT MATCHED, or NOT MATCHED BY SOURCE.
type MergeRows uint8

// The kinds of WHEN clause in a MERGE statement.
const (
	Matched     MergeRows = iota // table rows that match a source row
	NotInTable                   // source rows without a matching table row
	NotInSource                  // table rows without a matching source row
)

// MergeAction is the action of a MERGE's WHEN clause, such as UPDATE or DELETE. Merge.Query returns it in its first column.
type MergeAction int32

// The actions of a MERGE's WHEN clause.
const (
	MergeNothing MergeAction = iota
	MergeUpdate
	MergeInsert
	MergeDelete

	// MergeError aborts the statement. Merge.Query returns it as MergeError plus the index of the clause.
	MergeError
)

// String returns the action's keyword, such as UPDATE, which RETURNING shows in the merge_action column.
func (a MergeAction) String() string {
	return [...]string{MergeNothing: "", MergeUpdate: "UPDATE", MergeInsert: "INSERT", MergeDelete: "DELETE", MergeError: "ERROR"}[min(a, MergeError)]
}

// inSource names a marker column that is added to a MERGE's source. After the outer join, it is null for table rows without a
// source row.
const inSource = "tarn.source"

// Bind assigns the values in each MERGE clause INSERT VALUES (…) without a column list to the table's columns, by position.
func (m *Merge) Bind(columns []schema.Field) error {
	for i, c := range m.Cases {
		if c.Values == nil {
			continue
		}
		if len(c.Values) != len(columns) {
			return fault.Errorf(fault.InvalidArgument, "INSERT gives %s for %s of table %q", fault.Count(len(c.Values), "value"), fault.Count(len(columns), "column"), m.Table).
				WithHint("list the target columns: INSERT (a, b) VALUES (…)")
		}
		m.Cases[i].Set = nil
		for k, value := range c.Values {
			m.Cases[i].Set = append(m.Cases[i].Set, Assignment{columns[k].Name, value})
		}
	}
	return nil
}

// Checks returns queries that validate a MERGE and yield no rows. They fail if a NOT MATCHED clause refers to the missing side
// of the join, whose columns would otherwise silently be null.
func (m *Merge) Checks(at int64) (queries []string) {
	for _, c := range m.Cases {
		from := m.Source + " AS " + quote(m.As)
		alias := m.As
		switch c.Rows {
		case Matched:
			continue
		case NotInSource:
			from = version(m.Table, at, m.Alias)
			alias = m.Alias
		}

		var values []string
		if c.If != "" {
			values = append(values, c.If)
		}
		for _, a := range c.Set {
			values = append(values, a.Value)
		}
		if slices.ContainsFunc(values, func(value string) bool { return !hasOnly(value, alias) }) {
			queries = append(queries, m.With+"SELECT "+strings.Join(values, ", ")+" FROM "+from+" WHERE false")
		}
	}
	return queries
}

// hasOnly reports whether every name in an expression is a column qualified with alias.
func hasOnly(value, alias string) bool {
	tokens := tokensOf(value)
	for i, t := range tokens {
		isColumn := i >= 2 && tokens[i-1].is(".") && strings.EqualFold(tokens[i-2].text, alias)
		isAlias := i+1 < len(tokens) && tokens[i+1].is(".") && strings.EqualFold(t.text, alias)
		isFunction := i+1 < len(tokens) && tokens[i+1].is("(") && t.kind == word && !expr.IsKeyword(t.text)
		if t.isName() && !isColumn && !isAlias && !isFunction && !t.is("NULL") {
			return false
		}
	}
	return true
}

// Query rewrites a MERGE as a SELECT that returns the affected rows in table version at. Its columns are the action, the table
// row's id if any, and the new column values. Unchanged values may follow in extra columns (prefixed with wire.KeptMark) and
// are then null among the new values; otherwise old and new values would share one type, which might not hold them exactly.
func (m *Merge) Query(at int64, columns []schema.Field) string {
	id := column(m.Alias, wire.RowID)
	action := "CASE"
	apart := m.keptApart(columns)
	values := make([]string, len(columns)+len(apart))
	for number, c := range m.Cases {
		when := " WHEN " + m.condition(c, id)
		code := int(c.Action)
		if c.Action == MergeError {
			code += number
		}
		action += fmt.Sprintf("%s THEN %d", when, code)
		for i, f := range columns {
			value := m.value(c, f)
			if value == kept(m.Alias, f) && slices.ContainsFunc(apart, func(a schema.Field) bool { return a.Name == f.Name }) {
				value = "NULL"
			}
			values[i] += when + " THEN " + value
		}
		for i, f := range apart {
			value := "NULL"
			if m.keeps(c, f.Name) {
				value = kept(m.Alias, f)
			}
			values[len(columns)+i] += when + " THEN " + value
		}
	}

	list := []string{action + " ELSE 0 END AS action", id}
	for i, f := range columns {
		list = append(list, "CASE"+values[i]+" END AS "+quote(f.Name))
	}
	for i, f := range apart {
		list = append(list, "CASE"+values[len(columns)+i]+" END AS "+quote(wire.KeptMark+f.Name))
	}

	join := " LEFT JOIN "
	if slices.ContainsFunc(m.Cases, func(c MergeCase) bool { return c.Rows == NotInSource }) {
		join = " FULL JOIN "
	}
	from := "(SELECT *, true AS " + quote(inSource) + " FROM " + m.Source + ") AS " + quote(m.As)
	text := "SELECT " + strings.Join(list, ", ") + " FROM " + from + join + version(m.Table, at, m.Alias) + " " + m.On
	return m.With + "SELECT * FROM (" + text + ") WHERE action > 0"
}

// condition returns the SQL condition under which a MERGE's WHEN clause applies. id is the row id column, which is null if no
// table row matches.
func (m *Merge) condition(c MergeCase, id string) string {
	source := column(m.As, inSource)
	text := id + " IS NOT NULL AND " + source
	switch c.Rows {
	case NotInTable:
		text = id + " IS NULL"
	case NotInSource:
		text = source + " IS NULL"
	}
	if c.If != "" {
		text += " AND (" + c.If + ")"
	}
	return text
}

// value returns the SQL expression for a column's new value under a MERGE's WHEN clause.
func (m *Merge) value(c MergeCase, f schema.Field) string {
	for _, a := range c.Set {
		if strings.EqualFold(a.Column, f.Name) {
			return "(" + a.Value + ")"
		}
	}
	switch {
	case m.keeps(c, f.Name):
		return kept(m.Alias, f)
	case c.Set == nil && (c.Action == MergeUpdate || c.Action == MergeInsert):
		return column(m.As, f.Name)
	}
	return "NULL"
}

// keptApart returns the table columns whose unchanged values a MERGE must select in an extra column: some WHEN clause leaves
// the column unchanged, and either another clause assigns it or DuckDB cannot represent all its values.
func (m *Merge) keptApart(columns []schema.Field) (apart []schema.Field) {
	for _, f := range columns {
		keeps := func(c MergeCase) bool { return m.keeps(c, f.Name) }
		gives := func(c MergeCase) bool { return !keeps(c) && (c.Action == MergeUpdate || c.Action == MergeInsert) }
		if slices.ContainsFunc(m.Cases, keeps) && (!isExact(f.Type) || slices.ContainsFunc(m.Cases, gives)) {
			apart = append(apart, f)
		}
	}
	return apart
}

// keeps reports whether a MERGE's WHEN clause needs a column's old value: it is an UPDATE that does not assign the column, or a
// DELETE with RETURNING.
func (m *Merge) keeps(c MergeCase, name string) bool {
	return c.Action == MergeDelete && m.Returning || c.Action == MergeUpdate && c.Set != nil && !slices.ContainsFunc(c.Set, func(a Assignment) bool { return strings.EqualFold(a.Column, name) })
}

// merge reads what follows MERGE INTO.
func (p *parser) merge() *Merge {
	target := p.modified()
	m := &Merge{Table: target.Table, Alias: target.Alias}
	p.expect("USING")
	m.Source, m.As = p.source()

	switch {
	case p.accept("USING"):
		m.On = "USING " + p.brackets()
	case p.accept("ON"):
		m.On = "ON (" + p.textUntil("WHEN") + ")"
	default:
		p.syntaxError()
	}

	for p.accept("WHEN") {
		m.Cases = append(m.Cases, p.mergeCase())
	}
	if len(m.Cases) == 0 {
		p.syntaxError()
	}
	return m
}

// source parses a MERGE source: a table, function or subquery, with its alias and optional column names. A table version may
// precede or follow the alias.
func (p *parser) source() (text, alias string) {
	start := p.at(0).start
	if !p.sees("(") {
		_, alias = p.qualifiedName()
	}
	if p.sees("(") {
		p.brackets()
	}
	text = p.text[start:p.in[max(p.pos-1, 0)].end] + p.oldVersion()
	if given := p.alias(); given != "" {
		alias = given
	}
	text += p.oldVersion()
	if alias != "" && p.sees("(") {
		text = "(SELECT * FROM " + text + " AS " + quote(alias) + p.brackets() + ")"
	}
	if alias == "" && p.err == nil {
		p.fail(fault.Errorf(fault.InvalidArgument, "the subquery of MERGE needs an alias").WithHint("USING (SELECT …) AS news"))
	}
	return text, alias
}

// oldVersion reads AS OF VERSION 2, AS OF TIMESTAMP '2024-05-06' or AT (VERSION => 2). It returns the text with a space
// before it, or "" if there is none.
func (p *parser) oldVersion() string {
	start := p.at(0).start
	switch {
	case p.seesAsOf():
		p.pos += 3
		p.next()
	case p.sees("AT", "(", "VERSION") || p.sees("AT", "(", "TIMESTAMP"):
		p.next()
		p.brackets()
	default:
		return ""
	}
	if p.err != nil {
		return ""
	}
	return " " + p.text[start:p.in[p.pos-1].end]
}

// brackets reads parenthesized text, including the parentheses.
func (p *parser) brackets() string {
	start := p.at(0).start
	p.expect("(")
	for depth := 1; depth > 0; {
		switch t := p.next(); {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.start == t.end:
			p.syntaxError()
			return ""
		}
	}
	return p.text[start:p.in[p.pos-1].end]
}

// mergeCase parses one WHEN clause of a MERGE statement, after the keyword WHEN.
func (p *parser) mergeCase() (c MergeCase) {
	switch {
	case p.accept("NOT", "MATCHED", "BY", "SOURCE"):
		c.Rows = NotInSource
	case p.accept("NOT", "MATCHED"):
		c.Rows = NotInTable
		if p.accept("BY") {
			p.expect("TARGET")
		}
	default:
		p.expect("MATCHED")
	}
	if p.accept("AND") {
		c.If = p.textUntil("THEN")
	}
	p.expect("THEN")

	switch inserts := c.Rows == NotInTable; {
	case p.accept("DO", "NOTHING"):
	case p.accept("ERROR"):
		c.Action = MergeError
		if p.at(0).kind == str {
			c.Message = p.next().text
		}
	case !inserts && p.accept("DELETE"):
		c.Action = MergeDelete
	case !inserts && p.accept("UPDATE"):
		c.Action = MergeUpdate
		p.byName()
		if p.accept("SET") && !p.accept("*") {
			c.Set = p.assignments("WHEN", "RETURNING")
		}
	case inserts && p.accept("INSERT"):
		c.Action = MergeInsert
		p.inserted(&c)
	default:
		p.syntaxError()
	}
	return c
}

// inserted parses the rest of a MERGE's INSERT action: [*], [(columns)] VALUES (…) or DEFAULT VALUES.
func (p *parser) inserted(c *MergeCase) {
	p.byName()
	switch {
	case p.accept("DEFAULT", "VALUES"):
		c.Set = []Assignment{}
	case p.accept("VALUES"):
		p.expect("(")
		for more := true; more && p.err == nil; more = p.accept(",") {
			c.Values = append(c.Values, p.value(",", ")"))
		}
		p.expect(")")
	case p.sees("("):
		columns := p.names()
		p.expect("VALUES")
		c.Set = p.rowFor(columns)
	default:
		p.accept("*")
	}
}

// byName parses an optional BY NAME after a MERGE's UPDATE or INSERT, where it is the default. It rejects BY POSITION.
func (p *parser) byName() {
	if p.sees("BY", "POSITION") {
		p.refuseWord("name the columns: UPDATE SET a = s.a, INSERT (a) VALUES (s.a)")
	}
	p.accept("BY", "NAME")
}
