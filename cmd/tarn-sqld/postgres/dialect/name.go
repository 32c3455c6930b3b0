package dialect

import (
	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// redundantQualifiers rewrites shop.public.orders as orders, and pg_catalog.now() as now().
func redundantQualifiers(t *translator, n syntax.Node) syntax.Node {
	path, qualifiers := rewrite.QualifiedName(n)
	if rewrite.Is[*syntax.Star](n) {
		qualifiers-- // the last one is a table, even if it is named public
	}
	if qualifiers <= 0 {
		return n
	}

	redundant := countRedundant((*path)[:qualifiers], t.session.Database)
	if redundant > 0 && (*path)[redundant-1].Is("public") && t.needsSchema(n, (*path)[redundant:]) {
		redundant--
	}
	*path = (*path)[redundant:]
	return n
}

// TrimQualifiers returns a table's name without the session's database and the schema public.
func TrimQualifiers(table syntax.Path, database string) syntax.Path {
	return table[countRedundant(table[:len(table)-1], database):]
}

// countRedundant returns the number of leading qualifiers that are the database, or a schema that is always searched.
func countRedundant(qualifiers syntax.Path, database string) int {
	count := 0
	if len(qualifiers) > 1 && qualifiers[0].Is(database) {
		count++
	}
	if len(qualifiers) > 0 && (qualifiers[count].Is("public") || qualifiers[count].Is("pg_catalog")) {
		count++
	}
	return count
}

// needsSchema reports whether the name after "public." in a node could mean something else by itself.
func (t *translator) needsSchema(n syntax.Node, name syntax.Path) bool {
	switch n.(type) {
	case *syntax.TableRef:
		return t.cteNames()[ident.Fold(name[0].Name)]
	case *syntax.ColumnRef, *syntax.Star:
		return t.sharedNames()[ident.Fold(name[0].Name)]
	}
	return false
}

// cteNames returns the names of the common table expressions, in lower case.
func cteNames(tree syntax.Stmt) map[string]bool {
	names := map[string]bool{}
	for cte := range syntax.All[*syntax.CTE](tree) {
		names[ident.Fold(cte.Name.Name)] = true
	}
	return names
}

// sharedTableNames returns the names and aliases, in lower case, that stand for several of the tables in FROM clauses.
func sharedTableNames(tree syntax.Stmt) map[string]bool {
	shared := map[string]bool{}
	last := map[string]string{}
	for _, table := range syntax.Tables(tree) {
		if table.Role != syntax.Source {
			continue
		}
		qualifier := ident.Fold(cmp.Or(table.Alias.Name, table.Name()))
		name := cmp.Or(table.Schema(), "public") + "." + table.Name()
		if other, isKnown := last[qualifier]; isKnown && !ident.Equal(other, name) {
			shared[qualifier] = true
		}
		last[qualifier] = name
	}
	return shared
}
