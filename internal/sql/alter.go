package sql

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// Alter is ALTER TABLE, ALTER VIEW or COMMENT ON. Its actions take effect together or not at all.
type Alter struct {
	Name         string
	View         bool // the statement names a view
	Materialized bool // the statement names a materialized view
	IfExists     bool
	Actions      []Action
}

// Action is one item of ALTER TABLE, such as ADD COLUMN price INT CHECK (price > 0).
type Action struct {
	Changes  []wire.AlterTable // without Name; a new column's constraints follow it
	Optional bool              // IF EXISTS or IF NOT EXISTS, for the object of the first change
	AddsKey  bool              // it must not replace a primary key

	// Identity has new options for the sequence of the identity column that the only change names.
	Identity *schema.SequenceOptions

	// Field determines the type of the only change, which is a Widen without a type.
	Field *FieldType
}

// FieldType adds a struct field to a column, or changes the type of one.
type FieldType struct {
	Path  []string // within the column; see schema.AlterField
	Type  arrow.DataType
	IsNew bool
}

func actionOf(change wire.AlterTable) Action { return Action{Changes: []wire.AlterTable{change}} }

func (d *definitionLowerer) alter(x *syntax.Alter) *Change {
	switch x.Kind {
	case "SCHEMA":
		return &Change{CreateSchema: d.renameSchema(x)}
	case "SEQUENCE":
		return d.alterSequence(x)
	}

	in, name := d.qualifiedName(RelationName, x.Name)
	a := newAlter(x.Kind, naming.JoinName(in, name))
	a.IfExists = x.IfExists
	for _, action := range x.Actions {
		if action.Kind == syntax.RenameTo || action.Kind == syntax.SetSchema {
			a.Actions = append(a.Actions, d.rename(action, in, name))
		} else {
			a.Actions = append(a.Actions, d.action(action))
		}
	}

	if x.Actions == nil && d.syntaxErr.Kind == syntax.Unsupported { // only this hint needs the view's resolved name
		d.fail(fault.Errorf(fault.Unsupported, "%s", d.syntaxErr.Message).
			WithHint("ALTER VIEW only supports RENAME TO, SET SCHEMA and OWNER TO; to change the query: "+
				"CREATE OR REPLACE VIEW %s AS …", naming.SQLName(a.Name)))
	}
	return &Change{Alter: a}
}

func newAlter(kind, name string) *Alter {
	return &Alter{Name: name, View: kind == "VIEW", Materialized: kind == "MATERIALIZED VIEW"}
}

// rename lowers RENAME TO or SET SCHEMA for the relation in.name.
func (d *definitionLowerer) rename(x *syntax.AlterAction, in, name string) Action {
	switch to := d.name(x.NewName); {
	case x.Kind == syntax.SetSchema:
		in = d.schemaName(x.NewName)
	case x.NewName.Quoted || ident.Equal(to, name): // see createdName
		name = to
	default:
		in, name = d.resolve(RelationName, in, to)
	}
	return actionOf(wire.AlterTable{RenameTo: naming.JoinName(in, name), Cascade: x.Cascade})
}

func (d *definitionLowerer) action(x *syntax.AlterAction) Action {
	switch x.Kind {
	case syntax.AddElement:
		return d.add(x)
	case syntax.SetClause:
		return d.alterClause(x.Clause)
	case syntax.SetIdentity:
		return d.alterIdentity(x)
	case syntax.CancelRewrite:
		return actionOf(wire.AlterTable{CancelRewrite: true})
	case 0: // it has a syntax error
		return Action{}
	}

	path := d.names(x.Name)
	a := Action{Optional: x.Optional && x.Kind != syntax.DropIdentity}
	change := wire.AlterTable{Cascade: x.Cascade}
	switch column, fields := path[0], path[1:]; {
	case len(fields) > 0 && (x.Kind == syntax.AddField || x.Kind == syntax.SetType):
		change.Widen = &wire.Widen{Column: column}
		a.Field = &FieldType{Path: fields, Type: d.columnType(x.Type), IsNew: x.Kind == syntax.AddField}
	case len(fields) > 0:
		change.Field = &wire.AlterField{Column: column, Path: fields, RenameTo: d.name(x.NewName)}
	case x.Kind == syntax.DropConstraint:
		change.DropConstraint = column
	case x.Kind == syntax.ValidateConstraint:
		change.ValidateConstraint = column
	case x.Kind == syntax.SetEnforced, x.Kind == syntax.SetNotEnforced:
		change.AlterConstraint = &wire.AlterConstraint{Name: column, Enforced: x.Kind == syntax.SetEnforced}
	case x.Kind == syntax.DropColumn: // as in PostgreSQL, its checks are dropped with it even without CASCADE
		change.Drop = column
	case x.Kind == syntax.RenameColumn:
		change.Rename = &wire.Rename{From: column, To: d.name(x.NewName)}
	case x.Kind == syntax.SetType:
		change.Widen = d.newType(x, column)
	default:
		change.Column = d.alterColumn(x, column)
	}
	a.Changes = []wire.AlterTable{change}
	return a
}

