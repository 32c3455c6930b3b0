package access

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
)

// StoredTable is a table that takes space on the disks.
type StoredTable struct {
	Table   *catalog.Snapshot
	Whole   *catalog.Snapshot // the parent of a companion; otherwise Table
	Dropped *catalog.Dropped  // nil: the table exists
}

// StoredTables returns the tables that the caller sees, with their companions and including dropped ones. Only an
// administrator gets system tables and temporary tables.
func StoredTables(ctx context.Context, view *catalog.State) (all []StoredTable) {
	isAdmin := Caller(ctx, view).IsAdmin()
	add := func(t *catalog.Snapshot, dropped *catalog.Dropped) {
		whole := cmp.Or(view.EvenDropped(t.Parent), t)
		isOrdinary := !naming.IsSystemTable(whole.Name) && !naming.IsTemporary(whole.Name)
		if isAdmin || (isOrdinary && Of(ctx, view, whole).IsVisible()) {
			all = append(all, StoredTable{Table: t, Whole: whole, Dropped: dropped})
		}
	}

	for _, t := range view.Tables() {
		add(t, nil)
	}
	for _, d := range view.Dropped() {
		add(d.Table, &d)
	}
	return all
}
