package system

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/internal/naming"
)

// schemas returns the rows of system.schemas. It includes the quotas of dropped schemas.
func (s *Service) schemas(ctx context.Context) (rows []systable.SchemaUsage, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	who := access.Caller(ctx, view)
	names := append(access.Schemas(ctx, view), wire.DefaultSchema)
	for _, q := range view.Quotas() {
		if view.SeesSchema(who, q.Schema) {
			names = append(names, q.Schema)
		}
	}
	slices.Sort(names)

	restricted := view.RestrictedSchemas(who)
	for _, name := range slices.Compact(names) {
		rows = append(rows, systable.SchemaUsage{
			Quota:        view.QuotaOf(name),
			Usage:        view.UsageOf(name),
			IsRestricted: restricted[name],
		})
	}
	return rows, nil
}

// tableStorage returns the rows of system.table_storage. A companion counts as a part of its parent.
func (s *Service) tableStorage(ctx context.Context) ([]*systable.StoredTable, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	isAdmin := access.Caller(ctx, view).IsAdmin()
	byID := map[catalog.TableID]*systable.StoredTable{}
	rowOf := func(t *catalog.Snapshot) *systable.StoredTable {
		t = cmp.Or(view.EvenDropped(t.Parent), t)
		a := access.Of(ctx, view, t)
		isListed := isAdmin || (a.IsVisible() && !naming.IsSystemTable(t.Name) && !naming.IsTemporary(t.Name))
		row := cmp.Or(byID[t.ID], &systable.StoredTable{Table: t, IsRestricted: !a.ReadsAll()})
		if isListed {
			byID[t.ID] = row
		}
		return row
	}

	for _, t := range view.Tables() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		row := rowOf(t)
		row.Current += t.Bytes()
		row.Old += view.OldVersionBytes(t.ID)
	}
	for _, d := range view.Dropped() {
		row := rowOf(d.Table)
		row.Trash += d.Bytes
		if row.Table.ID == d.Table.ID {
			row.Dropped = d.Time
		}
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b *systable.StoredTable) int {
		return cmp.Or(cmp.Compare(a.Table.Name, b.Table.Name), cmp.Compare(a.Table.ID, b.Table.ID))
	}), nil
}
