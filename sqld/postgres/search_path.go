package postgres

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
)

// resolve qualifies the table names that resolve to the session's temporary schema or to a schema in search_path. After SET
// search_path = shop, orders means shop.orders.
func (s *session) resolve(st syntax.Statement) (syntax.Statement, error) {
	path := catalog.SearchPath(s.settings.get("search_path"))
	namesTemporary := slices.ContainsFunc(st.Tokens, func(t syntax.Token) bool { return t.Is("pg_temp") })
	if !s.hasTemporary && !namesTemporary && wire.IsDefaultSchema(path[0]) && len(path) == 1 {
		return st, nil // nodes find these tables
	}

	ctx, err := s.within(s.ctx)
	if err != nil {
		return st, err
	}
	s.plans.catalogReads++
	list, err := s.node.List(ctx)
	if err != nil {
		return st, err
	}

	temporary := s.key.Schema()
	listed := slices.Index(path, "pg_temp")
	if listed >= 0 {
		path[listed] = temporary
	}
	if !wire.IsDefaultSchema(path[0]) {
		st = catalog.QualifyNew(st, path[0])
	}
	if listed < 0 {
		path = slices.Insert(path, 0, temporary)
	}

	schemas := map[string]string{"pg_temp": temporary}
	places := map[string]int{} // in path, by table
	for _, name := range candidates(st, list) {
		schema, table := wire.SplitName(name)
		place := slices.IndexFunc(path, func(p string) bool {
			return strings.EqualFold(p, schema) || schema == "" && wire.IsDefaultSchema(p)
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
	for table, place := range places {
		if !wire.IsDefaultSchema(path[place]) {
			schemas[table] = path[place]
		}
	}
	return catalog.Qualify(st, schemas), nil
}

// candidates returns the names of the objects that a statement can refer to: dropped tables for UNDROP, otherwise tables and views.
func candidates(st syntax.Statement, list wire.TableList) (names []string) {
	if st.Is(0, "undrop") {
		for _, dropped := range list.Dropped {
			names = append(names, dropped.Name)
		}
		return names
	}
	for _, info := range slices.Concat(list.Tables, list.Views) {
		names = append(names, info.Name)
	}
	return names
}
