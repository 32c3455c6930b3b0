package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A set-returning function becomes a function that returns an array, inside unnest:
//
//	SELECT e                FROM jsonb_array_elements(j) e
//	SELECT e."value" AS "e" FROM unnest(pg_jsonb_array_elements(j)) e ("value")

// setColumns has the columns of the set-returning functions. Without any, the only column is named after the alias.
var setColumns = map[string][]string{
	"generate_series":           nil,
	"json_array_elements":       {"value"},
	"json_array_elements_text":  {"value"},
	"json_each":                 {"key", "value"},
	"json_each_text":            {"key", "value"},
	"json_object_keys":          nil,
	"jsonb_array_elements":      {"value"},
	"jsonb_array_elements_text": {"value"},
	"jsonb_each":                {"key", "value"},
	"jsonb_each_text":           {"key", "value"},
	"jsonb_object_keys":         nil,
	"regexp_matches":            nil,
	"regexp_split_to_table":     nil,
}

// setReturning translates a call in FROM or in a select list. In a condition or inside unnest, a name can only mean
// DuckDB's function.
func setReturning(t *translator, c *syntax.Call) syntax.Node {
	name := rewrite.FunctionName(c)
	columns := setColumns[name]
	from, isInFrom := t.Parent().(*syntax.TableFunction)
	if isInFrom {
		nameColumns(from, name, columns)
	}

	switch {
	case t.isCondition():
		return c
	case name == "generate_series":
		return t.series(c, isInFrom && !from.Ordinality)
	case len(columns) > 1 && isInFrom && !from.Ordinality:
		return syntax.NewCall("pg_rows", renamed(c, "pg_"+name))
	case len(columns) > 1 && !rewrite.Is[*syntax.Field](t.Parent()):
		return t.Fail(unsupported("%s is supported only in FROM, and without ORDINALITY", name))
	}
	return syntax.NewCall("unnest", renamed(c, "pg_"+name))
}

// nameColumns completes the alias of a function in FROM.
func nameColumns(from *syntax.TableFunction, function string, columns []string) {
	if from.Alias.Name == "" {
		from.Alias.Ident = syntax.NewIdent(function)
	}
	if columns == nil {
		columns = []string{from.Alias.Name}
	}
	for _, name := range columns[min(len(from.Alias.Columns), len(columns)):] {
		from.Alias.Columns = append(from.Alias.Columns, syntax.NewIdent(name))
	}
}

// namesAllColumns reports whether nameColumns has completed the alias of a translated function.
func namesAllColumns(from *syntax.TableFunction) bool {
	returnsRows := from.Call.Name.Is("pg_generate_series", "pg_rows", "unnest")
	namesOrdinality := !from.Ordinality || len(from.Alias.Columns) > 1
	return returnsRows && len(from.Alias.Columns) > 0 && namesOrdinality
}

// unnestAlias names the column of FROM unnest(a) x.
func unnestAlias(_ *translator, from *syntax.TableFunction) syntax.Node {
	if len(rewrite.Arguments(from.Call, "unnest")) == 1 && from.Alias.Name != "" {
		nameColumns(from, "unnest", nil)
	}
	return from
}

// series translates generate_series. The table macro needs no memory, but DuckDB would ignore its ORDINALITY.
func (t *translator) series(c *syntax.Call, asTable bool) syntax.Node {
	if len(c.Args) < 2 || rewrite.FunctionName(t.Parent()) == "unnest" {
		return c
	}
	if first, _ := stringArgument(c, 0); isTimestamp(first) && isString(c.Args[1]) {
		c.Args[0] = castTo(c.Args[0], syntax.NewType("timestamptz"))
	}
	if step, isText := stringArgument(c, 2); isText && !isInteger(step) {
		c.Args[2] = castTo(c.Args[2], syntax.NewType("interval"))
	}
	if asTable {
		return renamed(c, "pg_generate_series")
	}
	return syntax.NewCall("unnest", renamed(c, "pg_series"))
}

// scalarFunctionsInFrom returns the functions in FROM with one column whose name is not their alias.
func scalarFunctionsInFrom(n syntax.Node) (found []*syntax.TableFunction) {
	for from := range syntax.All[*syntax.TableFunction](n) {
		if column := scalarColumn(from); column != "" && !from.Alias.Is(column) {
			found = append(found, from)
		}
	}
	return found
}

