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
func (p *Plan) RunExchange(
	ctx context.Context, o Opener, accept format.Features, s exchange.Cluster,
) iter.Seq2[Part, error] {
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

	return p.result(ctx, o, accept, func(e *execution, w *writer) error {
		g := placed.Start(ctx, p.exchanged(o, e.accept), e.limits)
		defer g.Close()
		switch {
		case p.grouped:
			return e.gatherGroups(ctx, g, w)
		case len(p.order) > 0:
			return e.gatherSorted(ctx, g, w)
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

func (e *execution) gatherGroups(ctx context.Context, g *exchange.Gather, w *writer) error {
	groups := e.groups.NewGrouping(e.limits)
	results, err := g.Groups(ctx, groups)
	if err != nil {
		return err
	}
	return e.writeGroups(ctx, groups, results, w)
}

func (e *execution) gatherSorted(ctx context.Context, g *exchange.Gather, w *writer) error {
	for part, err := range g.Sorted(ctx, e.window()) {
		if err != nil {
			return err
		}
		if err := e.writeMerged(part, w); err != nil {
			return err
		}
	}
	return nil
}

// writeMerged adds merged rows to the query result. For a top-N it computes the output, but not for the rows that
// OFFSET skips.
func (e *execution) writeMerged(part *sorting.Rows, w *writer) error {
	if !e.isTop() {
		return w.writeSorted(part)
	}

	skipped := min(w.skip, int64(part.N))
	w.skip -= skipped
	n := part.N - int(skipped)
	if n == 0 {
		return nil
	}
	arrays, err := projectShown(w.ctx, e.Plan, eval.SliceArrays(part.Arrays, skipped, int64(part.N)), n)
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
