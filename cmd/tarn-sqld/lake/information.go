package lake

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

const informationSchema = "information_schema."

// informationView replaces one of DuckDB's information_schema views, which would list all Tarn tables as views in a
// single schema, without constraints. Its query reads a helper view.
type informationView struct {
	helper *helperView
	query  string
}

var informationViews = map[string]informationView{
	"tables": {lakeNames, `
		SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.kind AS table_type,
			nullif(n.comment, '') AS TABLE_COMMENT)
		FROM information_schema.tables t JOIN "lake names" n ON t.table_name = n.whole`},
	"views": {lakeNames, `
		SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.query AS view_definition)
		FROM information_schema.views t JOIN "lake names" n ON t.table_name = n.whole AND n.kind = 'VIEW'`},
	"schemata": {lakeNames, `
		FROM information_schema.schemata WHERE schema_name <> 'main'
		UNION ALL
		SELECT s.* REPLACE (n.name AS schema_name)
		FROM information_schema.schemata s, "lake names" n
		WHERE n.kind = 'SCHEMA' AND s.schema_name = 'main' AND s.catalog_name = 'temp'`},
	"columns": {lakeColumns, `
		SELECT t.* REPLACE (n.in_schema AS table_schema, n.name AS table_name, n.nullable AS is_nullable,
			nullif(n.default_sql, '') AS column_default, nullif(n.comment, '') AS COLUMN_COMMENT)
		FROM information_schema.columns t
		JOIN "lake columns" n ON t.table_name = n.whole AND n.column_name IN (t.column_name, '')`},
	"table_constraints": {lakeConstraints, `SELECT ` + constraintColumns + `, kind AS constraint_type,
			'NO' AS is_deferrable, 'NO' AS initially_deferred,
			enforced, 'YES' AS nulls_distinct
		FROM "lake constraints" WHERE position = '1'`},
	"key_column_usage": {lakeConstraints, `SELECT ` + constraintColumns + `, detail AS column_name,
			position::BIGINT AS ordinal_position, NULL::BIGINT AS position_in_unique_constraint
		FROM "lake constraints" WHERE kind <> 'CHECK'`},
	"check_constraints": {lakeConstraints, `
		SELECT 'temp' AS constraint_catalog, in_schema AS constraint_schema, constraint_name, detail AS check_clause
		FROM "lake constraints" WHERE kind = 'CHECK'`},
}

const constraintColumns = `'temp' AS constraint_catalog, in_schema AS constraint_schema, constraint_name,
	'temp' AS table_catalog, in_schema AS table_schema, name AS table_name`

// helperView has catalog facts as text. Its first columns are a table's whole name, schema and name.
type helperView struct {
	name    string
	columns []string
	rows    func(wire.TableInfo) [][]string
}

var (
	lakeNames   = &helperView{"lake names", []string{"kind", "query", "comment"}, nameRows}
	lakeColumns = &helperView{
		"lake columns", []string{"column_name", "nullable", "default_sql", "comment"}, columnRows,
	}
	lakeConstraints = &helperView{
		"lake constraints", []string{"constraint_name", "kind", "detail", "position", "enforced"}, constraintRows,
	}
)

var yesOrNo = map[bool]string{true: "YES", false: "NO"}

func nameRows(info wire.TableInfo) [][]string {
	if info.View != nil {
		return [][]string{{"VIEW", info.View.Query, info.Comment()}}
	}
	return [][]string{{"BASE TABLE", "", info.Comment()}}
}

// columnRows returns a row for each column of a table. A view has one row without a column name, which stands for all.
func columnRows(info wire.TableInfo) (rows [][]string) {
	if info.View != nil {
		return [][]string{{"", "YES", "", ""}}
	}
	for _, f := range info.Schema.Fields {
		rows = append(rows, []string{
			f.Name, yesOrNo[f.Nullable], f.Default.SQL, f.Doc,
		})
	}
	return rows
}

// constraintRows returns a row for each column of a key, and for each check constraint.
func constraintRows(info wire.TableInfo) (rows [][]string) {
	addKey := func(name, kind string, columns []string, isEnforced bool) {
		for i, column := range columns {
			rows = append(rows, []string{name, kind, column, strconv.Itoa(i + 1), yesOrNo[isEnforced]})
		}
	}
	addKey(info.PrimaryKeyName(), "PRIMARY KEY", info.Options.PrimaryKey, true)
	for _, i := range info.Options.Indexes {
		if i.IsConstraint {
			addKey(i.Name, "UNIQUE", i.Columns(), i.EnforcedSince > 0)
		}
	}
	for _, k := range info.Options.ForeignKeys {
		addKey(k.Name, "FOREIGN KEY", k.Columns, k.EnforcedSince > 0)
	}
	for _, c := range info.Options.Checks {
		rows = append(rows, []string{c.Name, "CHECK", c.Condition.String(), "1", "YES"})
	}
	return rows
}

// informationViewNamed returns the informationViews entry for a qualified name.
func informationViewNamed(name string) (informationView, bool) {
	name, qualified := strings.CutPrefix(ident.Fold(name), informationSchema)
	v, ok := informationViews[name]
	return v, ok && qualified
}

func isInformationView(name string) bool {
	_, ok := informationViewNamed(name)
	return ok
}

// addInformation defines an information_schema view, unless it exists.
func (r *relations) addInformation(name string) error {
	if r.newName(name) != name {
		return nil
	}
	v, _ := informationViewNamed(name)
	if err := r.addHelper(v.helper); err != nil {
		return err
	}
	if err := r.conn.AddView(name, nil, v.query); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (r *relations) addHelper(h *helperView) error {
	if r.newName(h.name) != h.name {
		return nil
	}

	columns := append([]string{"whole", "in_schema", "name"}, h.columns...)
	rows := []*syntax.Row{row(make([]string, len(columns))...)} // VALUES needs a row, and this row matches nothing
	for _, info := range r.all {
		in, table := wire.SplitName(info.Name)
		for _, facts := range h.rows(info) {
			rows = append(rows, row(append([]string{info.Name, cmp.Or(in, wire.DefaultSchema), table}, facts...)...))
		}
	}
	if h == lakeNames {
		for _, name := range append([]string{wire.DefaultSchema}, r.schemas...) {
			rows = append(rows, row("", "", name, "SCHEMA", "", ""))
		}
	}
	return r.conn.AddView(h.name, columns, syntax.Format(&syntax.Values{Rows: rows}))
}

func row(values ...string) *syntax.Row {
	r := &syntax.Row{}
	for _, v := range values {
		r.Values = append(r.Values, syntax.NewString(v))
	}
	return r
}
