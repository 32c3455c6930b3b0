package mysql

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pingcap/tidb/pkg/parser/ast"
	dialect "github.com/pingcap/tidb/pkg/parser/mysql"
	"github.com/pingcap/tidb/pkg/parser/types"
)

var errKey = errors.New("its key has changed")

// harmless has the clauses of ALTER TABLE that change neither columns nor rows.
var harmless = []ast.AlterTableType{
	ast.AlterTableDropForeignKey, ast.AlterTableAlterColumn, ast.AlterTableLock, ast.AlterTableAlgorithm,
	ast.AlterTableRenameIndex, ast.AlterTableForce, ast.AlterTableEnableKeys, ast.AlterTableDisableKeys,
	ast.AlterTableWithValidation, ast.AlterTableWithoutValidation, ast.AlterTableAlterCheck, ast.AlterTableDropCheck,
	ast.AlterTableIndexInvisible, ast.AlterTableOrderByColumns, ast.AlterTableSecondaryLoad,
	ast.AlterTableSecondaryUnload, ast.AlterTableAddPartitions, ast.AlterTableCoalescePartitions,
	ast.AlterTablePartition, ast.AlterTableRemovePartitioning, ast.AlterTableRebuildPartition,
	ast.AlterTableReorganizePartition, ast.AlterTableCheckPartitions, ast.AlterTableOptimizePartition,
}

// alteration applies an ALTER TABLE as the server does: clauses name the old columns, but AFTER names the new columns.
type alteration struct {
	*relation
	old    *followed
	mode   dialect.SQLMode
	placed []placement
}

// placement is a new or moved column.
type placement struct {
	attribute
	position *ast.ColumnPosition
}

// altered returns the definition after an ALTER TABLE, or why that needs a new copy.
func (t *followed) altered(specs []*ast.AlterTableSpec, mode dialect.SQLMode) (*relation, error) {
	a := alteration{relation: new(*t.relation), old: t, mode: mode}
	a.Columns = slices.Clone(a.Columns)
	for i := range a.Columns {
		a.Columns[i].fill = nil
	}
	for _, spec := range specs {
		if err := a.setOptions(spec.Options); err != nil {
			return nil, err
		}
	}
	for _, spec := range specs {
		if err := a.apply(spec); err != nil {
			return nil, err
		}
	}
	for _, p := range a.placed {
		if err := a.place(p); err != nil {
			return nil, err
		}
	}
	return a.relation, nil
}

// reassigned returns cdc.TableError.Reassigned for an ALTER TABLE. For "DROP a, CHANGE b a INT, ADD b TEXT", after
// which the catalog shows the same names as before, it is {"a": "b", "b": ""}.
func (r *relation) reassigned(specs []*ast.AlterTableSpec) map[string]string {
	origins := map[string]string{}
	assign := func(name, origin string) {
		if i := r.index(name); i >= 0 && !strings.EqualFold(name, origin) {
			origins[r.Columns[i].Name] = origin
		}
	}
	for _, spec := range specs {
		switch spec.Tp {
		case ast.AlterTableRenameColumn:
			assign(spec.NewColumnName.Name.O, spec.OldColumnName.Name.O)
		case ast.AlterTableChangeColumn:
			assign(spec.NewColumns[0].Name.Name.O, spec.OldColumnName.Name.O)
		case ast.AlterTableAddColumns:
			for _, def := range spec.NewColumns {
				assign(def.Name.Name.O, "")
			}
		}
	}
	return origins
}

func (a *alteration) setOptions(options []*ast.TableOption) error {
	for _, o := range options {
		switch {
		case o.Tp == ast.TableOptionEngine && !strings.EqualFold(o.StrValue, innoDB):
			return errors.New("its engine has changed")
		case o.Tp == ast.TableOptionCharset && (o.Default || o.UintValue == ast.TableOptionCharsetWithConvertTo):
			return errors.New("it was converted to another character set")
		case o.Tp == ast.TableOptionCharset || o.Tp == ast.TableOptionCollate:
			a.Charset = charsetOf(o.StrValue)
		}
	}
	return nil
}

func (a *alteration) apply(spec *ast.AlterTableSpec) error {
	isPrimary := func(c *ast.Constraint) bool { return c != nil && c.Tp == ast.ConstraintPrimaryKey }
	if spec.Tp == ast.AlterTableDropPrimaryKey || isPrimary(spec.Constraint) ||
		slices.ContainsFunc(spec.NewConstraints, isPrimary) ||
		(spec.Tp == ast.AlterTableDropIndex && strings.EqualFold(spec.Name, "PRIMARY")) {
		return errKey
	}
	switch spec.Tp {
	case ast.AlterTableAddColumns:
		return a.add(spec)
	case ast.AlterTableDropColumn, ast.AlterTableRenameColumn, ast.AlterTableChangeColumn:
		return a.change(spec.OldColumnName.Name.O, spec)
	case ast.AlterTableModifyColumn:
		return a.change(spec.NewColumns[0].Name.Name.O, spec)
	case ast.AlterTableOption, ast.AlterTableAddConstraint, ast.AlterTableDropIndex:
		return nil
	}
	hasList := func(p *ast.PartitionDefinition) bool {
		_, is := p.Clause.(*ast.PartitionDefinitionClauseIn)
		return is
	}
	dropsUnlisted := spec.Tp == ast.AlterTableReorganizePartition && slices.ContainsFunc(spec.PartDefinitions, hasList)
	if dropsUnlisted || !slices.Contains(harmless, spec.Tp) {
		return errors.New("a partition or tablespace was dropped, truncated, redefined or replaced")
	}
	return nil
}

