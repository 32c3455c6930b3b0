package ddl

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/schema"
)

// checkMaskAcceptsType is checkMasksAccept for ALTER COLUMN … TYPE without CASCADE.
func (s *Tables) checkMaskAcceptsType(ctx context.Context, req wire.AlterTable) error {
	if req.Widen == nil || req.Cascade {
		return nil
	}
	to, err := schema.ParseType(req.Widen.Type)
	if err != nil {
		return nil // the catalog reports it
	}
	return s.checkMasksAccept(ctx, req.Name, []schema.Field{{Name: req.Widen.Column, Type: to}})
}

// checkMasksAccept rejects new types for a table's columns that would break their masks. The catalog cannot bind a
// mask. If a concurrent change evades this check, reads of the masked column fail.
func (s *Tables) checkMasksAccept(ctx context.Context, table string, columns []schema.Field) error {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, state, table, expr.At{}, access.Alter)
	if err != nil || catalog.IsReplica(state, table) {
		return nil // the catalog reports any error
	}
	return checkMasksAcceptIn(ctx, state, t, columns)
}
