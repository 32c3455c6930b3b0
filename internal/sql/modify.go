package sql

import (
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// Modify is a statement that deletes or changes rows of one table:
//
//	DELETE FROM orders o USING bad WHERE o.id = bad.id
//	UPDATE orders SET price = price * 2, note = NULL WHERE id = 7
//	TRUNCATE orders
type Modify struct {
	With  *syntax.With
	Table string
	Alias string            // defaults to the unqualified table name
	Set   []Assignment      // UPDATE; nil: rows are deleted
	From  []syntax.FromItem // other tables, after FROM or USING
	Where syntax.Expr       // nil: all rows

	RevertedLoad int64 // of REVERT LOAD, whose rows Where selects; otherwise 0

	Truncate         bool
	Truncated        []string // all tables of a TRUNCATE
	RestartsIdentity bool
	Cascade          bool // of TRUNCATE
}

// Assignment is column = value in a SET clause.
type Assignment struct {
	Column string
	Value  syntax.Expr

	Overriding syntax.Overriding // of the INSERT of a MERGE
}

// DeleteWhere returns the statement that deletes the rows of a table that match a condition.
func DeleteWhere(table, condition string) (*Modify, error) {
	scanned, err := scanText(condition)
	if err != nil {
		return nil, err
	}
	where, end, err := parseFragment(scanned, scanned.input.ExprAt)
	if err != nil {
		return nil, err
	}
	if err := end.checkEnd(); err != nil {
		return nil, err
	}

	_, alias := wire.SplitName(table)
	sl := &statementLowerer{scannedText: scanned}
	d := &dmlLowerer{statementLowerer: sl, table: table, alias: alias, aliased: []string{table}}
	m := d.modify(nil, nil, where)
	return m, d.err
}

// Query returns a query over transport.TargetTable for the affected rows. Its columns are the row id and values.
func (m *Modify) Query(values []syntax.Expr) *syntax.Query {
	id := quotedColumn(m.Alias, transport.RowID)
	s := selectFrom(tableAs(transport.TargetTable, m.Alias), selectList(id, values)...)
	s.Where = m.Where
	if m.From != nil {
		s.From = append(s.From, m.From...)
		s.Distinct = true
		s.DistinctOn = []syntax.Expr{id} // a row may have several join matches
	}
	return &syntax.Query{With: m.With, Body: s}
}

// MayRead reports whether the choice of the rows may read a column or table. It is false only without a condition, and
// for conditions such as true and 1 = 1.
func (m *Modify) MayRead() bool { return m.With != nil || m.From != nil || !isTrivial(m.Where) }

func isTrivial(condition syntax.Expr) bool {
	switch x := condition.(type) {
	case nil:
		return true
	case *syntax.Literal:
		return x.Kind == syntax.NumberLiteral || x.Kind == syntax.BoolLiteral
	case *syntax.Binary:
		return x.Op == "=" && isTrivial(x.Left) && isTrivial(x.Right)
	}
	return false
}

// OldValue returns the expression that carries over a column that an UPDATE or MERGE does not change. A type that
// DuckDB cannot represent exactly is read from a lossless companion column (see transport.KeptMark).
func OldValue(alias string, f schema.Field) syntax.Expr {
	if isExact(f.Type) {
		return quotedColumn(alias, f.Name)
	}
	return quotedColumn(alias, transport.KeptMark+f.Name)
}

// isExact reports whether all values of a type survive a round trip through DuckDB with the same type.
func isExact(t arrow.DataType) bool {
	switch t := t.(type) {
	case *arrow.DurationType, *arrow.FixedSizeBinaryType:
		return false
	case arrow.NestedType:
		return !slices.ContainsFunc(t.Fields(), func(f arrow.Field) bool { return !isExact(f.Type) })
	}
	return true
}

// Inexact returns the columns whose values or type may not survive a round trip through DuckDB.
func Inexact(columns []schema.Field) (some []schema.Field) {
	for _, f := range columns {
		if !isExact(f.Type) {
			some = append(some, f)
		}
	}
	return some
}

// modify lowers the clauses of an UPDATE, or of a DELETE if set is nil.
func (d *dmlLowerer) modify(set []*syntax.Assignment, from []syntax.FromItem, where syntax.Expr) *Modify {
	m := &Modify{With: d.with, Table: d.table, Alias: d.alias, Set: d.assignments(set), Where: d.value(where)}
	for _, item := range from {
		m.From = append(m.From, withPaths(item, d.withoutSchema))
	}
	return m
}

func (d *definitionLowerer) truncate(x *syntax.Truncate) *Modify {
	m := &Modify{Truncate: true, RestartsIdentity: x.RestartIdentity, Cascade: x.Cascade}
	for _, path := range x.Names {
		in, name := d.qualifiedName(RelationName, path)
		m.Table = naming.JoinName(in, name)
		m.Alias = name
		m.Truncated = append(m.Truncated, m.Table)
	}
	return m
}

func (d *definitionLowerer) revert(x *syntax.Revert) *Modify {
	m := &Modify{Table: d.tableName(x.Name), RevertedLoad: x.Load}
	_, m.Alias = wire.SplitName(m.Table)
	id := syntax.NewNumber(strconv.FormatInt(x.Load, 10))
	m.Where = syntax.NewBinary(quotedColumn(m.Alias, naming.LoadColumn), "=", id)
	return m
}
