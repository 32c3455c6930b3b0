package postgres

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
)

// planCatalog plans a query of the system catalogs.
func (s *session) planCatalog(st syntax.Statement, parameters wire.Parameters) job {
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			query, err := s.translate(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			found, err := s.node.Schema(ctx, s.catalog(s.settings.current).Statement(query, parameters))
			if err != nil {
				return nil, err
			}
			return signaledSchema(found), nil
		},
		open: func(ctx context.Context) (source, error) {
			if err := checkSignals(st); err != nil {
				return nil, err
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
			return signalingRows{rows, ctx, s.node}, nil
		},
	}
}

func (s *session) catalog(settings map[string]string) *catalog.Catalog {
	described := catalog.Session{ID: int64(s.id), User: s.settings.user, Database: s.settings.database, Settings: settings}
	return &catalog.Catalog{Node: s.node, Session: described, TimeZone: s.settings.zone().String()}
}
