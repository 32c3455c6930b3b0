package sql

import (
	"slices"

	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// Merge is MERGE INTO, which applies a source's rows to a table:
//
//	MERGE INTO customers c USING news n ON c.id = n.id
//	WHEN MATCHED AND n.gone THEN DELETE
//	WHEN MATCHED THEN UPDATE SET city = n.city
//	WHEN NOT MATCHED THEN INSERT (id, city) VALUES (n.id, n.city)
type Merge struct {
	With    *syntax.With
	Table   string
	Alias   string          // defaults to the unqualified table name
	Source  syntax.FromItem // a table, function or subquery, with its alias
	As      string          // the alias of the source
	On      syntax.Expr     // nil with Using
	Using   []syntax.Ident  // the join columns
	Clauses []WhenClause
}

// WhenClause is one WHEN clause of a MERGE statement. The first clause that matches a row applies.
//
// An UPDATE or INSERT has Set or Values, or else copies the source's columns.
type WhenClause struct {
	Rows   syntax.MergeMatch
	If     syntax.Expr // a further condition
	Action MergeAction

	Set     []Assignment
	Values  []syntax.Expr // of an INSERT without a column list
	ByName  bool          // copy the source's columns by name instead of position
	Message syntax.Expr   // of MergeError

	Overriding syntax.Overriding
}

// MergeAction is the keyword of a WHEN clause's action, as RETURNING shows it in the merge_action column.
type MergeAction string

// The actions of a MERGE's WHEN clause.
const (
	MergeNothing MergeAction = ""
	MergeUpdate  MergeAction = "UPDATE"
	MergeInsert  MergeAction = "INSERT"
	MergeDelete  MergeAction = "DELETE"
	MergeError   MergeAction = "ERROR"
)

// Names in the query of a MERGE.
const (
	sourceRows  = HiddenPrefix + "source"
	matchedRows = HiddenPrefix + "matched"
	outcome     = HiddenPrefix + "outcome"
)

// RowNumber is the hidden column that numbers the rows of a MERGE's source, or the conflicting rows of an upsert.
const RowNumber = HiddenPrefix + "row"

// SourceQuery returns a query that has the columns of the source, and no rows.
func (m *Merge) SourceQuery() *syntax.Query {
	return &syntax.Query{With: m.With, Body: syntax.SelectAll(m.Source), Limit: &syntax.Limit{Count: syntax.NewInt(0)}}
}

// SourceColumn returns the expression for a column of the source.
func (m *Merge) SourceColumn(name string) syntax.Expr { return quotedColumn(m.As, name) }

// KeepsValue reports whether an assignment cannot change a matched row, because it takes the column of the source to
// which the join has compared its own.
func (m *Merge) KeepsValue(a Assignment) bool {
	from, ok := columnOf(a.Value, m.As)
	if !ok {
		return false
	}
	if m.On == nil {
		isJoinKey := func(name syntax.Ident) bool { return ident.Equal(name.Name, from) }
		return ident.Equal(from, a.Column) && slices.ContainsFunc(m.Using, isJoinKey)
	}

	isPair := func(x, y syntax.Expr) bool {
		target, _ := columnOf(x, m.Alias)
		source, _ := columnOf(y, m.As)
		return ident.Equal(target, a.Column) && ident.Equal(source, from)
	}
	return slices.ContainsFunc(syntax.Conjuncts(m.On), func(x syntax.Expr) bool {
		b, ok := syntax.Unparen(x).(*syntax.Binary)
		return ok && b.Op == "=" && (isPair(b.Left, b.Right) || isPair(b.Right, b.Left))
	})
}

// columnOf returns the name of the column that an expression is, if a table's alias qualifies it.
func columnOf(x syntax.Expr, alias string) (name string, ok bool) {
	c, ok := syntax.Unparen(x).(*syntax.ColumnRef)
	if !ok || len(c.Path) != 2 || !ident.Equal(c.Path[0].Name, alias) {
		return "", false
	}
	return c.Path[1].Name, true
}

// Query returns a query over transport.TargetTable for the affected rows. values has the expressions that each clause
// needs. The result's columns are the index of the clause that applies, the table row's id or null, and then the values
// of all clauses.
func (m *Merge) Query(values [][]syntax.Expr) *syntax.Query {
	outcomes, outputs := m.outcomes(values)
	clause := quotedColumn(outcome, "clause")
	items := append([]*syntax.SelectItem{{X: clause}, {X: quotedColumn(transport.RowID)}}, outputs...)

	s := selectFrom(&syntax.DerivedTable{Query: m.candidates(outcomes)}, items...)
	s.Where = syntax.NewBinary(clause, ">=", syntax.NewInt(0))
	return &syntax.Query{With: m.With, Body: s}
}

// candidates returns the query for the outcome of each row to which a clause may apply:
//
//	WITH source AS MATERIALIZED (SELECT *, row_number() OVER () AS row FROM news n),
//	     matched AS MATERIALIZED (SELECT n.row, c.rowid, CASE … END AS outcome FROM source n JOIN target c ON …)
//	SELECT * FROM matched
//	UNION ALL BY NAME SELECT n.row, CASE … END AS outcome FROM source n ANTI JOIN matched USING (row)
//	UNION ALL BY NAME SELECT c.rowid, CASE … END AS outcome FROM target c ANTI JOIN matched USING (rowid)
//
// The source and the join are evaluated once. Unmatched rows are those that the join has not returned, so their clauses
// can see only their own side's columns.
func (m *Merge) candidates(outcomes map[syntax.MergeMatch]syntax.Expr) *syntax.Query {
	number := syntax.NewCall("row_number")
	number.Over = &syntax.Window{}
	numbered := syntax.SelectAll(m.Source)
	numbered.Items = append(numbered.Items, syntax.NewItem(number, RowNumber))

	source := tableAs(sourceRows, m.As)
	target := tableAs(transport.TargetTable, m.Alias)
	matched := selectFrom(
		&syntax.JoinedTable{Left: source, Right: target, On: m.On, Using: m.Using},
		&syntax.SelectItem{X: quotedColumn(m.As, RowNumber)},
		&syntax.SelectItem{X: quotedColumn(m.Alias, transport.RowID)},
		syntax.NewItem(outcomes[syntax.Matched], outcome),
	)

	var rows syntax.QueryBody = syntax.SelectAll(syntax.NewTable(matchedRows))
	rows = withUnmatched(rows, source, RowNumber, outcomes[syntax.NotMatched])
	rows = withUnmatched(rows, target, transport.RowID, outcomes[syntax.NotMatchedBySource])

	ctes := []*syntax.CTE{materializedCTE(sourceRows, numbered), materializedCTE(matchedRows, matched)}
	return &syntax.Query{With: &syntax.With{CTEs: ctes}, Body: rows}
}

func materializedCTE(name string, body *syntax.Select) *syntax.CTE {
	return &syntax.CTE{Name: syntax.QuotedIdent(name), Materialized: "MATERIALIZED", Body: syntax.NewQuery(body)}
}

// withUnmatched adds the rows of one side of the join that have no match, with their key and their outcome. It adds
// nothing if result is nil.
func withUnmatched(rows syntax.QueryBody, side *syntax.TableRef, key string, result syntax.Expr) syntax.QueryBody {
	if result == nil {
		return rows
	}

	antiJoin := &syntax.JoinedTable{
		Kind:  syntax.AntiJoin,
		Left:  side,
		Right: syntax.NewTable(matchedRows),
		Using: []syntax.Ident{syntax.QuotedIdent(key)},
	}
	keyItem := &syntax.SelectItem{X: quotedColumn(side.Alias.Name, key)}
	unmatched := selectFrom(antiJoin, keyItem, syntax.NewItem(result, outcome))
	return &syntax.SetOp{Op: "UNION", All: true, ByName: true, Left: rows, Right: unmatched}
}

// outcomes returns one CASE expression for each kind of clause, and the references to all their values:
//
//	CASE WHEN n.gone THEN struct_pack(clause := 0) WHEN true THEN struct_pack(clause := 1, "tarn.0" := n.city) END
//
// So each condition is evaluated at most once for a row, and a value only if its clause applies. DuckDB combines the
// structs by field name, and no two values share a field, so each keeps its own type.
func (m *Merge) outcomes(values [][]syntax.Expr) (map[syntax.MergeMatch]syntax.Expr, []*syntax.SelectItem) {
	var outputs []*syntax.SelectItem
	branches := map[syntax.MergeMatch][]*syntax.When{}
	for i, c := range m.Clauses {
		index := i
		if c.Action == MergeNothing {
			index = -1
		}

		fields := []syntax.Expr{&syntax.NamedArg{Name: syntax.NewIdent("clause"), X: syntax.NewInt(index)}}
		for _, value := range values[i] {
			name := outputName(len(outputs))
			fields = append(fields, &syntax.NamedArg{Name: syntax.QuotedIdent(name), X: value})
			outputs = append(outputs, &syntax.SelectItem{X: quotedColumn(outcome, name)})
		}

		when := &syntax.When{Condition: c.If, Result: syntax.NewCall("struct_pack", fields...)}
		if c.If == nil {
			when.Condition = syntax.NewBool(true)
		}
		branches[c.Rows] = append(branches[c.Rows], when)
	}

	cases := map[syntax.MergeMatch]syntax.Expr{syntax.Matched: syntax.NewNull()}
	for rows, whens := range branches {
		cases[rows] = &syntax.Case{Whens: whens}
	}
	return cases, outputs
}

func (d *dmlLowerer) merge(x *syntax.Merge) *Merge {
	m := &Merge{With: d.with, Table: d.table, Alias: d.alias, Source: x.Source, Using: x.Using}
	switch source := x.Source.(type) {
	case *syntax.TableRef:
		m.As = cmp.Or(source.Alias.Name, source.Name())
		d.aliased = append(d.aliased, naming.JoinName(source.Schema(), source.Name()))
	case *syntax.TableFunction:
		m.As = cmp.Or(source.Alias.Name, source.Call.Name.Last().Name)
	case *syntax.DerivedTable:
		m.As = cmp.Or(source.Alias.Name, sourceRows)
	case *syntax.ParenTable:
		m.As = cmp.Or(source.Alias.Name, sourceRows)
	default:
		d.fail(unsupported("JOIN or PIVOT as the source of MERGE").WithHint("use a subquery: USING (SELECT …) AS s"))
	}

	m.On = d.value(x.On)
	for _, when := range x.Whens {
		m.Clauses = append(m.Clauses, d.whenClause(when))
	}
	return m
}

func (d *dmlLowerer) whenClause(x *syntax.MergeWhen) WhenClause {
	c := WhenClause{Rows: x.Match, If: d.value(x.Condition), ByName: x.ByName, Message: d.value(x.Message)}
	c.Overriding = x.Overriding
	if x.Action != "DO NOTHING" {
		c.Action = MergeAction(x.Action)
	}

	switch {
	case x.DefaultValues:
		c.Set = []Assignment{}
	case x.Values == nil:
		c.Set = d.assignments(x.Set)
	case x.Columns == nil:
		c.Values = d.row(x.Values.Values)
	default:
		c.Set = d.assignedRow(x.Columns, x.Values)
	}
	return c
}
