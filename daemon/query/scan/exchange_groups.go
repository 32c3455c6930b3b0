package scan

import (
	"context"

	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// sendGroups aggregates this node's share of a distributed scan, and sends the groups with their partial aggregate
// states.
func sendGroups(ctx context.Context, p *Plan, o Opener, b *quota.Query, put func(chunk) error) error {
	g := p.groups.newGrouping(p.limits(b))
	return g.export(ctx, p.groupResults(ctx, o, g, b), func(groups groupBatch) error {
		it := batchChunk(frameStates, 0, groups.rows.Schema(), groups.rows.Columns(), int(groups.rows.NumRows()))
		if groups.isMembers {
			it.kind = frameMembers
			it.agg = groups.agg
		}
		return put(it)
	})
}

// mergeGroups merges the groups of all nodes, and writes the result. The workers start when all chunks have arrived,
// because a worker that waited for the local fragment might keep it from running.
func (g *gather) mergeGroups(ctx context.Context, w *writer) error {
	var chunks []*chunk
	for it, err := range g.inOrder(ctx) {
		if err != nil {
			return err
		}
		if err := g.budget.Take(it.weight, forGroups); err != nil {
			return err
		}
		chunks = append(chunks, it)
	}

	groups := g.p.groups.newGrouping(g.p.limits(g.budget))
	add := func(_ context.Context, it *chunk) (*partial, error) {
		defer func() { *it = chunk{} }() // frees the batch
		if err := g.budget.Take(-it.weight, forGroups); err != nil {
			return nil, err
		}
		return groups.addBatch(groupBatch{rows: it.batch, isMembers: it.kind == frameMembers, agg: it.agg})
	}
	return g.p.writeGroups(ctx, groups, ordered.Map(ctx, g.p.limits(g.budget), chunks, add), w)
}
