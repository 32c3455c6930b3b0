package sql

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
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
	Optimize    *Modify // only Table, Alias and Where
	Sequence    *Sequence
	Copy        *Copy
	DropCopyJob *DropCopyJob
	Rights      *objdef.ChangeRights
	Transaction string // BEGIN, COMMIT or ROLLBACK

	SetConstraints *SetConstraints

	// Skipped says why a statement of a PostgreSQL dump does nothing but warn. No result of a query depends on it.
	Skipped string

	CreateView   *objdef.CreateView
	CreateSchema *objdef.CreateSchema
	DropSchema   *objdef.DropSchema
	SetQuota     *objdef.SetQuota

	CreateMaterialized *wire.CreateTable // without fields
	WithNoData         bool              // of CreateMaterialized
	Refresh            string            // a materialized view
	CreateTask         *objdef.CreateTask
	AlterTask          *objdef.AlterTask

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

// Written returns the table into which a statement writes rows, or "".
func (c *Change) Written() string {
	switch {
	case c.Insert != nil:
		return c.Insert.Table
	case c.Create != nil:
		return c.Create.Table.Name
	case c.Copy != nil:
		return c.Copy.Table
	}
	return c.Modified()
}

var rowVerbs = syntax.WordSet("INSERT UPDATE DELETE MERGE")

// change lowers a DDL, DML or transaction control statement. The options of the last, such as READ ONLY, are ignored.
func (sl *statementLowerer) change() *Change {
	verb := sl.input.Verb()
	if sl.input.StartsWith("with") || rowVerbs[verb] {
		return sl.changeRows()
	}
	if control := transactions[verb]; control != "" {
		return &Change{Transaction: control}
	}
	return sl.newDefinitionLowerer().change()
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

func wordError(keyword, hint string) error {
	return fault.Errorf(fault.Unsupported, "%s is not supported here", upper(keyword)).WithHint("%s", hint)
}
