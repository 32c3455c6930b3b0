package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/wire"
)

// Merge is MERGE INTO, which applies a source's rows to a table:
//
//	MERGE INTO customers c USING news n ON c.id = n.id
//	WHEN MATCHED AND n.gone THEN DELETE
//	WHEN MATCHED THEN UPDATE SET city = n.city
//	WHEN NOT MATCHED THEN INSERT (id, city) VALUES (n.id, n.city)
type Merge struct {
	With    Range
	Table   string
	Alias   string     // defaults to the unqualified table name
	Source  Range      // a table, function or subquery, with its alias
	As      string     // the alias of the source
	On      Expression // empty with Using
	Using   Range      // the parenthesized join columns
	Clauses []WhenClause
}

// WhenClause is one WHEN clause of a MERGE statement. The first clause that matches a row applies.
//
// An UPDATE or INSERT has Set or Values, or else copies the source's columns.
type WhenClause struct {
	Rows   MergeRows
	If     Expression // a further condition
	Action MergeAction

	Set     []Assignment
	Values  []Expression // of an INSERT without a column list
	ByName  bool         // copy the source's columns by name instead of position
	Message Expression   // of MergeError
}

// MergeRows selects the rows to which a MERGE's WHEN clause applies: MATCHED, NOT MATCHED, or NOT MATCHED BY SOURCE.
type MergeRows uint8

// The kinds of WHEN clause in a MERGE statement.
const (
	Matched     MergeRows = iota // table rows that match a source row
	NotInTable                   // source rows without a matching table row
	NotInSource                  // table rows without a matching source row
)

// MergeAction is the keyword of a WHEN clause's action, as RETURNING shows it in the merge_action column.
type MergeAction string

// The actions of a MERGE's WHEN clause.
const (
	MergeNothing MergeAction = ""
	MergeUpdate  MergeAction = "UPDATE"
	MergeInsert  MergeAction = "INSERT"
	MergeDelete  MergeAction = "DELETE"
	MergeError   MergeAction = "ERROR"
)

// Names in the query of a MERGE.
const (
	sourceRows  quotedName = HiddenPrefix + "source"
	matchedRows quotedName = HiddenPrefix + "matched"
	outcome     quotedName = HiddenPrefix + "outcome"
)

// RowNumber is the hidden column that numbers the rows of a MERGE's source, or the conflicting rows of an upsert.
const RowNumber = HiddenPrefix + "row"

// SourceQuery returns a query that has the columns of the source, and no rows.
func (m *Merge) SourceQuery() string {
	return string(build("%sSELECT * FROM %s LIMIT 0", optional("%s ", m.With), m.Source))
}

// SourceColumn returns the expression for a column of the source.
func (m *Merge) SourceColumn(name string) Expression { return Expression{rangeOf(column(m.As, name))} }

// Query returns a query over wire.TargetTable for the affected rows. values has the expressions that each clause needs.
// The result's columns are the index of the clause that applies, the table row's id or null, and then the values of all
// clauses.
//
// The source and the join are evaluated once. Unmatched rows are those that the join has not returned, so their clauses
// can see only their own side's columns.
func (m *Merge) Query(values [][]Expression) string {
	number := column(m.As, RowNumber)
	id := column(m.Alias, wire.RowID)
	source := build("%s AS %s", sourceRows, quotedName(m.As))
	outcomes, outputs := m.outcomes(values)

	rows := []snippet{build("SELECT * FROM %s", matchedRows)}
	const unmatched = "SELECT %s, %s AS %s FROM %s ANTI JOIN %s USING (%s)"
	if c, ok := outcomes[NotInTable]; ok {
		rows = append(rows, build(unmatched, number, c, outcome, source, matchedRows, quotedName(RowNumber)))
	}
	if c, ok := outcomes[NotInSource]; ok {
		rows = append(rows, build(unmatched, id, c, outcome, targetAs(m.Alias), matchedRows, quotedName(wire.RowID)))
	}

	numbered := build("SELECT *, row_number() OVER () AS %s FROM %s", quotedName(RowNumber), m.Source)
	matched := build("SELECT %s, %s, %s AS %s FROM %s JOIN %s %s%s",
		number, id, cmp.Or(outcomes[Matched], "NULL"), outcome, source, targetAs(m.Alias), optional("ON %s", m.On),
		optional("USING %s", m.Using))
	all := build("WITH %s AS MATERIALIZED (%s), %s AS MATERIALIZED (%s) %s",
		sourceRows, numbered, matchedRows, matched, separated(rows, " UNION ALL BY NAME "))
	list := append([]snippet{build("%s.clause", outcome), quotedName(wire.RowID).sql()}, outputs...)
	return string(build("%sSELECT %s FROM (%s) WHERE %s.clause >= 0",
		optional("%s ", m.With), separated(list, ", "), all, outcome))
}

