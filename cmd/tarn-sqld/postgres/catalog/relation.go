package catalog

import (
	"cmp"
	_ "embed" // for relationsText
	"slices"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// relationsText has a line for each system relation, with its columns in PostgreSQL 15. A column is text, unless a key
// of columnTypes follows it. TestCatalogColumns compares the result with PostgreSQL.
//
//go:embed relations.txt
var relationsText string

// relationColumn is a column in relationsText.
type relationColumn struct{ name, kind string }

var relations = sync.OnceValue(func() map[string][]relationColumn {
	all := map[string][]relationColumn{}
	for line := range strings.Lines(relationsText) {
		relation, columns, _ := strings.Cut(line, " ")
		for column := range strings.FieldsSeq(columns) {
			name, kind, _ := strings.Cut(column, ":")
			all[relation] = append(all[relation], relationColumn{name, kind})
		}
	}
	return all
})

var columnTypes = map[string]syntax.TypeName{
	"":         {Name: "varchar"},
	"bool":     {Name: "boolean"},
	"int":      {Name: "integer"},
	"long":     {Name: "bigint"},
	"float":    {Name: "double"},
	"time":     {Name: "timestamptz"},
	"interval": {Name: "interval"},
	"list":     {Name: "bigint", Bounds: []string{""}},
	"floats":   {Name: "double", Bounds: []string{""}},
	"texts":    {Name: "varchar", Bounds: []string{""}},
}

var columnOIDs = map[string]uint32{
	"": value.Text, "bool": value.Bool, "int": value.Int4, "long": value.Int8, "float": value.Float8,
	"time": value.TimestampTZ, "interval": value.Interval,
	"list": value.ArrayOf(value.Int8), "floats": value.ArrayOf(value.Float8), "texts": value.TextArray,
}

// ColumnTypes returns the OID of each column of a statement's system relations, by name, or 0 if they disagree. It
// returns nil if the statement reads other tables too.
func ColumnTypes(tree syntax.Stmt) map[string]uint32 {
	types := map[string]uint32{}
	for _, table := range syntax.Tables(tree) {
		name := table.Path.Last().Folded()
		if table.Path.Qualifier(1).Is("information_schema") {
			name = "information_schema_" + name
		}
		if relations()[name] == nil {
			return nil
		}

		for _, c := range relations()[name] {
			oid := columnOIDs[c.kind]
			if slices.Contains(vectorColumns, c.name) { // textForm formats it
				oid = value.Text
			}
			if other, ok := types[c.name]; ok && other != oid {
				oid = 0
			}
			types[c.name] = oid
		}
	}
	return types
}

// createRelation returns the statement that creates a view with PostgreSQL's columns, in their order. The columns that
// the query lacks are null. Without a query, the view is empty.
func createRelation(name string, query *syntax.Query) syntax.Stmt {
	return syntax.NewUtility("CREATE OR REPLACE TEMP VIEW", syntax.NewTable(name), syntax.NewKeywords("AS"),
		withColumns(query, relations()[name]))
}

func withColumns(query *syntax.Query, columns []relationColumn) *syntax.Query {
	if query == nil {
		return syntax.NewQuery(&syntax.Select{Items: columnsOrNulls(columns, nil), Where: syntax.NewBool(false)})
	}
	names := outputNames(query)
	isComplete := slices.EqualFunc(names, columns, func(name string, c relationColumn) bool { return name == c.name })
	if isComplete || names == nil {
		return query
	}
	from := []syntax.FromItem{&syntax.DerivedTable{Query: query}}
	return syntax.NewQuery(&syntax.Select{Items: columnsOrNulls(columns, names), From: from})
}

func columnsOrNulls(columns []relationColumn, present []string) (items []*syntax.SelectItem) {
	for _, c := range columns {
		if slices.Contains(present, c.name) {
			items = append(items, &syntax.SelectItem{X: syntax.NewColumn(c.name)})
		} else {
			items = append(items, syntax.NewItem(syntax.NewCast(syntax.NewNull(), new(columnTypes[c.kind])), c.name))
		}
	}
	return items
}

// outputNames returns the names of a query's columns, or nil if it selects all columns of another relation.
func outputNames(body syntax.QueryBody) (names []string) {
	switch body := body.(type) {
	case *syntax.Query:
		return outputNames(body.Body)
	case *syntax.SetOp:
		return outputNames(body.Left)
	case *syntax.Select:
		for _, item := range body.Items {
			switch x := item.X.(type) {
			case *syntax.Star:
				return nil
			case *syntax.ColumnRef:
				names = append(names, cmp.Or(item.Alias.Name, x.Path.Last().Name))
			default:
				names = append(names, item.Alias.Name)
			}
		}
	}
	return names
}
