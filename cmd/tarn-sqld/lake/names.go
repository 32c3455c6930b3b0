package lake

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB has no schemas that are private to a connection, ignores the case of names, and knows no versions of Tarn's
// tables. So each table reference in a statement gets a relation of its own, and with it its own pushed-down
// filter:
//
//	SELECT shop.orders.id FROM shop.orders, nation a, nation AS OF VERSION 42 b, nation c
//	SELECT "orders".id FROM "shop.orders" AS "orders", nation a, "nation @42" b, "nation @(2)" c

// reference is a table reference that resolves to a table or view of the lake.
type reference struct {
	*syntax.TableRef
	info      wire.TableInfo
	qualifier string // of its columns in the edited statement
	statement syntax.Stmt

	showsLoads bool // see sql.ShowsLoadColumn
	paths      []*pathColumn
}

// resolveNames registers the tables and views that a statement reads, and replaces their names by those of the
// relations. Unknown names remain, for DuckDB to resolve or report.
func (r *relations) resolveNames(ctx context.Context, w *rewrite) error {
	refs, err := r.references(ctx, w.original)
	if err != nil {
		return err
	}
	if err := qualifyColumns(w, refs); err != nil {
		return err
	}

	showsLoads := sql.ShowsLoadColumn(w.original)
	samples := sampleClauses(w.original)
	if w == r.withPaths {
		r.findPaths(ctx, w.original, refs)
	}
	for _, ref := range refs {
		ref.showsLoads = showsLoads
		ref.statement = w.original
		relation, err := r.relationOf(ctx, ref)
		if err != nil {
			return err
		}
		if t := r.tables[ident.Fold(relation)]; t != nil && r.separate {
			t.pushSample(w, samples[ref.TableRef])
		}
		w.references += 1 + r.sizes[relation]
		rename(w, ref, relation)
		if source, ok := r.sources[relation]; ok && ref.Role == syntax.Source {
			w.text.Sources[ref.TableRef] = source
		}
	}

	r.listed = r.listed || listsTables(w.original)
	return r.defineUser(ctx, w.original)
}

// references resolves the table references of a statement.
func (r *relations) references(ctx context.Context, s syntax.Stmt) (refs []reference, err error) {
	for _, t := range syntax.Tables(s) {
		name := naming.JoinName(t.Schema(), t.Name())
		qualifier := cmp.Or(t.Alias.Name, t.Name())
		info, found, err := r.find(name)
		switch {
		case t.Database() != "":
		case err != nil:
			return nil, err
		case naming.IsURL(name):
			refs = append(refs, reference{TableRef: t, info: wire.TableInfo{Name: name}, qualifier: qualifier})
		case found:
			refs = append(refs, reference{TableRef: t, info: info, qualifier: qualifier})
		case t.AsOf != nil:
			return nil, r.explainUnlisted(ctx, name, r.allNames(ctx))
		case r.engine.extra == nil && isInformationView(name):
			view := wire.TableInfo{Name: ident.Fold(name)}
			refs = append(refs, reference{TableRef: t, info: view, qualifier: qualifier})
		}
	}
	return refs, nil
}

// rename replaces a table's name by its relation's, and adds the alias by which columns refer to it.
func rename(w *rewrite, ref reference, relation string) {
	needsAlias := ref.Role == syntax.Source && ref.Alias.Name == "" && !ident.Equal(ref.qualifier, relation)
	keepsName := ident.Equal(ref.Name(), relation)
	if keepsName && ref.Schema() == "" && !needsAlias && ref.AsOf == nil {
		return
	}

	path := syntax.Path{syntax.QuotedIdent(relation)}
	printed := syntax.QuoteName(relation)
	if keepsName { // only the schema tells it from a common table expression
		path = slices.Insert(path, 0, syntax.NewIdent("main"))
		printed = "main." + relation
	}

	typed := strings.Join(syntax.Names(ref.Path), ".")
	if needsAlias {
		w.restoreAs(printed+" AS "+ref.qualifier, typed)
		w.restoreAs(printed+" AS "+syntax.QuoteName(ref.qualifier), typed)
	}
	w.restoreAs(printed, typed)

	w.text.Edit(ref.TableRef, func(n syntax.Node) syntax.Node {
		table := n.(*syntax.TableRef)
		table.Path = slices.Clone(path)
		table.IsString = ref.Role == syntax.Argument
		table.AsOf = nil
		table.Reader = nil
		if needsAlias {
			table.Alias.Ident = syntax.QuotedIdent(ref.qualifier)
		}
		return table
	})
}

