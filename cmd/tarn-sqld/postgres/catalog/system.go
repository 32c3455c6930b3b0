package catalog

import (
	"cmp"
	_ "embed" // for oidsText
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// oidsText has the name and the OID of each system relation of PostgreSQL 15, also of those that are not emulated.
//
//go:embed oids.txt
var oidsText string

var catalogOIDs = sync.OnceValue(func() map[string]int {
	oids := map[string]int{}
	for line := range strings.Lines(oidsText) {
		words := strings.Fields(line)
		oids[words[0]], _ = strconv.Atoi(words[1])
	}
	return oids
})

// catalogTable lists catalogOIDs.
func (*definer) catalogTable() duck.Table {
	var rows [][]any
	for name, oid := range catalogOIDs() {
		rows = append(rows, []any{int64(oid), name})
	}
	return tableOf([]string{"oid", "name"}, []arrow.DataType{integers, texts}, rows)
}

// tableOID replaces the system column tableoid by the OID of its catalog. Other tables lack that column.
func tableOID(t *queryTranslator, c *syntax.ColumnRef) syntax.Node {
	if c.Path.Last().Folded() != "tableoid" {
		return c
	}
	oid, isCatalog := catalogOIDs()[t.tableInScope(c.Path.Qualifier(1).Name)]
	if !isCatalog {
		return c
	}
	t.KeepColumnName(c)
	return syntax.NewInt(oid)
}

// tableInScope returns the name of the table that a qualifier stands for, or "". Without a qualifier, that is the first
// table of the innermost query.
func (t *queryTranslator) tableInScope(qualifier string) string {
	for n := range t.Ancestors() {
		query, ok := n.(*syntax.Select)
		if !ok {
			continue
		}
		for _, table := range joinedTables(query.From...) {
			if qualifier == "" || ident.Equal(qualifier, cmp.Or(table.Alias.Name, table.Name())) {
				return table.Path.Last().Folded()
			}
		}
	}
	return ""
}

// joinedTables returns the tables of a FROM clause, without those of its subqueries.
func joinedTables(from ...syntax.FromItem) (tables []*syntax.TableRef) {
	for _, item := range from {
		syntax.Inspect(item, func(n syntax.Node) bool {
			if table, ok := n.(*syntax.TableRef); ok {
				tables = append(tables, table)
			}
			return !rewrite.Is[*syntax.Query](n)
		})
	}
	return tables
}

// Columns whose type has a text form of its own. Vectors also count their subscripts from 0.
var (
	vectorColumns   = []string{"indkey", "indclass", "indcollation", "indoption", "proargtypes"}
	functionColumns = []string{"typinput", "typoutput", "typreceive", "typsend"}
)

// textForm formats a column of the type int2vector, oidvector or regproc where it is a result or is cast to text.
func textForm(t *queryTranslator, c *syntax.ColumnRef) syntax.Node {
	name := c.Path.Last().Folded()
	isVector := slices.Contains(vectorColumns, name)
	if !isVector && !slices.Contains(functionColumns, name) {
		return c
	}
	if !t.isResultColumn() && !isTextCast(t.Parent()) {
		return c
	}
	t.KeepColumnName(c)
	if isVector {
		return syntax.NewCall("array_to_string", c, syntax.NewString(" "))
	}
	return syntax.NewCall("tarn_from_regproc", c)
}

// isResultColumn reports whether the current expression is a whole item of the outermost select list.
func (t *queryTranslator) isResultColumn() bool {
	for n := range t.Ancestors() {
		switch n.(type) {
		case *syntax.SelectItem, *syntax.Select, *syntax.SetOp, *syntax.Query:
		default:
			return false
		}
	}
	return rewrite.Is[*syntax.SelectItem](t.Parent())
}

// vectorSubscript rewrites indkey[0] as indkey[1 + 0], and likewise the bounds of a slice.
func vectorSubscript(_ *queryTranslator, s *syntax.Subscript) syntax.Node {
	column, ok := syntax.Unparen(s.X).(*syntax.ColumnRef)
	if !ok || !slices.Contains(vectorColumns, column.Path.Last().Folded()) {
		return s
	}
	slice, ok := s.Index.(*syntax.Opaque)
	if !ok {
		s.Index = syntax.NewBinary(syntax.NewInt(1), "+", s.Index)
		return s
	}
	for i, part := range slice.Parts {
		if bound, ok := part.(syntax.Expr); ok {
			slice.Parts[i] = syntax.NewBinary(syntax.NewInt(1), "+", bound)
		}
	}
	return s
}

// typeIntrospection replaces asyncpg's recursive query for the types in $1. Its own result has array types, for which
// asyncpg would run it again.
func typeIntrospection(_ *queryTranslator, q *syntax.Query) syntax.Node {
	if q.With == nil || !q.With.Recursive || !q.With.CTEs[0].Name.Is("typeinfo_tree") {
		return q
	}
	oids := syntax.NewCast(&syntax.Param{Index: 1}, &syntax.TypeName{Name: "bigint", Bounds: []string{""}})
	return syntax.NewQuery(syntax.SelectAll(&syntax.TableFunction{Call: syntax.NewCall("tarn_typeinfo", oids)}))
}
