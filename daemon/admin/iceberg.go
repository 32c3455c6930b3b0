package admin

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/service/history"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// icebergWrites handles the actions with which gateways write for Iceberg engines.
type icebergWrites struct {
	*iceberg.Service
	ledgers history.Service
}

func (s icebergWrites) register(h action.Handlers) {
	action.HandleOutsideTransactions(h, wire.ActionIcebergCommit, s.Commit)
	action.HandleOutsideTransactions(h, wire.ActionIcebergNamespace, s.ChangeSchema)
	action.HandleOutsideTransactions(h, wire.ActionIcebergStage, s.stage)
	action.Handle(h, wire.ActionSchemaProperties, s.SchemaProperties)
}

func (s icebergWrites) stage(ctx context.Context, sess session.Session, req wire.CreateTable) (wire.Ledger, error) {
	t, err := s.Stage(ctx, sess, req)
	if err != nil {
		return wire.Ledger{}, err
	}
	return s.ledgers.Staged(s.Engine.Catalog.View(), t), nil
}
