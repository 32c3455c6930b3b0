package sql

import (
	"errors"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// definitionLowerer translates a syntax.Definition into the requests of a node.
//
// It also lowers a definition that has a syntax error, because the first mistake in the text explains the most: in
// (id PRIMARY KEY) that is the unknown type PRIMARY. Such a definition is incomplete, so failAt ignores the errors of
// all parts that do not precede the syntax error.
type definitionLowerer struct {
	*statementLowerer
	definition syntax.Definition // nil for other statements
	syntaxErr  *syntax.Error
}

func (sl *statementLowerer) newDefinitionLowerer() *definitionLowerer {
	tree, _ := sl.tree() // the definition has its own error
	definition, err := syntax.DefinitionIn(withoutExplain(tree))
	return &definitionLowerer{statementLowerer: sl, definition: definition, syntaxErr: err}
}

// isParsed reports whether a part of the statement is complete, and precedes the syntax error.
func (d *definitionLowerer) isParsed(part syntax.Span) bool {
	return d.syntaxErr == nil || (part.Input() != "" && part.End() <= d.syntaxErr.Start())
}

// failAt records an error in a part of the statement. err may be nil.
func (d *definitionLowerer) failAt(part syntax.Span, err error) {
	if d.isParsed(part) {
		d.fail(err)
	}
}

// failStatement records an error that concerns the whole statement.
func (d *definitionLowerer) failStatement(err error) { d.failAt(syntax.Span{}, err) }

// unexpected records a syntax error at the first token of a part.
func (d *definitionLowerer) unexpected(part syntax.Span) {
	d.failAt(part, d.positionAt(part.Start()).syntaxError())
}

// lowerRule calls f to lower x, which is the expression of a check, policy or mask, or nil.
func (d *definitionLowerer) lowerRule(kind string, x syntax.Expr, f func(*lowerer)) {
	if d.err == nil && x != nil && d.isParsed(x.Pos()) {
		d.lower(f)
		d.err = refuseInRule(kind, d.err)
	}
}

// refuseInRule rewords the error for a Feature within a check, policy or mask, which DuckDB cannot evaluate instead. It
// returns other errors unchanged, and all errors if kind is "".
func refuseInRule(kind string, err error) error {
	feature, isFeature := errors.AsType[Feature](err)
	if !isFeature || kind == "" {
		return err
	}

	refusal := fault.Errorf(fault.Unsupported, "%s is not allowed in a %s", string(feature), kind)
	if kind != "check" {
		return refusal.WithHint("use comparisons, CASE, the functions of the node's engine, current_user, " +
			"user_attribute('name') and pg_has_role('role', 'member')")
	}
	functions := slices.DeleteFunc(expr.FunctionNames(), func(name string) bool {
		return name == "now" || slices.Contains(expr.Rankings, name) || expr.Op(name).IsAggregate()
	})
	return refusal.WithHint("a check can use comparisons, IN, BETWEEN, LIKE, arithmetic, CASE, casts, "+
		"and the functions %s", strings.Join(functions, ", "))
}

// finish returns the first error of the statement.
func (d *definitionLowerer) finish() error {
	if d.err != nil || d.syntaxErr == nil {
		return d.err
	}
	refuse := func(position) error { return nil }
	if d.syntaxErr.InExpr {
		refuse = position.refuseDialect
	}
	d.err = refuseInRule(d.syntaxErr.Rule, d.explain(d.syntaxErr, refuse))
	return d.err
}

// change lowers a definition that changes the lake.
func (d *definitionLowerer) change() *Change {
	if d.definition == nil && d.syntaxErr == nil {
		d.fail(d.position(0).refuseStatement())
		return &Change{}
	}

	c := &Change{}
	if d.syntaxErr == nil || d.syntaxErr.Kind != syntax.UnknownObject {
		c = d.request()
	}
	err := d.finish()
	if reason := d.reasonToSkip(err); reason != "" {
		d.err = nil
		c = &Change{Skipped: reason}
	}

	hasQuery := c.CreateView != nil || c.CreateMaterialized != nil || (c.Create != nil && c.Create.Query != "")
	if !hasQuery && c.Copy == nil && c.Modify == nil && d.input.Parameters() > 0 {
		d.err = fault.Errorf(fault.Unsupported, "%s cannot have parameters", d.input.Verb()).
			WithHint("write the values as literals; only queries, DML and CREATE TABLE … AS take parameters")
	}
	return c
}

func (d *definitionLowerer) request() *Change {
	switch x := d.definition.(type) {
	case *syntax.CreateTable:
		return d.createTable(x)
	case *syntax.CloneTable:
		return d.clone(x)
	case *syntax.CreateView:
		return d.createView(x)
	case *syntax.CreateMaterializedView:
		return d.createMaterialized(x)
	case *syntax.CreateSchema:
		return &Change{CreateSchema: d.createSchema(x)}
	case *syntax.SetQuota:
		return &Change{SetQuota: d.setQuota(x)}
	case *syntax.CreateSequence:
		return d.createSequence(x)
	case *syntax.CreateIndex:
		return &Change{Alter: d.createIndex(x)}
	case *syntax.CreateTask:
		return &Change{CreateTask: d.createTask(x)}
	case *syntax.ControlTask:
		return &Change{AlterTask: d.alterTask(x)}
	case *syntax.Alter:
		return d.alter(x)
	case *syntax.Drop:
		return d.drop(x)
	case *syntax.Comment:
		return &Change{Alter: d.comment(x)}
	case *syntax.Truncate:
		return &Change{Modify: d.truncate(x)}
	case *syntax.Revert:
		return &Change{Modify: d.revert(x)}
	case *syntax.SetConstraints:
		return &Change{SetConstraints: d.setConstraints(x)}
	case *syntax.Refresh:
		return &Change{Refresh: d.tableName(x.Name)}
	case *syntax.Optimize:
		name := d.tableName(x.Name)
		_, alias := wire.SplitName(name)
		return &Change{Optimize: &Modify{Table: name, Alias: alias, Where: x.Where}}
	case *syntax.Restore:
		return &Change{Rollback: &wire.RollbackTable{Name: d.tableName(x.Name), To: d.pointInTime(x.To)}}
	case *syntax.Undrop:
		return &Change{Undrop: d.undrop(x)}
	case *syntax.CopyFiles:
		return d.copyFiles(x)
	case *syntax.DropCopyJob:
		return &Change{DropCopyJob: &DropCopyJob{Table: d.tableName(x.Table), URL: x.URL, IfExists: x.IfExists}}
	}
	return &Change{Rights: d.rights()}
}

// withoutComments has the kinds of objects that exist in Tarn, but have comments only in PostgreSQL.
var withoutComments = syntax.WordSet("CONSTRAINT DATABASE INDEX POLICY ROLE SCHEMA SEQUENCE")

// reasonToSkip returns Change.Skipped for a statement with the error err, which may be nil.
func (d *definitionLowerer) reasonToSkip(err error) string {
	if !d.isPostgreSQL || !fault.IsCode(err, fault.Unsupported) {
		return ""
	}
	switch x := d.definition.(type) {
	case *syntax.Comment:
		if withoutComments[x.Kind] {
			return "the comment was not stored: only tables, views and their columns have comments"
		}
	case *syntax.CreateIndex:
		// A unique index cannot be skipped, because ON CONFLICT could depend on it.
		if !x.Unique && (d.syntaxErr == nil || d.syntaxErr.Kind != syntax.UnknownObject) {
			return "the index was not created: " + fault.FromError(err).Message
		}
	}
	return ""
}

// bodyText returns a body with the comments that follow it, or "" after an error.
func (d *definitionLowerer) bodyText(b syntax.Body) string {
	if d.err != nil || d.syntaxErr != nil {
		return ""
	}
	return strings.TrimRight(d.text[b.Text.Start():], "; \t\r\n")
}
