package sql

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Change is a parsed DDL, DML or transaction control statement. Exactly one of its statement fields is set.
type Change struct {
	Create      *Create
	Insert      *Insert
	Modify      *Modify
	Merge       *Merge
	Alter       *wire.AlterTable
	Index       *Index
	Drop        *Drop
	Transaction string // BEGIN, COMMIT or ROLLBACK

	CreateView   *wire.CreateView
	DropView     *wire.DropView
	CreateSchema *wire.CreateSchema
	DropSchema   *wire.DropSchema

	Returning *Returning // nil: the result is the number of rows

	// Schema is the schema of a new table or view, or "" if the statement names none. It must exist.
	Schema string
}

// Modified returns the table in which an UPDATE, DELETE or MERGE changes rows, or "".
func (c *Change) Modified() string {
	switch {
	case c.Modify != nil:
		return c.Modify.Table
	case c.Merge != nil:
		return c.Merge.Table
	}
	return ""
}

// Create is CREATE TABLE.
type Create struct {
	Table wire.CreateTable
	Query string // the query of CREATE TABLE AS; "": none
}

// Insert is INSERT INTO.
type Insert struct {
	Table   string
	Alias   string          // in RETURNING
	Columns []string        // target columns; nil: all columns in table order
	ByName  bool            // BY NAME: match the query's columns to the table's by name
	Rows    [][]*expr.Value // VALUES, if all are literals
	Query   string          // otherwise the query that produces the rows
	Refusal error           // why VALUES could not be parsed as literals and became Query, or nil

	Conflict *OnConflict // nil: a duplicate key is an error
}

// Drop is DROP TABLE.
type Drop struct {
	Table    string
	IfExists bool
}

// change parses a whole DDL, DML or transaction control statement. A query inside the statement is not checked, because it may
// use syntax that only DuckDB supports.
func (p *parser) change() *Change {
	with := p.with()
	switch {
	case p.sees("INSERT") || p.sees("DELETE") || p.sees("UPDATE") || p.sees("MERGE"):
		return p.changeRows(with)
	case with != "":
		p.syntaxError()
		return nil
	case p.accept("CREATE"):
		return p.create()
	case p.accept("TRUNCATE"):
		return &Change{Modify: p.truncate()}
	case p.accept("ALTER", "TABLE"):
		return &Change{Alter: p.alter()}
	case p.accept("ALTER", "VIEW"):
		return &Change{Alter: p.renameView()}
	case p.accept("DROP", "TABLE"):
		drop := &Drop{IfExists: p.accept("IF", "EXISTS")}
		drop.Table = p.tableName()
		p.dependents()
		p.finish()
		return &Change{Drop: drop}
	case p.accept("DROP", "VIEW"):
		return p.dropView()
	case p.accept("DROP", "INDEX"):
		return p.dropIndex()
	case p.accept("DROP", "SCHEMA"):
		return p.dropSchema()
	}
	return &Change{Transaction: p.transaction()}
}

// changeRows parses a DML statement with an optional RETURNING clause. with is its leading WITH clause.
func (p *parser) changeRows(with string) *Change {
	c := &Change{}
	table := ""
	alias := ""
	switch {
	case p.accept("INSERT"):
		conflict := p.orConflict()
		p.expect("INTO")
		c.Insert = p.insert(with)
		c.Insert.Conflict = p.onConflict(conflict)
		table = c.Insert.Table
		alias = c.Insert.Alias
	case p.accept("MERGE"):
		p.expect("INTO")
		c.Merge = p.merge()
		c.Merge.With = with
		table = c.Merge.Table
		alias = c.Merge.Alias
	case p.accept("UPDATE"):
		c.Modify = p.update()
	default:
		p.expect("DELETE")
		p.expect("FROM")
		c.Modify = p.deleteRows()
	}
	if c.Modify != nil {
		c.Modify.With = with
		table = c.Modify.Table
		alias = c.Modify.Alias
	}

	c.Returning = p.returning(table, alias)
	p.finish()
	return c
}

// with reads WITH name AS (…), … and returns its text, or "".
func (p *parser) with() string {
	if !p.sees("WITH") {
		return ""
	}
	start := p.at(0).start
	for more := true; more && !p.ended(); {
		for !p.ended() && !p.sees("(") {
			p.next()
		}
		p.brackets()
		more = p.sees("AS") || p.sees(",")
	}
	return p.text[start:p.at(0).start]
}

// transactions maps each transaction control keyword to its standard form: BEGIN, COMMIT or ROLLBACK.
var transactions = map[string]string{
	"BEGIN": "BEGIN", "START": "BEGIN", "COMMIT": "COMMIT", "END": "COMMIT", "ROLLBACK": "ROLLBACK", "ABORT": "ROLLBACK",
}

