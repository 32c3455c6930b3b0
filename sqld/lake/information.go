package lake

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

const informationSchema = "information_schema."

// informationViews replace DuckDB's information_schema views, which would list all Tarn tables as views in a single schema. The
// helper view "lake names" supplies the real schemas, names and kinds.
var informationViews = []struct{ name, query string }{
	{"tables", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.kind AS table_type)
		FROM information_schema.tables t JOIN "lake names" n ON t.table_name = n.whole`},
	{"columns", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name)
		FROM information_schema.columns t JOIN "lake names" n ON t.table_name = n.whole`},
	{"views", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.query AS view_definition)
		FROM information_schema.views t JOIN "lake names" n ON t.table_name = n.whole AND n.kind = 'VIEW'`},
	{"schemata", `FROM information_schema.schemata WHERE schema_name <> 'main' UNION ALL SELECT s.* REPLACE (n.name AS schema_name)
		FROM information_schema.schemata s, "lake names" n WHERE n.kind = 'SCHEMA' AND s.schema_name = 'main' AND s.catalog_name = 'temp'`},
}

// isInformationView reports whether a qualified name is that of an informationViews entry.
func isInformationView(name string) bool {
	return slices.ContainsFunc(informationViews, func(v struct{ name, query string }) bool { return strings.EqualFold(name, informationSchema+v.name) })
}

// addInformation defines the information_schema views, unless they exist.
func (r *relations) addInformation() error {
	if r.newName(informationSchema) != informationSchema {
		return nil
	}

	rows := []string{"(NULL, NULL, NULL, NULL, NULL)"}
	for _, info := range r.all {
		in, table := wire.SplitName(info.Name)
		kind := "BASE TABLE"
		query := ""
		if info.View != nil {
			kind = "VIEW"
			query = info.View.Query
		}
		rows = append(rows, row(info.Name, cmp.Or(in, wire.DefaultSchema), table, kind, query))
	}
	for _, name := range append([]string{wire.DefaultSchema}, r.schemas...) {
		rows = append(rows, row("", "", name, "SCHEMA", ""))
	}
	err := r.conn.AddView("lake names", []string{"whole", "in_schema", "name", "kind", "query"}, "VALUES "+strings.Join(rows, ", "))
	if err != nil {
		return err
	}

	for _, v := range informationViews {
		if err := r.conn.AddView(informationSchema+v.name, nil, v.query); err != nil {
			return fmt.Errorf("%s%s: %w", informationSchema, v.name, err)
		}
	}
	return nil
}

func row(values ...string) string {
	for i, v := range values {
		values[i] = syntax.QuoteText(v)
	}
	return "(" + strings.Join(values, ", ") + ")"
}
