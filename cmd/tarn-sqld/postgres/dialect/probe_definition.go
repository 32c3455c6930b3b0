package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB binds only queries. So the probe for checks and defaults selects the expressions around their parameters, from
// a row with the new columns. An outer query supplies the other columns of an altered table:
//
//	ALTER TABLE t ADD c date CHECK (length(coalesce(c, $1)::text) > n), ALTER d SET DEFAULT $2
//	SELECT EXISTS (SELECT coalesce(c, $1), d = $2 FROM (SELECT NULL::date AS c)) FROM t

// definitionAsQuery returns the query for a probe that is a definition, and other probes unchanged.
func definitionAsQuery(probe syntax.Stmt) syntax.Stmt {
	if !isDefinition(probe) {
		return probe
	}
	unqualifyColumns(probe)
	query := &syntax.Select{}
	for n := range syntax.All[syntax.Node](probe) {
		if question := questionAt(n); question != nil {
			query.Items = append(query.Items, syntax.NewItem(question, ""))
		}
	}
	if len(query.Items) == 0 {
		return probe
	}

	newColumns := &syntax.Select{}
	for column := range syntax.All[*syntax.ColumnDef](probe) {
		if column.Type() != nil && namesColumn(query, column.Name) {
			null := castTo(syntax.NewNull(), valueType(column.Type()))
			newColumns.Items = append(newColumns.Items, &syntax.SelectItem{X: null, Alias: column.Name})
		}
	}
	if len(newColumns.Items) > 0 {
		query.From = []syntax.FromItem{&syntax.DerivedTable{Query: syntax.NewQuery(newColumns)}}
		exists := &syntax.Subquery{Kind: syntax.ExistsSubquery, Query: syntax.NewQuery(query)}
		query = &syntax.Select{Items: []*syntax.SelectItem{syntax.NewItem(exists, "")}}
	}
	if tables := syntax.Tables(probe); probe.(*syntax.Utility).Verb == "ALTER" && len(tables) > 0 {
		query.From = []syntax.FromItem{syntax.NewTable(syntax.Names(tables[0].Path)...)}
	}
	return syntax.NewQuery(query)
}

// unqualifyColumns removes the table's name from the columns in its checks.
func unqualifyColumns(definition syntax.Stmt) {
	for column := range syntax.All[*syntax.ColumnRef](definition) {
		column.Path = column.Path[len(column.Path)-1:]
	}
}

// questionAt returns an expression that determines the types of the parameters directly in a node, or nil.
func questionAt(n syntax.Node) syntax.Expr {
	switch n := n.(type) {
	case *syntax.ColumnDef:
		if n.Type() == nil && n.Default() != nil && syntax.Has[*syntax.Param](n.Default()) {
			return syntax.NewBinary(syntax.NewColumn(n.Name.Name), "=", syntax.Clone(n.Default().X))
		}
	case syntax.Expr:
		if slices.ContainsFunc(slices.Collect(syntax.Children(n)), rewrite.Is[*syntax.Param]) {
			return syntax.Clone(n)
		}
	}
	return nil
}

func namesColumn(query *syntax.Select, name syntax.Ident) bool {
	for column := range syntax.All[*syntax.ColumnRef](query) {
		if column.Path.Last().Is(name.Name) {
			return true
		}
	}
	return false
}

// valueType returns the type of a column's values. No rule depends on the width of a serial.
func valueType(declared *syntax.TypeName) *syntax.TypeName {
	if strings.Contains(declared.Name, "serial") {
		return syntax.NewType("bigint")
	}
	return syntax.Clone(declared)
}

// constraintOperand refuses the operands in a check or a default whose translations only DuckDB can compute.
func constraintOperand(t *translator, c *syntax.Call) syntax.Node {
	switch {
	case c.Name.Is("pg_text", "pg_texts") && t.isInConstraint():
		return t.Fail(unsupported("a check or a default cannot convert %.60s to text, because the node's engine lacks "+
			"PostgreSQL's format for its type", Portable(c)).
			WithHint("compare the value itself, or write the text as a constant"))
	case c.Name.Is("pg_cast_text", typeGuard) && t.isInConstraint():
		return t.Fail(unsupported("cannot determine the type of %.60s in a check or a default", Portable(c)).
			WithHint("verify that its table and its columns exist, or cast it"))
	}
	return c
}
