package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// SearchPath returns the schemas in which a session looks for tables without a schema: [shop public] for
// search_path = "$user", shop, public.
func SearchPath(setting string) []string {
	var path []string
	for _, name := range strings.Split(setting, ",") {
		name = strings.Trim(name, " \"'")
		if name != "" && name != "$user" && name != "pg_catalog" {
			path = append(path, name)
		}
	}
	if path == nil {
		return []string{"public"}
	}
	return path
}

// Qualify adds schemas to the unqualified table names of a statement. schemas maps lower-case table names to their
// schema, and pg_temp to the session's temporary schema. If lines is in shop:
//
//	SELECT lines.id FROM lines JOIN orders USING (id)
//	SELECT lines.id FROM "shop".lines JOIN orders USING (id)
func Qualify(st syntax.Statement, schemas map[string]string) syntax.Statement {
	qualified := st
	qualified.Tokens = slices.Clone(st.Tokens)
	for i := range st.Tokens {
		if schema, known := schemas["pg_temp"]; known && is(st, i, "pg_temp", ".") {
			qualified.Tokens[i].Text = quoteName(schema)
		}
	}
	for _, t := range st.Tables() {
		switch schema, known := schemas[strings.ToLower(t.Name)]; {
		case !known || t.Schema != "":
		case st.Tokens[t.Start].Kind != syntax.Text:
			qualified.Tokens[t.Start].Text = quoteName(schema) + "." + st.Tokens[t.Start].Text
		case t.Role == syntax.Argument:
			qualified.Tokens[t.Start].Text = syntax.QuoteText(schema + "." + t.Name)
		}
	}
	return qualified
}

// QualifyNew adds a schema to the table or view that a statement creates, unless the name is already qualified.
func QualifyNew(st syntax.Statement, schema string) syntax.Statement {
	name := NewName(st)
	if name == 0 || is(st, name+1, ".") {
		return st
	}
	qualified := st
	qualified.Tokens = slices.Clone(st.Tokens)
	qualified.Tokens[name].Text = quoteName(schema) + "." + st.Tokens[name].Text
	return qualified
}

// NewName returns the index of the token that starts the new name in CREATE TABLE, CREATE VIEW or UNDROP TABLE … AS,
// and otherwise 0.
func NewName(st syntax.Statement) int {
	if last := len(st.Tokens) - 1; st.Is(0, "undrop") && st.Is(last-1, "as") {
		return last
	}
	name := 1
	if is(st, name, "or", "replace") {
		name += 2
	}
	if is(st, name, "materialized") {
		name++
	}
	if !st.Is(0, "create") || (!is(st, name, "table") && !is(st, name, "view")) {
		return 0
	}
	name++
	if is(st, name, "if", "not", "exists") {
		name += 3
	}
	if name >= len(st.Tokens) {
		return 0
	}
	return name
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
