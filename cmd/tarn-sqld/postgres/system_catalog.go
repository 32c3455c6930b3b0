package postgres

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planCatalog plans a query of the system catalogs.
func (s *session) planCatalog(st syntax.Stmt, parameters wire.Parameters) job {
	calls, misplaced := countEffects(st)
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			query, err := s.translate(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			found, err := sendNarrowing(ctx, s.node.Schema, s.catalog(s.settings.current).Statement(query, parameters))
			if err != nil {
				return nil, err
			}
			if misplaced != nil {
				return nil, misplaced
			}
			return schemaAfterEffects(found, calls)
		},
		open: func(ctx context.Context) (source, error) {
			if misplaced != nil {
				return nil, misplaced
			}
			query, err := s.translate(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			query, seen, err := s.setConfig(query, parameters)
			if err != nil {
				return nil, err
			}
			rows, err := queryNode(ctx, s.node, s.catalog(seen).Statement(query, parameters))
			if err != nil {
				return nil, err
			}
			columns, err := schemaAfterEffects(rows.Schema(), calls)
			if err != nil {
				rows.Close()
				return nil, err
			}
			return effectRows{rows, columns, ctx, s}, nil
		},
	}
}

// translateCatalogPlan is translatePlan for a query of the system catalogs that calls no function.
func (s *session) translateCatalogPlan(
	ctx context.Context, st syntax.Stmt, parameters wire.Parameters,
) (queryPlan, error) {
	st, err := s.translate(ctx, st, parameters)
	if err != nil {
		return queryPlan{}, err
	}
	return queryPlan{sql: s.catalog(s.settings.current).Statement(st, parameters).SQL, readsCatalogs: true}, nil
}

func (s *session) catalog(settings map[string]string) *catalog.Catalog {
	described := catalog.Session{
		ID:       int64(s.id),
		User:     s.settings.user,
		Database: s.settings.database,
		Settings: settings,
	}
	if s.hasTemporary {
		described.TemporarySchema = s.key.Schema()
	}
	return &catalog.Catalog{Node: s.node, Session: described, TimeZone: s.settings.zone().String()}
}
