package scan

import (
	"context"
	"iter"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/index"
)

// partials yields the groups of blocks, or of other nodes.
type partials = iter.Seq2[*aggregate.Partial, error]

// runGrouped executes a grouped query.
func (e *execution) runGrouped(ctx context.Context, w *writer) error {
	g := e.groups.NewGrouping(e.limits)
	if !eval.MayFail(e.filter) {
		g.PushDownLimit()
	}
	return e.writeGroups(ctx, g, e.groupResults(ctx, g), w)
}

// writeGroups finishes a grouping with the results of all blocks, and writes its output rows.
func (e *execution) writeGroups(ctx context.Context, g *aggregate.Grouping, results partials, w *writer) error {
	chunks, err := g.Finish(ctx, results)
	if err != nil {
		return err
	}
	output := func(ctx context.Context, f aggregate.Finished) (*blockResult, error) {
		rows, err := e.groups.Batch(ctx, f)
		if err != nil {
			return nil, err
		}
		return e.outputRows(rows)
	}
	return e.writeResults(ordered.Map(ctx, e.limits, chunks, output), w)
}

// groupResults adds the plan's blocks to g in parallel, and yields the groups that g has not kept.
func (e *execution) groupResults(ctx context.Context, g *aggregate.Grouping) partials {
	return scanBlocks(ctx, e, func(ctx context.Context, e *execution, t task) (*aggregate.Partial, error) {
		return e.workGrouped(ctx, t, g)
	})
}

// workGrouped scans one block of a grouped query. It returns nil if no row passes the filter, or if g has kept the
// groups.
func (p *Plan) workGrouped(ctx context.Context, t task, g *aggregate.Grouping) (*aggregate.Partial, error) {
	if t.groups != nil {
		return g.AddPartial(t.groups)
	}

	if part, ok := p.fromZones(t); ok {
		return part, nil
	}

	s := newSelection(ctx, p, t)
	defer s.release()
	if some, err := applyFilter(ctx, p, t, s, int64(t.rows)); !some || err != nil {
		return nil, err
	}

	if err := p.read(ctx, t, s, forOutput); err != nil {
		return nil, err
	}
	return g.AddBlock(&s.Selection)
}

// answeredBy reports whether the catalog's zone maps answer the query for a segment, without
// opening it. If rows are deleted, they answer only count(*).
func (p *Plan) answeredBy(seg *catalog.Segment) bool {
	t := task{seg: seg, rows: int(seg.LiveRows())}
	if !p.grouped || len(p.groupBy.Keys) > 0 || p.opts.NoPrune || seg.Except != nil {
		return false
	}
	t.all = p.pruneBy(seg, p.catalogZones(seg)) == index.All
	_, ok := p.fromZones(t)
	return ok
}

// fromZones computes count, min and max for a block or segment from zone maps, if all its rows pass the filter. It
// reports whether that was possible.
func (p *Plan) fromZones(t task) (*aggregate.Partial, bool) {
	if !p.grouped || !t.all || !t.whole() || len(p.groupBy.Keys) > 0 || p.opts.NoPrune {
		return nil, false
	}
	zone := p.catalogZones(t.seg)
	if t.r != nil {
		zones := p.zonesOf(t.seg, t.r, t.block) // an unreadable zone map counts as unknown
		zone = zones.of
	}
	part := p.groups.FromZones(t.rows, zone)
	return part, part != nil
}
