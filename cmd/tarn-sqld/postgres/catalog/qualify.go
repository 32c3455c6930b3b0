package catalog

import (
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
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

// Qualify adds schemas to the unqualified table names of a tree, in place. schemas maps lower-case table names to
// their schema, and pg_temp to the session's temporary schema. If lines is in shop:
//
//	SELECT lines.id FROM lines JOIN orders USING (id)
//	SELECT lines.id FROM "shop".lines JOIN orders USING (id)
func Qualify(tree syntax.Node, schemas map[string]string) {
	if temporary, known := schemas["pg_temp"]; known {
		for n := range syntax.All[syntax.Node](tree) {
			path, qualifiers := rewrite.QualifiedName(n)
			for i := range qualifiers {
				if (*path)[i].Folded() == "pg_temp" {
					(*path)[i] = syntax.QuotedIdent(temporary)
				}
			}
		}
	}
	for _, table := range syntax.Tables(tree) {
		mayBeFile := table.IsString && table.Role != syntax.Argument
		if schema, known := schemas[ident.Fold(table.Name())]; known && !mayBeFile {
			addSchema(table, syntax.QuotedIdent(schema))
		}
	}
}

// QualifyNew adds a schema to the table or view that a statement creates, in place, unless it is temporary.
func QualifyNew(tree syntax.Stmt, schema string) {
	u, ok := tree.(*syntax.Utility)
	if !ok || u.Created() == nil {
		return
	}
	for clause := range syntax.All[*syntax.Opaque](u) {
		if clause.Kind == syntax.OpaqueTemporary {
			return
		}
	}
	addSchema(u.Created(), syntax.QuotedIdent(schema))
}

// addSchema qualifies the name of a table, unless it has a schema already.
func addSchema(table *syntax.TableRef, schema syntax.Ident) {
	if len(table.Path) == 1 {
		table.Path = syntax.Path{schema, table.Path[0]}
	}
}
