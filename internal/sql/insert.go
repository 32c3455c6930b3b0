package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Insert is INSERT INTO or INSERT OVERWRITE. Its rows come from either Rows or Source.
type Insert struct {
	With      Range
	Table     string
	Alias     string   // defaults to the unqualified table name
	Overwrite bool     // replace all rows of the table
	Columns   []string // target columns; nil: all columns in table order
	ByName    bool     // match the columns of Source to the table's by name

	Rows   [][]Expression // VALUES
	Source Range          // a query

	Conflict *OnConflict // nil: a duplicate key is an error

	sourceWith Range // the WITH clause directly before VALUES
}

// SourceQuery returns the query for the rows of INSERT … SELECT.
func (i *Insert) SourceQuery() string { return i.within(i.Source.sql()) }

// ValuesQuery returns a query that evaluates expressions of VALUES. Its result is one row with a column for each
// expression, because several rows would get a common type.
func (i *Insert) ValuesQuery(values []Expression) string {
	return i.within(build("%sVALUES (%s)", optional("%s ", i.sourceWith), separated(values, ", ")))
}

// HasWith reports whether the rows may use common table expressions.
func (i *Insert) HasWith() bool { return !i.With.IsEmpty() || !i.sourceWith.IsEmpty() }

// Mentions reports whether the rows may come from a table or view.
func (i *Insert) Mentions(table string) bool {
	mentions := func(e Expression) bool { return e.Mentions(table) }
	return i.With.Mentions(table) || i.sourceWith.Mentions(table) || i.Source.Mentions(table) ||
		slices.ContainsFunc(slices.Concat(i.Rows...), mentions)
}

// within puts a query into the scope of the statement's WITH clause.
func (i *Insert) within(query snippet) string {
	if i.With.IsEmpty() {
		return string(query)
	}
	return string(build("%s SELECT * FROM (%s)", i.With, query))
}

// insert parses what follows INSERT.
func (p *parser) insert(with Range) *Insert {
	i := &Insert{With: with, Conflict: p.orConflict()}
	i.Overwrite = p.accept("OVERWRITE")
	if !i.Overwrite {
		p.expect("INTO")
	} else if !p.accept("INTO") {
		p.accept("TABLE")
	}

	in, name := p.qualifiedName()
	i.Table = wire.JoinName(in, name)
	i.Alias = name
	p.aliased = append(p.aliased, i.Table)
	if p.accept("AS") {
		i.Alias = p.name()
	}
	p.insertColumns(i)
	p.insertSource(i)

	i.Conflict = p.onConflict(i.Conflict)
	if i.Overwrite && i.Conflict != nil {
		p.fail(unsupported("INSERT OVERWRITE with ON CONFLICT").
			WithHint("deduplicate the rows: SELECT DISTINCT ON (id) …"))
	}
	return i
}

// insertColumns parses the clauses between an INSERT's table and its rows.
func (p *parser) insertColumns(i *Insert) {
	i.ByName = p.accept("BY", "NAME")
	ordered := i.ByName || p.accept("BY", "POSITION")
	if p.sees("(") && !p.at(1).is("(") && (!p.all().startsQuery(p.pos+1) || p.at(2).is(",") || p.at(2).is(")")) {
		i.Columns = p.names()
	}
	if !ordered && !p.accept("BY", "POSITION") {
		i.ByName = p.accept("BY", "NAME")
	}

	switch {
	case i.ByName && i.Columns != nil:
		p.fail(fault.Errorf(fault.InvalidArgument, "INSERT BY NAME cannot have a column list").
			WithHint("remove either BY NAME or the column list"))
	case p.sees("PARTITION"):
		p.refuseWord("replace some rows with DELETE and INSERT in a transaction, or with tarn ingest --mode replace")
	case p.sees("OVERRIDING"):
		p.refuseWord("remove the clause: tables have no identity columns")
	}
}

// insertSource parses an INSERT's rows: DEFAULT VALUES, VALUES or a query.
func (p *parser) insertSource(i *Insert) {
	if i.Columns == nil && !i.ByName && p.accept("DEFAULT", "VALUES") {
		i.Columns = []string{}
		i.Rows = [][]Expression{{}}
		return
	}
	if !p.sees("(") && !p.all().startsQuery(p.pos) {
		p.syntaxError()
	}

	start := p.pos
	source := p.rangeUntil(func() bool { return p.sees("RETURNING") || p.seesConflict() })
	if p.err != nil {
		return
	}
	end := p.pos

	inner := source.unwrapped()
	wrapping := (len(source.tokens) - len(inner.tokens)) / 2
	p.pos = start + wrapping
	with := p.with()
	if !i.ByName && isValues(p.all().slice(min(p.pos, end-wrapping), end-wrapping)) {
		i.sourceWith = with
		i.Rows = p.rows()
	} else {
		i.Source = source
	}
	if p.err == nil {
		p.pos = end
	}
}

// isValues reports whether a query is only a VALUES list, without ORDER BY, UNION and so on.
func isValues(r Range) bool {
	at := 0
	for ((at == 0 && r.at(at).is("VALUES")) || (at > 0 && r.at(at).is(","))) && r.at(at+1).is("(") {
		at = r.closing(at+1) + 1
	}
	return at > 0 && (at == len(r.tokens) || (at == len(r.tokens)-1 && r.at(at).is(",")))
}

// rows parses VALUES (…), ….
func (p *parser) rows() (rows [][]Expression) {
	for more := p.accept("VALUES"); more && p.sees("("); more = p.accept(",") {
		rows = append(rows, p.row())
	}
	return rows
}

// row parses a parenthesized list of values.
func (p *parser) row() []Expression {
	p.expect("(")
	row := []Expression{p.expressionUntil()}
	for p.accept(",") && !p.sees(")") {
		row = append(row, p.expressionUntil())
	}
	p.expect(")")
	return row
}