// qualifyColumns replaces shop.orders.id by orders.id. If another table in its scope is called orders too, the
// table's qualifier becomes its full name.
func qualifyColumns(w *rewrite, refs []reference) error {
	columns := qualifiedColumns(w.original)
	fullNames := sync.OnceValue(func() map[string]bool { return sql.FullNameAliases(w.original) })
	for i := range refs {
		ref := &refs[i]
		if ref.Alias.Name != "" || ref.Role != syntax.Source {
			continue
		}

		for _, other := range refs {
			switch {
			case other.info.Name == ref.info.Name ||
				!ident.Equal(cmp.Or(other.Alias.Name, other.Name()), ref.Name()):
			case other.Alias.Name == "" && ident.Equal(other.info.Name, ref.info.Name):
				return fault.Errorf(fault.Unsupported,
					"the names %q and %q differ only in case, so their columns would be ambiguous",
					ref.info.Name, other.info.Name).
					WithHint("give both an alias: FROM %s a JOIN %s b ON …",
						naming.SQLName(ref.info.Name), naming.SQLName(other.info.Name))
			case fullNames()[ident.Fold(ref.info.Name)]:
				ref.qualifier = cmp.Or(ref.Schema(), "public") + "." + ref.Name()
			}
		}

		table := ident.Fold(ref.info.Name)
		for _, column := range columns[table] {
			requalify(w, column, ref.qualifier)
		}
		delete(columns, table) // another reference to the table must not edit them again
	}
	return nil
}

// requalify replaces the schema and the table in one of the qualifiedColumns by a qualifier.
func requalify(w *rewrite, column syntax.Node, qualifier string) {
	names := append(syntax.Names(*schemaQualifiedPath(column)), "*")
	typed := strings.Join(names[:3], ".")
	w.restoreAs(qualifier+"."+names[2], typed)
	w.restoreAs(syntax.QuoteName(qualifier)+"."+names[2], typed)

	w.text.Edit(column, func(n syntax.Node) syntax.Node {
		path := schemaQualifiedPath(n)
		*path = append(syntax.Path{syntax.QuotedIdent(qualifier)}, (*path)[2:]...)
		return n
	})
}

// qualifiedColumns returns the nodes that have a schemaQualifiedPath, by table name in lower case.
func qualifiedColumns(s syntax.Stmt) map[string][]syntax.Node {
	columns := map[string][]syntax.Node{}
	for n := range syntax.All[syntax.Node](s) {
		if path := schemaQualifiedPath(n); path != nil {
			table := ident.Fold(naming.JoinName((*path)[0].Folded(), (*path)[1].Folded()))
			columns[table] = append(columns[table], n)
		}
	}
	return columns
}

// schemaQualifiedPath returns the path of shop.orders.id, shop.orders.* or shop.orders.id.abs(), and otherwise nil.
func schemaQualifiedPath(n syntax.Node) *syntax.Path {
	if column, ok := n.(*syntax.ColumnRef); ok && len(column.Path) >= 3 {
		return &column.Path
	}
	if star, ok := n.(*syntax.Star); ok && len(star.Table) >= 2 {
		return &star.Table
	}
	if call, ok := n.(*syntax.Call); ok && len(call.Name) >= 3 {
		return &call.Name
	}
	return nil
}

// listsTables reports whether a statement may read DuckDB's catalog, which must then have all tables.
func listsTables(s syntax.Stmt) (lists bool) {
	for n := range syntax.All[syntax.Node](s) {
		switch n := n.(type) {
		case *syntax.Describe:
			lists = n.Query == nil && n.Table == nil
		case *syntax.TableRef:
			lists = slices.ContainsFunc(n.Path, isCatalogName)
		case *syntax.Call:
			name := ident.Fold(n.Name.Last().Name)
			isScalar := strings.HasPrefix(name, "pg_") && !strings.HasPrefix(name, "pg_get_") // such as pg_regex
			lists = !isScalar && slices.ContainsFunc(n.Name, isCatalogName)
		}
		if lists {
			return true
		}
	}
	return false
}

func isCatalogName(name syntax.Ident) bool {
	prefix, _, isCompound := strings.Cut(ident.Fold(name.Name), "_")
	return name.Is("information_schema") || (isCompound && isOne(prefix, "duckdb", "pg", "sqlite"))
}
