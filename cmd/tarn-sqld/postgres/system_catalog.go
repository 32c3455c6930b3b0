package postgres

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planCatalog plans a query of the system catalogs.
func (s *session) planCatalog(st syntax.Statement, parameters wire.Parameters) job {
	signals, misplaced := countSignals(st)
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
			if misplaced != nil {
				return nil, misplaced
			}
			return signaledSchema(found, signals)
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
			columns, err := signaledSchema(rows.Schema(), signals)
			if err != nil {
				rows.Close()
				return nil, err
			}
			return signalingRows{rows, columns, ctx, s.node}, nil
		},
	}
}

func (s *session) catalog(settings map[string]string) *catalog.Catalog {
	described := catalog.Session{
		ID:       int64(s.id),
		User:     s.settings.user,
		Database: s.settings.database,
		Settings: settings,
	}
	return &catalog.Catalog{Node: s.node, Session: described, TimeZone: s.settings.zone().String()}
}
