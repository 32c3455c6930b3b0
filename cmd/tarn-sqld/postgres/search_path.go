package postgres

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// resolve qualifies the table names that resolve to the session's temporary schema or to a schema in search_path. After
// SET search_path = shop, orders means shop.orders. It changes the tree in place, and folds its unquoted names.
func (s *session) resolve(st syntax.Stmt) error {
	dialect.FoldNames(st)
	path := catalog.SearchPath(s.settings.get("search_path"))
	s.qualifySelfReferences(st, path[0])
	if !s.hasTemporary && !namesTemporary(st) && wire.IsDefaultSchema(path[0]) && len(path) == 1 {
		return nil // nodes find these tables
	}

	temporary := s.key.Schema()
	listed := slices.Index(path, "pg_temp")
	if listed >= 0 {
		path[listed] = temporary
	}
	first := path[0]
	if !wire.IsDefaultSchema(first) {
		catalog.QualifyNew(st, first)
	}
	if listed < 0 {
		path = slices.Insert(path, 0, temporary)
	}

	names, err := s.candidates(st, path)
	if err != nil {
		return err
	}

	schemas := map[string]string{"pg_temp": temporary}
	places := map[string]int{} // in path, by table
	for _, name := range names {
		schema, table := wire.SplitName(name)
		place := slices.IndexFunc(path, func(p string) bool {
			return ident.Equal(p, schema) || (schema == "" && wire.IsDefaultSchema(p))
		})
		if place < 0 && schema != "" {
			continue
		}
		if place < 0 {
			place = len(path) - 1 // a schema that lacks the table: a path without public must not find it
		}
		table = ident.Fold(table)
		if before, found := places[table]; !found || place < before {
			places[table] = place
		}
	}
	if isUtility(st, "COPY") && innermost(st) == st { // the option CREATE puts a missing table into the first schema
		for _, t := range syntax.Tables(st) {
			if _, found := places[ident.Fold(t.Name())]; !found {
				schemas[ident.Fold(t.Name())] = first
			}
		}
	}
	for table, place := range places {
		if !wire.IsDefaultSchema(path[place]) {
			schemas[table] = path[place]
		}
	}
	catalog.Qualify(st, schemas)
	return nil
}

// qualifySelfReferences adds the schema of a new table to its foreign keys that refer to that table itself, which no
// search finds yet. first is the first schema of search_path.
func (s *session) qualifySelfReferences(st syntax.Stmt, first string) {
	create, ok := st.(*syntax.Utility)
	if !ok || create.Created() == nil {
		return
	}
	table := create.Created()
	switch {
	case s.createsTemporary(st) || table.Schema() == "pg_temp":
		first = "pg_temp"
	case table.Schema() != "" && table.Schema() != first:
		return
	}

	for _, t := range syntax.Tables(st) {
		if t.Role == syntax.Referenced && t.Path.Is(table.Name()) {
			t.Path = slices.Insert(t.Path, 0, syntax.NewIdent(first))
		}
	}
}

func namesTemporary(st syntax.Stmt) bool {
	for name := range syntax.All[*syntax.Ident](st) {
		if name.Is("pg_temp") {
			return true
		}
	}
	return false
}

func isUtility(st syntax.Stmt, verb string) bool {
	u, ok := st.(*syntax.Utility)
	return ok && u.Verb == verb
}

// candidates returns the names of the objects that a statement can refer to: dropped tables for UNDROP, indexes for
// DROP INDEX, and otherwise tables and views.
func (s *session) candidates(st syntax.Stmt, path []string) (names []string, _ error) {
	if err := s.tx.check(); err != nil {
		return nil, err
	}
	ctx, err := s.within(s.ctx)
	if err != nil {
		return nil, err
	}
	s.plans.catalogReads++

	if isUtility(st, "UNDROP") {
		dropped, err := s.node.DroppedTables(ctx)
		for _, d := range dropped {
			names = append(names, d.Name)
		}
		return names, err
	}

	if u, ok := st.(*syntax.Utility); ok && u.Verb == "DROP" && u.Object == "INDEX" {
		list, err := s.node.List(ctx)
		return indexNames(list.Tables), err
	}

	list, err := s.findInPath(ctx, syntax.Tables(st), path)
	for _, info := range slices.Concat(list.Tables, list.Views) {
		names = append(names, info.Name)
	}
	for _, q := range list.Sequences {
		names = append(names, q.Name)
	}
	return names, err
}

// indexNames returns the names of the tables' indexes, with their schemas.
func indexNames(tables []wire.TableInfo) (names []string) {
	for _, t := range tables {
		in, _ := wire.SplitName(t.Name)
		for _, name := range t.IndexNames() {
			names = append(names, naming.JoinName(in, name))
		}
	}
	return names
}

// findInPath looks tables up in the default schema and in each schema of path.
func (s *session) findInPath(ctx context.Context, tables []*syntax.TableRef, path []string) (wire.TableList, error) {
	const maxNames = 1000 // the client chooses both factors
	if len(tables)*len(path) > maxNames {
		return s.node.List(ctx)
	}

	var names []string
	for _, t := range tables {
		names = append(names, t.Name())
		for _, in := range path {
			if max(len(in), len(t.Name())) <= schema.MaxNameBytes {
				names = append(names, naming.JoinName(in, t.Name()))
			}
		}
	}
	return s.node.Find(ctx, names...)
}
