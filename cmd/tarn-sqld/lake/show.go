package lake

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// allTables is SHOW ALL TABLES with the schemas that are part of Tarn's table names.
const allTables = `SELECT * REPLACE (if(contains(name, '.'), split_part(name, '.', 1), 'public') AS schema,
	name[instr(name, '.') + 1:] AS name, false AS temporary)
	FROM (SHOW ALL TABLES) ORDER BY schema, name`

// asQuery rewrites SHOW SCHEMAS, SHOW ALL TABLES and SHOW TABLES [FROM shop] as queries, because DuckDB does not know
// Tarn's schemas. Other statements are returned unchanged.
func asQuery(text string, list wire.TableList) (string, error) {
	all := syntax.Split(text)
	if len(all) != 1 || !all[0].Is(0, "show") {
		return text, nil
	}

	s := all[0]
	schemas := append([]string{wire.DefaultSchema}, list.Schemas...)
	switch {
	case s.Is(1, "schemas") && len(s.Tokens) == 2:
		return queryOf(schemas), nil
	case s.Is(1, "all", "tables") && len(s.Tokens) == 3:
		return allTables, nil
	case s.Is(1, "tables") && len(s.Tokens) == 2:
		return queryOf(namesOf(slices.Concat(list.Tables, list.Views))), nil
	case (!s.Is(1, "tables", "from") && !s.Is(1, "tables", "in")) || len(s.Tokens) != 4:
		return text, nil
	}

	in := s.Tokens[3].Name()
	if wire.IsDefaultSchema(in) {
		in = wire.DefaultSchema
	}
	if !slices.Contains(schemas, in) {
		return "", fault.Errorf(fault.TableNotFound, "schema %q does not exist%s", in, fault.DidYouMean(in, schemas)).
			WithHint("SHOW SCHEMAS")
	}
	var names []string
	for _, t := range slices.Concat(list.Tables, list.Views) {
		if schema, name := wire.SplitName(t.Name); schema == in || (schema == "" && in == wire.DefaultSchema) {
			names = append(names, name)
		}
	}
	return queryOf(names), nil
}

// queryOf returns a query that yields the given names as rows, in order.
func queryOf(names []string) string {
	if len(names) == 0 {
		return "SELECT '' AS name WHERE false"
	}
	slices.Sort(names)
	rows := make([]string, len(names))
	for i, name := range names {
		rows[i] = row(name)
	}
	return fmt.Sprintf("SELECT name FROM (VALUES %s) names (name)", strings.Join(rows, ", "))
}