// transaction reads BEGIN, COMMIT or ROLLBACK. Options such as READ ONLY are ignored.
func (p *parser) transaction() string {
	word := transactions[upper(p.at(0).text)]
	if word == "" {
		p.fail(refuseStatement(p.at(0), p.at(1)))
		return ""
	}
	for !p.ended() && !p.sees(";") {
		p.next()
	}
	p.finish()
	return word
}

// names parses a parenthesized list of names.
func (p *parser) names() []string {
	p.expect("(")
	list := []string{p.name()}
	for p.accept(",") {
		list = append(list, p.name())
	}
	p.expect(")")
	return list
}

// insert parses the rest of an INSERT INTO statement. with is its leading WITH clause.
func (p *parser) insert(with string) *Insert {
	in, name := p.qualifiedName()
	i := &Insert{Table: wire.JoinName(in, name), Alias: name}
	if p.accept("AS") {
		i.Alias = p.name()
	}
	if p.sees("(") && !p.at(1).is("SELECT") && !p.at(1).is("WITH") && !p.at(1).is("FROM") && !p.at(1).is("VALUES") {
		i.Columns = p.names()
	}

	i.ByName = p.accept("BY", "NAME")
	p.accept("BY", "POSITION")
	if p.accept("DEFAULT", "VALUES") {
		i.Columns = []string{}
		i.Rows = [][]*expr.Value{{}}
		return i
	}

	if i.ByName && i.Columns != nil {
		p.fail(fault.Errorf(fault.InvalidArgument, "INSERT BY NAME cannot have a column list").WithHint("remove either BY NAME or the column list"))
	}

	if p.sees("VALUES") && !i.ByName {
		p.defaults()
		start := p.pos
		i.Rows = p.rows()
		if p.err == nil {
			return i
		}
		i.Rows = nil
		i.Refusal = p.err
		p.err = nil
		p.pos = start
	}
	i.Query = p.queryOfInsert()
	if with != "" {
		i.Query = with + "(" + i.Query + ")"
	}
	return i
}

// defaults replaces each remaining DEFAULT value by NULL, because columns have no defaults. Token offsets do not change.
func (p *parser) defaults() {
	text := []byte(p.text)
	for i := p.pos + 1; i < len(p.in)-1; i++ {
		before := p.in[i-1]
		after := p.in[i+1]
		if p.in[i].is("DEFAULT") && (before.is("(") || before.is(",")) && (after.is(")") || after.is(",")) {
			copy(text[p.in[i].start:], "NULL   ")
			p.in[i].text = "NULL"
		}
	}
	p.text = string(text)
}

// rows reads VALUES (…), … up to RETURNING or the end of the statement. A value that is not a literal is an error.
func (p *parser) rows() [][]*expr.Value {
	p.expect("VALUES")
	rows := [][]*expr.Value{p.row()}
	for p.accept(",") {
		rows = append(rows, p.row())
	}
	if !p.sees("RETURNING") && !p.seesConflict(0) {
		p.finish()
	}
	return rows
}

func (p *parser) row() []*expr.Value {
	p.expect("(")
	var row []*expr.Value
	for _, n := range p.list() {
		if n.e.Op != expr.Literal {
			p.fail(unsupported(fmt.Sprintf("%s, which is not a literal, in VALUES", n.e)).WithHint("use a literal"))
		}
		row = append(row, n.e.Lit)
	}
	p.expect(")")
	return row
}

// queryOfInsert returns the unparsed source query of an INSERT, up to ON CONFLICT or RETURNING.
func (p *parser) queryOfInsert() string {
	depth := 0
	for i, t := range p.in[p.pos:] {
		switch {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case depth == 0 && i > 0 && (t.is("RETURNING") || p.seesConflict(i)):
			text := p.text[p.at(0).start:t.start]
			p.pos += i
			return strings.TrimSpace(text)
		}
	}
	return p.rest()
}

// rest consumes the rest of the statement and returns it unparsed, such as the query in CREATE TABLE AS.
func (p *parser) rest() string {
	if p.ended() {
		p.syntaxError()
		return ""
	}
	text := p.text[p.at(0).start:]
	p.pos = len(p.in)
	return strings.TrimRight(text, "; \t\r\n")
}

// refuseWord rejects the current token as a keyword that Tarn does not support here.
func (p *parser) refuseWord(hint string) {
	p.fail(fault.Errorf(fault.Unsupported, "%s is not supported here", upper(p.at(0).text)).WithHint("%s", hint))
}