func (a *alteration) add(spec *ast.AlterTableSpec) error {
	for _, def := range spec.NewColumns {
		column, value, err := a.declared(def)
		if err != nil {
			return err
		}
		var isKnown bool
		column.fill, isKnown = column.fillFor(value)
		// Outside strict mode the server ignores the default of a text, and accepts equal labels.
		mayDiffer := !a.mode.HasStrictMode() && column.is(kindText, kindEnum, kindSet) && value != nil &&
			column.fill != nil
		if !isKnown || mayDiffer {
			return fmt.Errorf("the log lacks the values of the new column %q", column.Name)
		}
		a.LastID++
		column.ID = a.LastID
		a.placed = append(a.placed, placement{column, spec.Position})
	}
	return nil
}

// change drops, renames or redefines a column.
func (a *alteration) change(name string, spec *ast.AlterTableSpec) error {
	was := a.old.relation.index(name)
	i := slices.IndexFunc(a.Columns, func(c attribute) bool { return was >= 0 && c.ID == a.old.Columns[was].ID })
	switch {
	case i < 0:
		return fmt.Errorf("the unknown column %q was altered", name)
	case spec.Tp == ast.AlterTableRenameColumn:
		a.Columns[i].Name = spec.NewColumnName.Name.O
		return nil
	case spec.Tp == ast.AlterTableDropColumn && slices.Contains(a.Key, a.Columns[i].ID):
		return errKey
	case spec.Tp == ast.AlterTableDropColumn:
		a.Columns = slices.Delete(a.Columns, i, i+1)
		return nil
	}

	column, _, err := a.declared(spec.NewColumns[0])
	if err != nil {
		return err
	}
	column.ID = a.Columns[i].ID
	column.Collation = a.Columns[i].Collation
	column.IsNotNull = column.IsNotNull || slices.Contains(a.Key, column.ID)
	if !a.keepsValues(a.Columns[i], column) {
		return fmt.Errorf("the change of column %q may have changed its values", name)
	}
	a.Columns[i] = column
	if spec.Position != nil && spec.Position.Tp != ast.ColumnPositionNone {
		a.placed = append(a.placed, placement{column, spec.Position})
	}
	return nil
}

func (a *alteration) keepsValues(old, next attribute) bool {
	replacesNulls := next.IsNotNull && !old.IsNotNull && next.Kind == kindTimestamp
	hasGenerated := slices.ContainsFunc(a.old.Columns, func(c attribute) bool { return c.IsGenerated })
	switch {
	case !a.mode.HasStrictMode(): // the server replaces values that do not fit
		return false
	case replacesNulls, old.IsGenerated, next.IsGenerated, next.IsAutoIncrement && !old.IsAutoIncrement:
		return false
	case hasGenerated: // their expressions may depend on the type
		return reflect.DeepEqual(old.dataType, next.dataType)
	}
	return old.keepsTextAs(next.dataType) || (a.old.typed[old.ID] && old.keepsValuesAs(next.dataType))
}

func (a *alteration) place(p placement) error {
	a.Columns = slices.DeleteFunc(a.Columns, func(c attribute) bool { return c.ID == p.ID })
	at := len(a.Columns)
	if p.position != nil && p.position.Tp == ast.ColumnPositionFirst {
		at = 0
	} else if p.position != nil && p.position.Tp == ast.ColumnPositionAfter {
		at = 1 + a.index(p.position.RelativeColumn.Name.O)
		if at == 0 {
			return fmt.Errorf("column %q was placed after an unknown column", p.Name)
		}
	}
	a.Columns = slices.Insert(a.Columns, at, p.attribute)
	return nil
}

// declared returns a column without its id, and its default or nil.
func (a *alteration) declared(def *ast.ColumnDef) (column attribute, value ast.ExprNode, _ error) {
	t := def.Tp
	collation := t.GetCollate()
	column.Name = def.Name.Name.O
	column.IsNotNull = t.GetType() == dialect.TypeTimestamp // unless explicit_defaults_for_timestamp is on
	for _, o := range def.Options {
		switch o.Tp {
		case ast.ColumnOptionPrimaryKey:
			return column, nil, errKey
		case ast.ColumnOptionNotNull, ast.ColumnOptionNull:
			column.IsNotNull = o.Tp == ast.ColumnOptionNotNull
		case ast.ColumnOptionAutoIncrement:
			column.IsAutoIncrement = true
		case ast.ColumnOptionGenerated:
			column.IsGenerated = true
		case ast.ColumnOptionDefaultValue:
			value = o.Expr
		case ast.ColumnOptionCollate:
			collation = o.StrValue
		}
	}
	charset := cmp.Or(t.GetCharset(), charsetOf(collation), a.Charset)
	column.dataType = newType(
		types.TypeToStr(t.GetType(), charset),
		int64(t.GetFlen()),
		t.GetDecimal(),
		dialect.HasUnsignedFlag(t.GetFlag()),
		charset,
	)
	column.Labels = t.GetElems()
	if column.lakeType() == "" || (column.Kind == kindText && t.GetFlen() >= 0) ||
		(column.Kind == kindDecimal && column.Size == 0) {
		return column, nil, fmt.Errorf("the server has chosen the type of column %q", column.Name)
	}
	return column, value, nil
}
