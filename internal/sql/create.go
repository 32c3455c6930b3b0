package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Create is CREATE TABLE. With a query, Table.Fields has only the declared types of some result columns.
type Create struct {
	Table wire.CreateTable
	Query string // the query of CREATE TABLE AS; "": none
	Like  []Like
}

func (d *definitionLowerer) createTable(x *syntax.CreateTable) *Change {
	in, name := d.createdName(x.Name, x.OnExisting)
	c := &Create{
		Table: wire.CreateTable{Name: naming.JoinName(in, name), Replace: x.Replace, IfNotExists: x.IfNotExists},
	}
	for _, element := range x.Elements {
		d.tableElement(c, element)
	}
	for _, clause := range x.Clauses {
		d.tableClause(&c.Table, clause)
	}

	topic := c.Table.Options.Topic.Format
	switch {
	case x.Query == nil && x.Elements == nil && topic == "": // only a topic may omit its columns
		tree, _ := d.tree()
		d.failStatement(d.positionAt(tree.Pos().End()).syntaxError())
	case x.Query == nil:
	case topic == wire.TopicRaw:
		d.unexpected(x.As)
	case c.Like != nil || slices.ContainsFunc(c.Table.Fields, hasMoreThanDeclaredType):
		d.failAt(x.As, unsupported("a list of columns before AS").
			WithHint("name them in the query: CREATE TABLE t AS SELECT x AS a, CAST(y AS BIGINT) AS b …"))
	default:
		c.Query = d.bodyText(*x.Query)
	}
	return &Change{Create: c, Schema: in}
}

// hasMoreThanDeclaredType is false for the columns that the PostgreSQL port lists before AS; see Create.
func hasMoreThanDeclaredType(f schema.Field) bool {
	return f.Declared.Name == "" || !f.Nullable || f.HasDefault() || f.Doc != "" || f.IsInferred
}

func (d *definitionLowerer) tableElement(c *Create, element syntax.TableElement) {
	t := &c.Table
	switch x := element.(type) {
	case *syntax.Column:
		t.Fields = append(t.Fields, d.column(x, &t.Options))
	case *syntax.Constraint:
		d.constraint(x, d.names(x.Columns), &t.Options)
	case *syntax.LikeTable:
		c.Like = append(c.Like, d.like(x, len(t.Fields)))
		if len(c.Like) > maxLikes {
			d.failAt(x.Span, fault.Errorf(fault.LimitExceeded, "a table can have at most %d LIKE clauses", maxLikes))
		}
	}
}

func (d *definitionLowerer) tableClause(t *wire.CreateTable, c syntax.TableClause) {
	switch c.Kind {
	case syntax.PartitionClause:
		d.failAt(c.Span, setOnce("partition_by", &t.PartitionBy, c.Keys))
	case syntax.SortClause:
		d.failAt(c.Span, setOnce("sort_by", &t.SortBy, c.Keys))
	case syntax.CommentClause:
		t.Options.Comment = c.Text
	case syntax.OptionsClause:
		for _, option := range d.tarnOptions(c.Options) {
			d.failAt(option.Span, setCreateOption(t, option.Name, option.Value))
		}
	}
}

// setOnce sets a list that two clauses can give.
func setOnce(name string, list *[]string, to []string) error {
	if *list != nil {
		return fault.Errorf(fault.InvalidArgument, "%s is given twice", name)
	}
	*list = slices.Clone(to)
	return nil
}

// column returns a new column. It adds its keys and checks to o.
func (d *definitionLowerer) column(x *syntax.Column, o *wire.TableOptions) schema.Field {
	f := schema.Field{Name: d.name(x.Name), Nullable: true}
	if !d.serial(x, &f) {
		f.Type, f.Declared = d.declaredType(x.Type)
		f.IsInferred = x.Inferred != syntax.Span{}
	}

	for _, c := range x.Constraints {
		switch c.Kind {
		case syntax.NotNullConstraint:
			f.Nullable = false
		case syntax.DefaultConstraint:
			d.failAt(c.Span, setDefault(&f, d.columnDefault(c.X)))
		case syntax.IdentityConstraint:
			d.failAt(c.Span, setDefault(&f, d.identity(c.Identity)))
		case syntax.CommentConstraint:
			f.Doc = c.Text
		default:
			d.constraint(c, []string{f.Name}, o)
		}
	}
	return f
}