// outcomes returns one CASE expression for each kind of clause, and the references to all their values:
//
//	CASE WHEN (n.gone) THEN struct_pack(clause := 0) WHEN true THEN struct_pack(clause := 1, "tarn.0" := (n.city)) END
//
// So each condition is evaluated at most once for a row, and a value only if its clause applies. DuckDB combines the
// structs by field name, and no two values share a field, so each keeps its own type.
func (m *Merge) outcomes(values [][]Expression) (cases map[MergeRows]snippet, outputs []snippet) {
	cases = map[MergeRows]snippet{}
	for i, c := range m.Clauses {
		fields := []snippet{build("clause := %s", integer(i))}
		if c.Action == MergeNothing {
			fields[0] = "clause := -1"
		}
		for _, value := range values[i] {
			name := outputName(len(outputs))
			fields = append(fields, build("%s := %s", name, value))
			outputs = append(outputs, build("%s.%s", outcome, name))
		}
		cases[c.Rows] += build(" WHEN %s THEN struct_pack(%s)",
			cmp.Or(optional("%s", c.If), "true"), separated(fields, ", "))
	}

	for rows, whens := range cases {
		cases[rows] = build("CASE%s END", whens)
	}
	return cases, outputs
}

// merge reads what follows MERGE INTO.
func (p *parser) merge() *Merge {
	target := p.modified()
	m := &Merge{Table: target.Table, Alias: target.Alias}
	p.expect("USING")
	m.Source, m.As = p.source()

	switch {
	case p.accept("USING"):
		start := p.pos
		p.names()
		m.Using = p.since(start)
	case p.accept("ON"):
		m.On = p.expressionUntil("WHEN")
	default:
		p.syntaxError()
	}

	for p.accept("WHEN") {
		m.Clauses = append(m.Clauses, p.whenClause())
	}
	if len(m.Clauses) == 0 {
		p.syntaxError()
	}
	return m
}

// source parses a MERGE source: a table, function or subquery, with its alias and optional column names. A table
// version may precede or follow the alias.
func (p *parser) source() (_ Range, alias string) {
	start := p.pos
	alias = string(sourceRows)
	if !p.sees("(") {
		in, name := p.qualifiedName()
		p.aliased = append(p.aliased, wire.JoinName(in, name))
		alias = name
	}
	p.skipParentheses()
	p.skipVersion()
	alias = cmp.Or(p.alias(), alias)
	p.skipParentheses()
	p.skipVersion()
	return p.since(start), alias
}

func (p *parser) skipParentheses() {
	if p.sees("(") {
		p.skip()
	}
}

// skipVersion consumes an optional AS OF VERSION 2, AS OF TIMESTAMP '2024-05-06' or AT (VERSION => 2).
func (p *parser) skipVersion() {
	if p.accept("SINCE", "VERSION") || p.accept("AS", "OF", "VERSION") || p.accept("AS", "OF", "TIMESTAMP") ||
		((p.sees("AT", "(", "VERSION") || p.sees("AT", "(", "TIMESTAMP")) && p.accept("AT")) {
		p.skip()
	}
}

// whenClause parses one WHEN clause of a MERGE statement, after the keyword WHEN.
func (p *parser) whenClause() (c WhenClause) {
	switch {
	case p.accept("NOT", "MATCHED", "BY", "SOURCE"):
		c.Rows = NotInSource
	case p.accept("NOT", "MATCHED", "BY", "TARGET") || p.accept("NOT", "MATCHED"):
		c.Rows = NotInTable
	default:
		p.expect("MATCHED")
	}
	if p.accept("AND") {
		c.If = p.expressionUntil("THEN")
	}
	p.expect("THEN")

	switch inserts := c.Rows == NotInTable; {
	case p.accept("DO", "NOTHING"):
	case p.accept("ERROR"):
		c.Action = MergeError
		if !p.ended() && !p.sees(";") && !p.sees("WHEN") && !p.sees("RETURNING") {
			c.Message = p.expressionUntil("WHEN", "RETURNING")
		}
	case !inserts && p.accept("DELETE"):
		c.Action = MergeDelete
	case !inserts && p.accept("UPDATE"):
		c.Action = MergeUpdate
		if !p.copies(&c) && p.accept("SET") && !p.accept("*") {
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

// inserted parses the rest of a MERGE's INSERT action: [BY NAME | BY POSITION] [*], [(columns)] VALUES (…) or DEFAULT
// VALUES.
func (p *parser) inserted(c *WhenClause) {
	switch {
	case p.copies(c) || p.sees("*"):
		p.accept("*")
	case p.accept("DEFAULT", "VALUES"):
		c.Set = []Assignment{}
	case p.accept("VALUES"):
		c.Values = p.row()
	case p.sees("("):
		columns := p.names()
		p.expect("VALUES")
		c.Set = p.rowFor(columns)
	}
}

// copies parses an optional BY NAME or BY POSITION after a MERGE's UPDATE or INSERT, and reports whether it was there.
func (p *parser) copies(c *WhenClause) bool {
	c.ByName = p.accept("BY", "NAME")
	return c.ByName || p.accept("BY", "POSITION")
}
