package sql

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// Modify is a statement that deletes or changes rows of one table:
//
//	DELETE FROM orders o USING bad WHERE o.id = bad.id
//	UPDATE orders SET price = price * 2, note = NULL WHERE id = 7
//	TRUNCATE orders
type Modify struct {
	With  Range
	Table string
	Alias string       // defaults to the unqualified table name
	Set   []Assignment // UPDATE; nil: rows are deleted
	From  Range        // other tables, after FROM or USING
	Where Expression   // empty: all rows

	Truncate bool
}

// Assignment is column = value in a SET clause.
type Assignment struct {
	Column string
	Value  Expression
}

// DeleteWhere returns the statement that deletes the rows of a table that match a condition.
func DeleteWhere(table, condition string) (*Modify, error) {
	p, err := newParser(condition)
	if err != nil {
		return nil, err
	}
	_, alias := wire.SplitName(table)
	m := &Modify{Table: table, Alias: alias, Where: p.expressionUntil()}
	p.finish()
	return m, p.err
}

// Query returns a query over wire.TargetTable for the affected rows. Its columns are the row id and values.
func (m *Modify) Query(values []Expression) string {
	id := column(m.Alias, wire.RowID)
	distinct := snippet("")
	if !m.From.IsEmpty() {
		distinct = build("DISTINCT ON (%s) ", id) // a row may have several join matches
	}
	return string(build("%sSELECT %s%s FROM %s%s%s",
		optional("%s ", m.With), distinct, selectList(id, values), targetAs(m.Alias), optional(", %s", m.From),
		optional(" WHERE %s", m.Where)))
}

// targetAs returns the FROM item for the table that a statement changes.
func targetAs(alias string) snippet {
	return build("%s AS %s", quotedName(wire.TargetTable), quotedName(alias))
}

// OldValue returns the expression that carries over a column that an UPDATE or MERGE does not change. A type that
// DuckDB cannot represent exactly is read from a lossless companion column (see wire.KeptMark).
func OldValue(alias string, f schema.Field) Expression {
	if isExact(f.Type) {
		return Expression{rangeOf(column(alias, f.Name))}
	}
	return Expression{rangeOf(column(alias, wire.KeptMark+f.Name))}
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

// deleteRows reads what follows DELETE FROM.
func (p *parser) deleteRows() *Modify {
	m := p.modified()
	if p.accept("USING") {
		m.From = p.clauseUntil("WHERE", "RETURNING")
	}
	m.Where = p.condition()
	return m
}

// update reads what follows UPDATE.
func (p *parser) update() *Modify {
	m := p.modified()
	p.expect("SET")
	m.Set = p.assignments("FROM", "WHERE", "RETURNING")
	if p.accept("FROM") {
		m.From = p.clauseUntil("WHERE", "RETURNING")
	}
	m.Where = p.condition()
	return m
}

// truncate reads what follows TRUNCATE.
func (p *parser) truncate() *Modify {
	p.accept("TABLE")
	m := p.targetTable()
	m.Truncate = true
	if p.sees(",") {
		p.fail(unsupported("TRUNCATE of several tables").WithHint("truncate each table, in one transaction"))
	}

	// Tables have no identity columns or foreign keys, so each of these options holds.
	_ = p.accept("RESTART", "IDENTITY") || p.accept("CONTINUE", "IDENTITY")
	_ = p.accept("CASCADE") || p.accept("RESTRICT")
	p.finish()
	return m
}

// targetTable parses the name of a DML statement's table. ONLY always holds, because tables do not inherit.
func (p *parser) targetTable() *Modify {
	next := p.at(1)
	if p.sees("ONLY") && next.isName() && !isReserved(next) && !next.is("SET") && !next.is("USING") &&
		!next.is("RETURNING") {
		p.next()
	}
	in, name := p.qualifiedName()
	m := &Modify{Table: wire.JoinName(in, name), Alias: name}
	p.aliased = append(p.aliased, m.Table)
	return m
}

// modified parses a DML statement's target table and its alias.
func (p *parser) modified() *Modify {
	m := p.targetTable()
	if p.sees("SET") || p.sees("USING") || p.sees("RETURNING") {
		return m
	}
	if alias := p.alias(); alias != "" {
		m.Alias = alias
	}
	return m
}

// condition parses an optional WHERE clause of a DML statement.
func (p *parser) condition() Expression {
	if !p.accept("WHERE") {
		return Expression{}
	}
	if p.sees("CURRENT", "OF") {
		p.fail(unsupported("WHERE CURRENT OF").WithHint("identify the row by its primary key"))
	}
	return p.expressionUntil("RETURNING")
}

// assignments parses a SET list (column = value, …), up to one of the keywords in until.
func (p *parser) assignments(until ...string) (all []Assignment) {
	for more := true; more && p.err == nil; more = p.accept(",") {
		if p.sees("(") {
			all = append(all, p.assignedRow()...)
			continue
		}
		column := p.name()
		if p.sees(".") || p.sees("[") {
			p.fail(unsupported("a qualified column, field or element in SET").
				WithHint("assign a whole column by its name: SET st = struct_update(st, a := 5)"))
		}
		p.expect("=")
		all = append(all, Assignment{column, p.expressionUntil(until...)})
	}
	return all
}

// assignedRow parses a multi-column assignment in a SET list: (columns) = (values).
func (p *parser) assignedRow() []Assignment {
	columns := p.names()
	p.expect("=")
	p.accept("ROW")
	if !p.sees("(") || !p.all().startsQuery(p.pos+1) {
		return p.rowFor(columns)
	}

	if len(columns) > 1 {
		p.fail(unsupported("a subquery for several columns").
			WithHint("write one subquery per column, or UPDATE … SET … FROM (SELECT …) AS s WHERE …"))
	}
	start := p.pos
	p.skip()
	return []Assignment{{columns[0], Expression{p.since(start)}}}
}

// rowFor parses a parenthesized value list, and assigns the values to columns.
func (p *parser) rowFor(columns []string) (all []Assignment) {
	values := p.row()
	if len(values) != len(columns) {
		p.fail(fault.Errorf(fault.InvalidArgument, "the statement gives %s for %s",
			fault.Count(len(values), "value"), fault.Count(len(columns), "column")))
		return nil
	}
	for i, column := range columns {
		all = append(all, Assignment{column, values[i]})
	}
	return all
}