func (d *definitionLowerer) alterClause(c syntax.TableClause) Action {
	switch c.Kind {
	case syntax.RefreshClause:
		return actionOf(wire.AlterTable{RefreshEvery: new(d.refreshInterval(c.Every))})
	case syntax.PartitionClause:
		return actionOf(wire.AlterTable{PartitionBy: slices.Clone(c.Keys)})
	case syntax.SortClause:
		return actionOf(wire.AlterTable{SortBy: slices.Clone(c.Keys)})
	}
	return d.alterOptions(c.Options)
}

// add lowers the ADD of a column or a table constraint.
func (d *definitionLowerer) add(x *syntax.AlterAction) Action {
	a := Action{Optional: x.Optional}
	var o wire.TableOptions
	switch element := x.Element.(type) {
	case *syntax.Constraint:
		d.constraint(element, d.names(element.Columns), &o)
	case *syntax.Column:
		f := d.column(element, &o)
		a.Changes = append(a.Changes, wire.AlterTable{Add: &f})
		if x.After != nil {
			move := &wire.AlterColumn{Name: f.Name, After: new(d.name(*x.After))}
			a.Changes = append(a.Changes, wire.AlterTable{Column: move})
		}
	}

	for _, c := range o.Checks {
		a.Changes = append(a.Changes, wire.AlterTable{AddCheck: &c})
	}
	if o.PrimaryKey != nil {
		a.AddsKey = true
		a.Changes = append(a.Changes, wire.AlterTable{Options: &wire.TableOptions{
			PrimaryKey:     o.PrimaryKey,
			PrimaryKeyName: o.PrimaryKeyName,
		}})
	}
	for _, i := range o.Indexes {
		a.Changes = append(a.Changes, wire.AlterTable{AddIndex: &i})
	}
	for _, k := range o.ForeignKeys {
		a.Changes = append(a.Changes, wire.AlterTable{AddForeignKey: &k})
	}
	return a
}

func (d *definitionLowerer) alterColumn(x *syntax.AlterAction, name string) *wire.AlterColumn {
	c := &wire.AlterColumn{Name: name}
	switch x.Kind {
	case syntax.SetDefault:
		c.Default = new(d.columnDefault(x.Default))
	case syntax.DropDefault:
		c.Default = &schema.Default{}
	case syntax.AddIdentity:
		c.Default = new(d.identity(x.Identity))
	case syntax.DropIdentity:
		c.Identity = &wire.AlterIdentity{IfExists: x.Optional}
	case syntax.SetNotNull, syntax.DropNotNull:
		c.Nullable = new(x.Kind == syntax.DropNotNull)
	case syntax.MoveColumn:
		c.After = new(d.name(*x.After))
	}
	return c
}

// newType lowers a column's new type. It sets Rewrites unless USING is absent, or only casts the column to that type.
func (d *definitionLowerer) newType(x *syntax.AlterAction, column string) *wire.Widen {
	to, declared := d.declaredType(x.Type)
	if to == nil {
		return nil
	}
	w := &wire.Widen{Column: column, Type: schema.TypeText(to), Declared: declared}
	cast, declaredCast := d.declaredType(x.UsingType)
	isCast := cast != nil && schema.TypeText(cast) == w.Type && declaredCast.Holds(declared)

	switch {
	case x.Using == nil && isCast: // only a definition can spell its type
		w.Using = syntax.Format(quotedColumn(column))
	case x.Using != nil && d.isParsed(x.Using.Pos()):
		d.checkConversion(x.Using)
		w.Using = syntax.Format(x.Using)
		w.Rewrites = !isCast && !ident.Equal(ColumnOf(x.Using, ""), column)
	case x.UsingType != nil:
		d.unexpected(x.UsingType[0].Span)
	}
	return w
}

// checkConversion rejects a USING expression whose value depends on more than one row.
func (d *definitionLowerer) checkConversion(x syntax.Expr) {
	if syntax.Has[*syntax.Query](x) {
		d.fail(unsupported("a subquery in USING").WithHint("add a column of that type, and fill it with UPDATE"))
	}
	rows := &dmlLowerer{statementLowerer: d.statementLowerer}
	rows.checkNoNextval(x)
	rows.value(x)
}

// Conversion returns the expression of a change with wire.Widen.Rewrites: that of USING, or else the column.
func Conversion(w *wire.Widen) (syntax.Expr, error) {
	if w.Using == "" {
		return quotedColumn(w.Column), nil
	}
	scanned, err := scanText(w.Using)
	if err != nil {
		return nil, err
	}
	x, end, err := parseFragment(scanned, scanned.input.ExprAt)
	if err != nil {
		return nil, err
	}
	return x, end.checkEnd()
}

// RowValuesQuery returns a query over ReturnedRows. Its columns are the row id and values.
func RowValuesQuery(alias string, values []syntax.Expr) *syntax.Query {
	id := quotedColumn(alias, transport.RowID)
	return syntax.NewQuery(selectFrom(tableAs(ReturnedRows, alias), selectList(id, values)...))
}

func (d *definitionLowerer) comment(x *syntax.Comment) *Alter {
	a := newAlter(x.Kind, "")
	var change wire.AlterTable
	if x.Kind == "COLUMN" {
		change.Column = &wire.AlterColumn{Comment: new(x.Text)}
		a.Name, change.Column.Name = d.tableColumn(x.Name)
	} else {
		change.Comment = new(x.Text)
		a.Name = d.tableName(x.Name)
	}
	a.Actions = []Action{actionOf(change)}
	return a
}
