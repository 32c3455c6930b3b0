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

	byID := map[catalog.TableID]*systable.StoredTable{}
	for _, stored := range access.StoredTables(ctx, view) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		row := byID[stored.Whole.ID]
		if row == nil {
			row = &systable.StoredTable{
				Table:        stored.Whole,
				IsRestricted: !access.Of(ctx, view, stored.Whole).ReadsAll(),
			}
			byID[stored.Whole.ID] = row
		}
		if stored.Dropped == nil {
			row.Current += stored.Table.Bytes()
			row.Old += view.OldVersionBytes(stored.Table.ID)
			continue
		}
		row.Trash += stored.Dropped.Bytes
		if stored.Table == stored.Whole {
			row.Dropped = stored.Dropped.Time
		}
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b *systable.StoredTable) int {
		return cmp.Or(cmp.Compare(a.Table.Name, b.Table.Name), cmp.Compare(a.Table.ID, b.Table.ID))
	}), nil
}
