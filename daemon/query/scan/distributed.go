package scan

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
)

// RunExchange is the distributed form of RunStored: each node scans its own segments, and o opens the local segments.
// It returns the same rows as RunStored, and in the same order unless they are groups. If a node fails, another node
// takes over, until all nodes have been tried. The result is complete, or the last item is an error.
func (p *Plan) RunExchange(ctx context.Context, o Opener, accept format.Features, s exchange.Cluster) iter.Seq2[Part, error] {
	if p.counting != nil {
		return p.runRanked(ctx, o, s)
	}
	if s.Nodes == nil || p.limit == 0 {
		return p.RunStored(ctx, o, accept)
	}

	placed := p.place(s)
	if placed.IsLocal() {
		return p.RunStored(ctx, o, accept)
	}

	if !p.passesThrough() {
		accept = 0
	}
	return p.result(ctx, func(w *writer) error {
		g := placed.Start(ctx, p.exchanged(o, accept), p.limits(w.budget))
		defer g.Close()
		switch {
		case p.grouped:
			return p.gatherGroups(ctx, g, w)
		case len(p.order) > 0:
			return p.gatherSorted(ctx, g, w)
		}
		return gatherRows(ctx, g, w)
	})
}

// place assigns the plan's segments to nodes.
func (p *Plan) place(s exchange.Cluster) exchange.Placement { return s.Place(p.segments, p.answeredBy) }

func gatherRows(ctx context.Context, g *exchange.Gather, w *writer) error {
	for it, err := range g.Rows(ctx) {
		if err != nil {
			return err
		}
		if it.Block != nil {
			err = w.writeBlock(*it.Block)
		} else {
			err = w.write(it.Batch.Columns(), int(it.Batch.NumRows()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) gatherGroups(ctx context.Context, g *exchange.Gather, w *writer) error {
	groups := p.groups.NewGrouping(p.limits(w.budget))
	results, err := g.Groups(ctx, groups)
	if err != nil {
		return err
	}
	return p.writeGroups(ctx, groups, results, w)
}

func (p *Plan) gatherSorted(ctx context.Context, g *exchange.Gather, w *writer) error {
	for part, err := range g.Sorted(ctx, p.window()) {
		if err != nil {
			return err
		}
		if err := p.writeMerged(part, w); err != nil {
			return err
		}
	}
	return nil
}

// writeMerged adds merged rows to the query result. For a top-N it computes the output, but not for the rows that
// OFFSET skips.
func (p *Plan) writeMerged(part *sorting.Rows, w *writer) error {
	if !p.isTop() {
		return w.writeSorted(part)
	}

	skipped := min(w.skip, int64(part.N))
	w.skip -= skipped
	n := part.N - int(skipped)
	if n == 0 {
		return nil
	}
	arrays, err := projectShown(w.ctx, p, eval.SliceArrays(part.Arrays, skipped, int64(part.N)), n)
	if err != nil {
		return err
	}
	return w.write(arrays, n)
}

// projectShown evaluates the select list on the input columns that nodes have sent for a distributed ORDER BY with
// LIMIT.
func projectShown(ctx context.Context, p *Plan, columns []arrow.Array, n int) ([]arrow.Array, error) {
	b := &eval.Batch{Ctx: ctx, N: n, Cols: make([]eval.Column, len(p.inputs))}
	for i, slot := range shownSlots(p) {
		b.Cols[slot].Arr = columns[i]
	}
	return p.project(b)
}
