package ingest

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// checkActions refuses a load that removes rows of t, if that could trigger the action of a foreign key.
func (l *Load) checkActions(t *catalog.Snapshot) error {
	effect := l.Effect
	if effect == nil {
		effect = new(effectOfMode(t, l.mode))
	}
	return l.g.Catalog.ViewIn(l.ctx).CheckActions(l.caller, t, *effect)
}

// effectOfMode returns what a write in a mode may do to existing rows. A writer that deletes rows by their position,
// such as an Iceberg engine, may be updating any column.
func effectOfMode(t *catalog.Snapshot, mode string) catalog.RowEffect {
	switch mode {
	case wire.ModeUpsert:
		return UpsertEffect(t)
	case wire.ModeDelete, wire.ModeReplace:
		return catalog.RowEffect{Deletes: true}
	}
	return catalog.RowEffect{Deletes: true, Updates: t.Schema.Names()}
}

// UpsertEffect returns the effect of replacing rows by others with the same primary keys.
func UpsertEffect(t *catalog.Snapshot) catalog.RowEffect {
	isInKey := func(column string) bool { return slices.Contains(t.Options.PrimaryKey, column) }
	return catalog.RowEffect{Updates: slices.DeleteFunc(t.Schema.Names(), isInKey)}
}
