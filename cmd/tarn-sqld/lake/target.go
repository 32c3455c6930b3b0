package lake

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/transport"
)

// addTarget registers the target table of an UPDATE, DELETE or MERGE as transport.TargetTable, and adds it to read.
// Other references to the same table do not get its hidden columns.
func (r *relations) addTarget(ctx context.Context, target *transport.Target) error {
	info, err := r.engine.node.Table(ctx, target.Table, expr.At{Version: target.Version})
	if err != nil {
		return err
	}
	return r.addTable(ctx, transport.TargetTable, &table{info: info, rows: info.Rows, changed: true})
}
