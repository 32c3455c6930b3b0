package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// resolve qualifies the table names that resolve to the session's temporary schema or to a schema in search_path. After
// SET search_path = shop, orders means shop.orders.
func (s *session) resolve(st syntax.Statement) (syntax.Statement, error) {
	path := catalog.SearchPath(s.settings.get("search_path"))
	namesTemporary := slices.ContainsFunc(st.Tokens, func(t syntax.Token) bool { return t.Is("pg_temp") })
	if !s.hasTemporary && !namesTemporary && wire.IsDefaultSchema(path[0]) && len(path) == 1 {
		return st, nil // nodes find these tables
	}

	temporary := s.key.Schema()
	listed := slices.Index(path, "pg_temp")
	if listed >= 0 {
		path[listed] = temporary
	}
	first := path[0]
	if !wire.IsDefaultSchema(first) {
		st = catalog.QualifyNew(st, first)
	}
	if listed < 0 {
		path = slices.Insert(path, 0, temporary)
	}

	names, err := s.candidates(st, path)
	if err != nil {
		return st, err
	}

	schemas := map[string]string{"pg_temp": temporary}
	places := map[string]int{} // in path, by table
	for _, name := range names {
		schema, table := wire.SplitName(name)
		place := slices.IndexFunc(path, func(p string) bool {
			return strings.EqualFold(p, schema) || (schema == "" && wire.IsDefaultSchema(p))
		})
		if place < 0 && schema != "" {
			continue
		}
		if place < 0 {
			place = len(path) - 1 // a schema that lacks the table: a path without public must not find it
		}
		table = strings.ToLower(table)
		if before, found := places[table]; !found || place < before {
			places[table] = place
		}
	}
	if st.CopiedFile() != "" && st.Is(2, "from") { // the option CREATE puts a missing table into the first schema
		if _, found := places[strings.ToLower(st.Tokens[1].Value())]; !found {
			schemas[strings.ToLower(st.Tokens[1].Value())] = first
		}
	}
	for table, place := range places {
		if !wire.IsDefaultSchema(path[place]) {
			schemas[table] = path[place]
		}
	}
	return catalog.Qualify(st, schemas), nil
}

// candidates returns the names of the objects that a statement can refer to: dropped tables for UNDROP, otherwise
// tables and views.
func (s *session) candidates(st syntax.Statement, path []string) (names []string, _ error) {
	ctx, err := s.within(s.ctx)
	if err != nil {
		return nil, err
	}
	s.plans.catalogReads++

	if st.Is(0, "undrop") {
		dropped, err := s.node.DroppedTables(ctx)
		for _, d := range dropped {
			names = append(names, d.Name)
		}
		return names, err
	}

	list, err := s.findInPath(ctx, st.Tables(), path)
	for _, info := range slices.Concat(list.Tables, list.Views) {
		names = append(names, info.Name)
	}
	return names, err
}

// findInPath looks tables up in the default schema and in each schema of path.
func (s *session) findInPath(ctx context.Context, tables []syntax.Table, path []string) (wire.TableList, error) {
	const maxNames = 1000 // the client chooses both factors
	if len(tables)*len(path) > maxNames {
		return s.node.List(ctx)
	}

	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
		for _, in := range path {
			if max(len(in), len(t.Name)) <= schema.MaxNameBytes {
				names = append(names, wire.JoinName(in, t.Name))
			}
		}
	}
	return s.node.Find(ctx, names...)
}
