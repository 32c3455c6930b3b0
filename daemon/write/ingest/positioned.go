package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// AppendAt commits a batch together with moves of the table's positions, for the pipeline.Committer of another feature.
// The batch has the schema of t, which has neither partitions nor constraints. The error is fault.Conflict if a
// position has moved. Only the transaction in ctx counts, not its cancellation.
func (g *Ingester) AppendAt(
	ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch, moves []catalog.MovePosition, by []audit.Caller,
) (r catalog.Result, err error) {
	if err := g.checkBacklog(t.ID, t.Name); err != nil {
		return r, err
	}
	s, err := g.writeSegmentWithRetry(
		g.ctx, asFresh(t, batch), t.Origin(nil, nil), []arrow.RecordBatch{batch}, tiering.ForData,
	)
	if err != nil {
		return r, err
	}

	r, err = g.commit(g.within(ctx), t.ID, func(context.Context) (catalog.CommitSegments, catalog.Version, error) {
		return catalog.CommitSegments{Table: t.ID, SchemaID: t.Schema.ID, Positions: moves}, 0, nil
	}, []newSegment{*s}, by)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// FullTopicSegment is the size in bytes from which a commit to a topic compresses its segment.
const FullTopicSegment = 12 << 20

// IsEventLog reports whether a table is a topic, or the chunks of a bucket, whose commits each append one segment. A
// primary key excludes that, because each upsert searches the unmerged segments.
func IsEventLog(t *catalog.Snapshot) bool {
	return t.Traits().IsEventLog && len(t.Options.PrimaryKey)+len(t.PartitionBy) == 0
}

// asFresh returns a table with the options for the level 0 segment of a batch. That of an event log is not compressed,
// because that is half of the cost of a commit, and a merge soon replaces it, unless it is large.
func asFresh(t *catalog.Snapshot, batch arrow.RecordBatch) *catalog.Snapshot {
	if !IsEventLog(t) || schema.BatchBytes(batch) >= FullTopicSegment {
		return t
	}
	return t.On(t.Options.Tier, format.ProfileFast.String())
}
