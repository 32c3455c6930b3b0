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
	if !s.hasTemporary && wire.IsDefaultSchema(path[0]) && len(path) == 1 {
		return st, nil // nodes find these tables
	}

	ctx, err := s.within(s.ctx)
	if err != nil {
		return st, err
	}
	list, err := s.node.List(ctx)
	if err != nil {
		return st, err
	}

	if !wire.IsDefaultSchema(path[0]) {
		st = catalog.QualifyNew(st, path[0])
	}
	schemas := map[string]string{}
	if s.hasTemporary {
		schemas["pg_temp"] = s.key.Schema()
		path = slices.Insert(path, 0, s.key.Schema())
	}

	places := map[string]int{} // in path, by table
	for _, info := range slices.Concat(list.Tables, list.Views) {
		schema, table := wire.SplitName(info.Name)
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