// scalarColumn returns the name of a function's column, if it has only one, and a name for it.
func scalarColumn(from *syntax.TableFunction) string {
	columns, isKnown := setColumns[rewrite.FunctionName(from.Call)]
	isScalar := (isKnown && len(columns) < 2) || len(rewrite.Arguments(from.Call, "unnest")) == 1
	columns = slices.Concat(syntax.Names(from.Alias.Columns), columns)
	if !isScalar || from.Ordinality || len(columns) == 0 {
		return ""
	}
	return columns[0]
}

// functionAlias replaces the alias of such a function by its column. In DuckDB it would be a struct.
func functionAlias(t *translator, c *syntax.ColumnRef) syntax.Node {
	isNamed := func(from *syntax.TableFunction) bool { return c.Path.Is(from.Alias.Name) }
	if !slices.ContainsFunc(t.scalarFunctions(), isNamed) {
		return c
	}
	if t.session.Columns != nil && t.session.Columns()[columnKey(c)] != 0 { // a column takes precedence
		return c
	}

	for n := range t.Ancestors() {
		if from, ok := n.(*syntax.TableFunction); ok && isNamed(from) {
			return c
		}
		for _, from := range functionsOf(n) {
			if isNamed(from) && scalarColumn(from) != "" && !t.isOutputName(n, c) {
				t.KeepColumnName(c)
				return syntax.NewColumn(from.Alias.Name, scalarColumn(from))
			}
		}
	}
	return c
}

// isOutputName reports whether the current column is an item of a query's ORDER BY that names a result column.
func (t *translator) isOutputName(n syntax.Node, c *syntax.ColumnRef) bool {
	query, ok := n.(*syntax.Query)
	if !ok || !rewrite.Is[*syntax.OrderItem](t.Parent()) {
		return false
	}
	body, ok := query.Body.(*syntax.Select)
	return ok &&
		slices.ContainsFunc(body.Items, func(item *syntax.SelectItem) bool { return c.Path.Is(item.Alias.Name) })
}

// functionsOf returns the functions in the FROM clause of a statement, without those in subqueries.
func functionsOf(n syntax.Node) (found []*syntax.TableFunction) {
	for child := range syntax.Children(n) {
		switch child := child.(type) {
		case *syntax.TableFunction:
			found = append(found, child)
		case *syntax.Select, *syntax.JoinedTable, *syntax.ParenTable:
			if !rewrite.Is[*syntax.SetOp](n) {
				found = append(found, functionsOf(child)...)
			}
		}
	}
	return found
}

// restoreSetReturning undoes setReturning. The function inside must still have its prefix, so that it is not DuckDB's.
func restoreSetReturning(_ *rewrite.Cursor, c *syntax.Call) syntax.Node {
	if c.Name.Is("pg_generate_series") {
		return renamed(c, "generate_series")
	}
	if !c.Name.Is("unnest", "pg_rows") || len(c.Args) != 1 {
		return c
	}
	name, isTranslated := strings.CutPrefix(rewrite.FunctionName(c.Args[0]), "pg_")
	if name == "series" {
		name = "generate_series"
	}
	if !isTranslated || !returnsSet(name) {
		return c
	}
	return restoreCall(c.Args[0].(*syntax.Call), name)
}

func returnsSet(function string) bool {
	_, ok := setColumns[function]
	return ok
}

// distinctOnSets refuses the queries in which PostgreSQL expands sets after DISTINCT ON, and DuckDB before it. These
// have ORDER BY, and no set among their keys.
func distinctOnSets(t *translator, q *syntax.Query) syntax.Node {
	body, ok := q.Body.(*syntax.Select)
	if !ok || len(body.DistinctOn) == 0 || len(q.OrderBy) == 0 {
		return q
	}
	keys := slices.Clone(body.DistinctOn)
	for _, key := range q.OrderBy {
		keys = append(keys, key.X)
	}

	isSetKey := func(key syntax.Expr) bool { return expandsToRows(*selectedBy(&key, body.Items)) }
	isSetItem := func(item *syntax.SelectItem) bool { return expandsToRows(item.X) }
	if slices.ContainsFunc(keys, isSetKey) || !slices.ContainsFunc(body.Items, isSetItem) {
		return q
	}
	return t.Fail(unsupported("DISTINCT ON is not supported with a set-returning function in the select list").
		WithHint("move DISTINCT ON into a subquery"))
}

// expandsToRows reports whether a translated expression calls a set-returning function outside its subqueries.
func expandsToRows(x syntax.Expr) (found bool) {
	syntax.Inspect(x, func(n syntax.Node) bool {
		found = found || rewrite.FunctionName(n) == "unnest"
		return !rewrite.Is[*syntax.Query](n)
	})
	return found
}
