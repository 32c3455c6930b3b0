package lake

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// addTarget registers the target table of an UPDATE, DELETE or MERGE as wire.TargetTable, and adds it to read. Other references
// to the same table do not get its hidden columns.
func (e *Engine) addTarget(ctx context.Context, a *Answer, target *wire.Target, read map[int64]*table) error {
	if target == nil {
		return nil
	}
	info, err := e.node.Table(ctx, target.Table, expr.At{Version: target.Version})
	if err != nil {
		return err
	}

	t := &table{info: info, rows: info.Rows, old: true, changed: true}
	number, err := a.conn.AddTable(wire.TargetTable, e.duckTable(ctx, t, &a.scans))
	if err != nil {
		return fault.Errorf(fault.Unsupported, "table %q: %w", info.Name, err)
	}
	read[number] = t
	return nil
}
