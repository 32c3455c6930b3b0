package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Change is a parsed DDL, DML or transaction control statement. Exactly one of its statement fields is set.
type Change struct {
	Create      *Create
	Insert      *Insert
	Modify      *Modify
	Merge       *Merge
	Alter       *Alter
	Index       *Index
	Drop        *Drop
	Copy        *Copy
	DropCopyJob *DropCopyJob
	Rights      *wire.ChangeRights
	Transaction string // BEGIN, COMMIT or ROLLBACK

	CreateView   *wire.CreateView
	CreateSchema *wire.CreateSchema
	DropSchema   *wire.DropSchema

	CreateMaterialized *wire.CreateTable // without fields
	WithNoData         bool              // of CreateMaterialized
	Refresh            string            // a materialized view
	CreateTask         *wire.CreateTask
	AlterTask          *wire.AlterTask

	Clone    *Clone
	Rollback *wire.RollbackTable
	Undrop   *wire.UndropTable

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

// change parses a whole DDL, DML or transaction control statement. A query inside the statement is not checked, because
// it may use syntax that only DuckDB supports.
func (p *parser) change() *Change {
	with := p.with()
	switch {
	case p.sees("INSERT") || p.sees("DELETE") || p.sees("UPDATE") || p.sees("MERGE"):
		return p.changeRows(with)
	case !with.IsEmpty():
		p.syntaxError()
		return nil
	case p.accept("COPY"):
		return ddlParser{p}.copyFiles()
	case p.accept("TRUNCATE"):
		return &Change{Modify: p.truncate()}
	}
	if c := (ddlParser{p}).definition(); c != nil {
		return c
	}
	return &Change{Transaction: p.transaction()}
}

// changeRows parses a DML statement with an optional RETURNING clause. with is its leading WITH clause.
func (p *parser) changeRows(with Range) *Change {
	if slices.ContainsFunc(with.tokens, func(t token) bool { return strings.EqualFold(t.text, wire.TargetTable) }) {
		// A query with this name would replace the target, and could forge row ids.
		p.fail(fault.Errorf(fault.InvalidArgument, "%q is reserved in WITH", wire.TargetTable).
			WithHint("use another name, or a parameter for the value"))
	}

	c := &Change{}
	table := ""
	alias := ""
	switch {
	case p.accept("INSERT"):
		c.Insert = p.insert(with)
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

	c.Returning = p.returning(with, table, alias)
	p.finish()
	return c
}

// with reads an optional WITH name AS (…), ….
func (p *parser) with() Range {
	start := p.pos
	for more := p.sees("WITH"); more && !p.ended(); more = p.sees("AS") || p.sees("USING") || p.sees(",") {
		for !p.ended() && !p.sees("(") && !p.sees(";") {
			p.next()
		}
		if !p.sees("(") {
			p.syntaxError()
		}
		verb := p.at(1)
		if (verb.is("INSERT") || verb.is("UPDATE") || verb.is("DELETE") || verb.is("MERGE")) && p.at(2).isName() {
			p.fail(unsupported(upper(verb.text) + " in WITH").
				WithHint("run it as a statement of its own, in the same transaction"))
		}
		p.skip()
	}
	return p.since(start)
}

// transactions maps each transaction control keyword to its standard form: BEGIN, COMMIT or ROLLBACK.
var transactions = map[string]string{
	"BEGIN":    "BEGIN",
	"START":    "BEGIN",
	"COMMIT":   "COMMIT",
	"END":      "COMMIT",
	"ROLLBACK": "ROLLBACK",
	"ABORT":    "ROLLBACK",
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
