package lake

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/sqld/duck"
)

const informationSchema = "information_schema."

// informationViews replace DuckDB's information_schema views, which would list all Tarn tables as views in a single schema. The
// helper view lake_names supplies the real schemas, names and kinds.
var informationViews = []struct{ name, query string }{
	{"tables", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.kind AS table_type)
		FROM information_schema.tables t JOIN lake_names n ON t.table_name = n.whole`},
	{"columns", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name)
		FROM information_schema.columns t JOIN lake_names n ON t.table_name = n.whole`},
	{"views", `SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.query AS view_definition)
		FROM information_schema.views t JOIN lake_names n ON t.table_name = n.whole AND n.kind = 'VIEW'`},
	{"schemata", `FROM information_schema.schemata WHERE schema_name <> 'main' UNION ALL SELECT s.* REPLACE (n.name AS schema_name)
		FROM information_schema.schemata s, lake_names n WHERE n.kind = 'SCHEMA' AND s.schema_name = 'main' AND s.catalog_name = 'temp'`},
}

// addInformation defines the information_schema views if the statement mentions them. It returns them, so that references to
// them can be rewritten.
func addInformation(conn *duck.Conn, text string, all []wire.TableInfo, schemas []string) (added []wire.TableInfo, err error) {
	if !strings.Contains(strings.ToLower(text), informationSchema) {
		return nil, nil
	}

	rows := []string{"(NULL, NULL, NULL, NULL, NULL)"}
	for _, info := range all {
		in, table := wire.SplitName(info.Name)
		kind := "BASE TABLE"
		query := ""
		if info.View != nil {
			kind = "VIEW"
			query = info.View.Query
		}
		rows = append(rows, row(info.Name, cmp.Or(in, wire.DefaultSchema), table, kind, query))
	}
	for _, name := range append([]string{wire.DefaultSchema}, schemas...) {
		rows = append(rows, row("", "", name, "SCHEMA", ""))
	}
	err = conn.AddView("lake_names", []string{"whole", "in_schema", "name", "kind", "query"}, "VALUES "+strings.Join(rows, ", "))
	if err != nil {
		return nil, err
	}

	for _, v := range informationViews {
		if err := conn.AddView(informationSchema+v.name, nil, v.query); err != nil {
			return nil, fmt.Errorf("%s%s: %w", informationSchema, v.name, err)
		}
		added = append(added, wire.TableInfo{Name: informationSchema + v.name})
	}
	return added, nil
}

func row(values ...string) string {
	for i, v := range values {
		values[i] = "'" + strings.ReplaceAll(v, "'", "''") + "'"
	}
	return "(" + strings.Join(values, ", ") + ")"
}
