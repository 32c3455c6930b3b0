package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// queryTranslator is the context of the rules for one statement.
type queryTranslator struct {
	rewrite.Cursor
	session Session
}

// rules are the steps of translate at each node. They never fail.
var rules = []rewrite.Rule[*queryTranslator]{
	rewrite.On(dropSchema),
	rewrite.On(dropCollation),
	rewrite.On(typeIntrospection),
	rewrite.On(tableOID),
	rewrite.On(textForm),
	rewrite.On(vectorSubscript),
	rewrite.On(partitionAncestors),
	rewrite.On(functionInFrom),
	rewrite.On(searchArray),
	rewrite.On(objectCast),
	rewrite.On(systemType),
	rewrite.On(sessionKeyword),
	rewrite.On(currentSetting),
}

// translate rewrites a copy of a statement in Tarn's dialect for the emulated catalogs, because DuckDB lacks their
// schemas and OID types.
func translate(tree syntax.Stmt, s Session) string {
	t := &queryTranslator{session: s}
	return syntax.Format(rewrite.Apply(t, syntax.Clone(tree), rules...))
}

// dropSchema rewrites pg_catalog.pg_class as pg_class, and information_schema.tables as
// information_schema_tables AS tables.
func dropSchema(t *queryTranslator, n syntax.Node) syntax.Node {
	path, i := findSystemSchema(n)
	if i < 0 {
		return n
	}
	schema := (*path)[i].Folded()
	*path = (*path)[i+1:]
	if table, ok := n.(*syntax.TableRef); ok && schema == "information_schema" {
		name := table.Path.Last().Folded()
		table.Path = syntax.NewPath(schema + "_" + name)
		if table.Alias.Name == "" && !rewrite.Is[*syntax.TableQuery](t.Parent()) {
			table.Alias = syntax.NewAlias(name)
		}
	}
	return n
}

// findSystemSchema returns a node's name, and the index of pg_catalog or information_schema in it, or -1.
func findSystemSchema(n syntax.Node) (*syntax.Path, int) {
	path, qualifiers := rewrite.QualifiedName(n)
	for i := range qualifiers {
		if name := (*path)[i].Folded(); name == "pg_catalog" || name == "information_schema" {
			return path, i
		}
	}
	return path, -1
}

// dropCollation removes COLLATE, because DuckDB lacks PostgreSQL's collations.
func dropCollation(_ *queryTranslator, c *syntax.Collate) syntax.Node { return c.X }

// functionInFrom rewrites string_to_array(…) s as (SELECT string_to_array(…)) s(s), because DuckDB allows no scalar
// function in FROM.
func functionInFrom(_ *queryTranslator, f *syntax.TableFunction) syntax.Node {
	if !f.Call.Name.Is("pg_string_to_array") {
		return f
	}
	if f.Alias.Name != "" && len(f.Alias.Columns) == 0 {
		f.Alias.Columns = []syntax.Ident{syntax.NewIdent(f.Alias.Name)}
	}
	if f.Ordinality {
		return f
	}
	row := &syntax.Select{Items: []*syntax.SelectItem{{X: f.Call}}}
	return &syntax.DerivedTable{Lateral: f.Lateral, Query: syntax.NewQuery(row), Alias: f.Alias, Sample: f.Sample}
}

// searchArray rewrites the translation of x = ANY(array_column) as x IN array_column, because DuckDB treats ANY as a
// subquery, which it rejects in an outer join condition.
func searchArray(_ *queryTranslator, q *syntax.Quantified) syntax.Node {
	arrays := rewrite.Arguments(q.Array, "coalesce")
	if q.Op != "=" || q.All || len(arrays) != 2 {
		return q
	}
	if !rewrite.Is[*syntax.ColumnRef](arrays[0]) || syntax.Canonical(arrays[1]) != "[NULL]" {
		return q
	}
	return &syntax.In{X: q.X, Array: arrays[0]}
}

// objectTypes are PostgreSQL's OID alias types. A cast converts a name to an OID, and an OID to a name.
var objectTypes = []string{"regclass", "regtype", "regproc", "regprocedure", "regnamespace", "regrole"}

// objectCast rewrites 'orders'::regclass as tarn_to_regclass('orders'), and c.oid::regclass as
// tarn_from_regclass(c.oid).
func objectCast(t *queryTranslator, c *syntax.Cast) syntax.Node {
	if !slices.Contains(objectTypes, c.Type.Name) || len(c.Type.Bounds) > 0 {
		return c
	}
	if function := rewrite.FunctionName(t.Parent()); function == "nextval" || function == "setval" {
		return c.X // the port looks the name up
	}
	name := strings.Replace(c.Type.Name, "procedure", "proc", 1)
	x := syntax.Unparen(c.X)
	if args := rewrite.Arguments(x, "pg_get_serial_sequence"); args != nil {
		return syntax.NewCall("tarn_serial_oid", args...) // SQLAlchemy asks this for each column
	}
	if _, isString := syntax.StringValue(x); isString || rewrite.Is[*syntax.Param](x) || isTextCast(x) {
		return syntax.NewCall("tarn_to_"+name, x)
	}
	return syntax.NewCall("tarn_from_"+name, x)
}

func isTextCast(n syntax.Node) bool {
	c, ok := n.(*syntax.Cast)
	return ok && (c.Type.Name == "text" || c.Type.Name == "varchar") && len(c.Type.Bounds) == 0
}

// systemTypes maps the types of the system catalogs that DuckDB lacks to replacements.
var systemTypes = map[string]syntax.TypeName{
	"name":            {Name: "varchar"},
	"cstring":         {Name: "varchar"},
	"unknown":         {Name: "varchar"},
	"pg_node_tree":    {Name: "varchar"},
	"sql_identifier":  {Name: "varchar"},
	"character_data":  {Name: "varchar"},
	"yes_or_no":       {Name: "varchar"},
	"xid":             {Name: "bigint"},
	"cid":             {Name: "bigint"},
	"cardinal_number": {Name: "integer"},
	"int2vector":      {Name: "bigint", Bounds: []string{""}},
	"oidvector":       {Name: "bigint", Bounds: []string{""}},
}

// systemType applies systemTypes.
func systemType(_ *queryTranslator, n *syntax.TypeName) syntax.Node {
	plain, ok := systemTypes[n.Name]
	if !ok {
		return n
	}
	plain.Bounds = slices.Concat(plain.Bounds, n.Bounds)
	return &plain
}

// sessionKeyword replaces a keyword such as current_user by its value.
func sessionKeyword(t *queryTranslator, c *syntax.ColumnRef) syntax.Node {
	switch {
	case !rewrite.IsSessionKeyword(c):
		return c
	case c.Path.Is("current_catalog"):
		return syntax.NewString(t.session.Database)
	case c.Path.Is("current_schema"):
		return syntax.NewString(SearchPath(t.session.Settings["search_path"])[0])
	}
	return syntax.NewString(t.session.User)
}

// currentSetting reads the session's settings. DuckDB's function of that name is restricted.
func currentSetting(t *queryTranslator, c *syntax.Call) syntax.Node {
	if rewrite.FunctionName(c) != "current_setting" {
		return c
	}
	if len(c.Args) == 1 {
		if name, ok := syntax.StringValue(c.Args[0]); ok {
			return syntax.NewString(t.session.Settings[strings.ToLower(name)])
		}
	}
	return syntax.NewCall("tarn_setting", c.Args...)
}
