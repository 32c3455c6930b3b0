package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Change is a parsed DDL, DML or transaction control statement. Exactly one of its statement fields is set.
type Change struct {
	Create      *Create
	Insert      *Insert
	Modify      *Modify
	Merge       *Merge
	Alter       *Alter
	DropIndex   *DropIndex
	Drop        *Drop
	Sequence    *Sequence
	Copy        *Copy
	DropCopyJob *DropCopyJob
	Rights      *wire.ChangeRights
	Transaction string // BEGIN, COMMIT or ROLLBACK

	// Skipped says why a statement of a PostgreSQL dump does nothing but warn. No result of a query depends on it.
	Skipped string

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

	tree syntax.Stmt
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

// change parses a whole DDL, DML or transaction control statement.
func (p *parser) change() *Change {
	switch {
	case p.sees("WITH") || p.sees("INSERT") || p.sees("DELETE") || p.sees("UPDATE") || p.sees("MERGE"):
		return p.changeRows()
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
func (p *parser) refuseWord(hint string) { p.fail(wordError(p.at(0).text, hint)) }

func wordError(keyword, hint string) error {
	return fault.Errorf(fault.Unsupported, "%s is not supported here", upper(keyword)).WithHint("%s", hint)
}
