package topic

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
)

// TypedTable returns the table that replaces a raw topic when ALTER TABLE gives it a format, or nil for any other
// change.
func (s *Service) TypedTable(ctx context.Context, req wire.AlterTable) (*wire.CreateTable, error) {
	if req.Options == nil || slices.Contains([]string{"", wire.Auto, wire.TopicRaw}, req.Options.Topic.Format) {
		return nil, nil
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := Resolve(ctx, view, tablekind.TopicName(req.Name), access.Alter)
	if err != nil || t.Table.Name != req.Name {
		return nil, nil // the catalog reports any error
	}

	create := &wire.CreateTable{
		Name:    req.Name,
		Replace: true,
		Options: tablerules.MergeOptions(wire.TableOptions{Comment: t.Table.Options.Comment}, *req.Options),
	}
	create.Fields, err = s.InferColumns(ctx, t, create.Options)
	if err == nil && len(create.Fields) == 0 {
		err = fault.Errorf(fault.InvalidArgument,
			"the columns of topic %q cannot be inferred, because it has no recent record in the format %s",
			req.Name, req.Options.Topic.Format).
			WithHint("name at least one column: CREATE OR REPLACE TABLE %s (id BIGINT) WITH (topic = '%s') keeps "+
				"the records", naming.SQLName(req.Name), req.Options.Topic.Format)
	}
	return create, err
}
