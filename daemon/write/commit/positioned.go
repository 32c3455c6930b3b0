package commit

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/tiering"
)

// AppendAt commits a batch together with moves of the table's positions, for the pipeline.Committer of another feature.
// The batch has the schema of t, which has neither partitions nor constraints. The error is fault.Conflict if a
// position has moved. Only the transaction in ctx counts, not its cancellation.
func (g *Committer) AppendAt(
	ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch, moves []catalog.MovePosition, by []audit.Caller,
) (r catalog.Result, err error) {
	if err := g.Segments.CheckBacklog(t.ID, t.Name); err != nil {
		return r, err
	}
	s, err := g.Segments.Write(
		g.ctx, segment.AsFresh(t, batch), t.Origin(nil, nil), []arrow.RecordBatch{batch}, tiering.ForData,
	)
	if err != nil {
		return r, err
	}

	r, err = g.CommitRows(g.Detach(ctx), t.ID, func(context.Context) (catalog.CommitSegments, catalog.Version, error) {
		return catalog.CommitSegments{Table: t.ID, SchemaID: t.Schema.ID, Positions: moves}, 0, nil
	}, []segment.Durable{*s}, by)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}
