package scan

import (
	"context"

	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// sendGroups aggregates this node's share of a distributed scan, and sends the groups with their partial aggregate
// states.
func sendGroups(ctx context.Context, p *Plan, o Opener, b *quota.Query, put func(chunk) error) error {
	g := p.groups.NewGrouping(p.limits(b))
	return g.Export(ctx, p.groupResults(ctx, o, g, b), func(groups aggregate.Exported) error {
		it := batchChunk(frameStates, 0, groups.Rows.Schema(), groups.Rows.Columns(), int(groups.Rows.NumRows()))
		if groups.IsMembers {
			it.kind = frameMembers
			it.agg = groups.Agg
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
		if err := g.budget.Take(it.weight, aggregate.Clause); err != nil {
			return err
		}
		chunks = append(chunks, it)
	}

	groups := g.p.groups.NewGrouping(g.p.limits(g.budget))
	add := func(_ context.Context, it *chunk) (*aggregate.Partial, error) {
		defer func() { *it = chunk{} }() // frees the batch
		if err := g.budget.Take(-it.weight, aggregate.Clause); err != nil {
			return nil, err
		}
		return groups.AddExported(aggregate.Exported{Rows: it.batch, IsMembers: it.kind == frameMembers, Agg: it.agg})
	}
	return g.p.writeGroups(ctx, groups, ordered.Map(ctx, g.p.limits(g.budget), chunks, add), w)
}
