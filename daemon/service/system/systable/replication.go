package systable

import (
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/internal/objdef"
)

// Replication is the table system.replication.
var Replication = tableOf(
	text("schema_name", func(r syncstate.Row) string { return r.Schema }),
	text("source", func(r syncstate.Row) string { return r.Source }),
	text("table_name", func(r syncstate.Row) string { return r.Table.Name }),
	text("source_table", func(r syncstate.Row) string { return r.Table.Source }),
	text("state", func(r syncstate.Row) string { return string(r.Table.State) }),
	instant("stale_since", func(r syncstate.Row) time.Time { return r.Table.StaleSince }),
	text("log_position", func(r syncstate.Row) string { return r.Position }),
	nullableFloat("lag_seconds", func(r syncstate.Row) (float64, bool) {
		return r.Lag.Round(time.Millisecond).Seconds(), r.HasLag() && r.Table.State != objdef.SyncDetached
	}),
	nullable("held_bytes", func(r syncstate.Row) (int64, bool) { return r.HeldBytes, !r.HasOldHeldBytes() }),
	instant("heartbeat_at", func(r syncstate.Row) time.Time { return r.Heartbeat }),
	text("error", func(r syncstate.Row) string { return r.Error }),
)
