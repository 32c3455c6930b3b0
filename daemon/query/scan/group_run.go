package scan

import (
	"context"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// finish consumes the results of all blocks, which may be nil, and returns the groups that may be in the query's
// result. All are finished before it returns, so that an overflow or a lack of memory comes before the first row, while
// another engine can still take over.
func (g *grouping) finish(ctx context.Context, results iter.Seq2[*partial, error]) ([]finishedGroups, error) {
	parts, err := g.collect(ctx, results)
	if err != nil {
		return nil, err
	}

	var chunks []finishedGroups
	for f, err := range ordered.Map(ctx, g.limits, parts, g.finishPartial) {
		if err != nil {
			return nil, err
		}
		for rows := range slices.Chunk(f.rows, g.groupChunk()) {
			chunks = append(chunks, finishedGroups{f.groups, f.values, rows})
		}
	}
	return chunks, nil
}

// groupChunk returns how many groups are converted to rows at a time.
func (g *grouping) groupChunk() int { return min(16<<10, g.limits.SliceRows) }

// batch returns finished groups as rows, with a column for each key, aggregate and derived key.
func (p *groupPlan) batch(ctx context.Context, f finishedGroups) (*eval.Batch, error) {
	return p.someColumns(ctx, f, f.rows, func(int) bool { return true })
}

// finishedGroups has the results of the aggregates for some groups. Their keys are still packed.
type finishedGroups struct {
	groups *groups
	values []*eval.Vec // by aggregate, with a row for each group
	rows   []int32     // the groups that may be in the result
}

// Size implements ordered.Sized. The query has been charged already.
func (finishedGroups) Size() int64 { return 0 }

// finishPartial computes the aggregates of a partial, which it consumes. It omits the groups that HAVING excludes, and
// most groups that LIMIT excludes.
func (g *grouping) finishPartial(ctx context.Context, part *partial) (f finishedGroups, err error) {
	p := g.p
	if err := g.limits.Budget.Take(finishedBytes(p)*int64(part.groups.n), forGroups); err != nil {
		return f, err
	}

	f.groups = part.groups
	for _, a := range part.aggs {
		v, err := a.result()
		if err != nil {
			return f, err
		}
		if v.Valid.Count() == v.N { // which is faster, and lets sorting.TopCandidates decide ties
			v.Valid = nil
		}
		f.values = append(f.values, v)
	}
	part.aggs = nil
	f.groups.setPacked(f.groups.packed.Keys, f.groups.layout, f.groups.n) // frees the hash table

	all := eval.FirstRows(f.groups.n)
	f.rows = all[:0]
	for rows := range slices.Chunk(all, g.groupChunk()) {
		if err := ctx.Err(); err != nil {
			return f, err
		}
		rows, err = p.passingGroups(ctx, f, g.limit.completeGroups(f.groups, rows))
		if err != nil {
			return f, err
		}
		f.rows = append(f.rows, rows...)
	}

	if len(p.order) == 0 {
		f.rows = f.rows[:min(int64(len(f.rows)), p.window)]
		return f, nil
	}
	column := func(rows []int32, slot int) (*eval.Vec, error) {
		b, err := p.someColumns(ctx, f, rows, func(s int) bool { return s == slot })
		if err != nil {
			return nil, err
		}
		return b.Cols[slot].Vec, nil
	}
	f.rows, err = sorting.TopCandidates(p.order, p.window, f.rows, g.groupChunk(), column)
	return f, err
}

// finishedBytes estimates the memory of one group in a finishedGroups.
func finishedBytes(p *groupPlan) int64 {
	n := int64(4)
	for _, a := range p.aggs {
		n += eval.ValueBytes(a.out)
	}
	return n
}

// passingGroups returns those of some groups that pass HAVING. A derived key fails if it would fail for any row.
func (p *groupPlan) passingGroups(ctx context.Context, f finishedGroups, rows []int32) ([]int32, error) {
	mayFail := slices.ContainsFunc(p.derived, eval.MayFail)
	if len(rows) == 0 || (p.having == nil && !mayFail) {
		return rows, nil
	}

	var slots []int
	if p.having != nil {
		slots = eval.SlotsOf(p.having)
	}
	b, err := p.someColumns(ctx, f, rows, func(slot int) bool {
		return slices.Contains(slots, slot) || (mayFail && slot >= len(p.keys)+len(p.aggs))
	})
	if err != nil || p.having == nil {
		return rows, err
	}
	v, err := p.having.Eval(b, nil)
	if err != nil {
		return nil, err
	}
	return eval.Gather(rows, v.Truth().Rows(b.N)), nil
}

// someColumns is like batch, for some groups. It may leave the columns empty that are not needed.
func (p *groupPlan) someColumns(
	ctx context.Context, f finishedGroups, rows []int32, isNeeded func(slot int) bool,
) (_ *eval.Batch, err error) {
	firstDerived := len(p.keys) + len(p.aggs)
	b := &eval.Batch{Ctx: ctx, N: len(rows), Cols: make([]eval.Column, firstDerived+len(p.derived))}
	for slot := range b.Cols {
		if !isNeeded(slot) {
			continue
		}
		if slot >= len(p.keys) && slot < firstDerived {
			b.Cols[slot].Vec = f.values[slot-len(p.keys)].Take(rows)
			continue
		}
		if b.Cols[0].Vec == nil {
			for i, v := range f.groups.keysAt(rows) {
				b.Cols[i].Vec = v
			}
		}
		if slot >= firstDerived {
			b.Cols[slot].Vec, err = b.Materialize(p.derived[slot-firstDerived])
		}
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}
