package aggregate

import (
	"context"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// Finish consumes the results of all blocks, which may be nil, and returns the groups that may be in the query's
// result. All are finished before it returns, so that an overflow or a lack of memory comes before the first row, while
// another engine can still take over.
func (g *Grouping) Finish(ctx context.Context, results iter.Seq2[*Partial, error]) ([]Finished, error) {
	parts, err := g.collect(ctx, results)
	if err != nil {
		return nil, err
	}

	var chunks []Finished
	for f, err := range ordered.Map(ctx, g.limits, parts, g.finishPartial) {
		if err != nil {
			return nil, err
		}
		for rows := range slices.Chunk(f.rows, g.groupChunk()) {
			chunks = append(chunks, Finished{f.groups, f.values, rows})
		}
	}
	return chunks, nil
}

// groupChunk returns how many groups are converted to rows at a time.
func (g *Grouping) groupChunk() int { return min(16<<10, g.limits.SliceRows) }

// Batch returns finished groups as rows, with a column for each key, aggregate and derived key.
func (p *Plan) Batch(ctx context.Context, f Finished) (*eval.Batch, error) {
	return p.someColumns(ctx, f, f.rows, func(int) bool { return true })
}

// Finished has the results of the aggregates for some groups. Their keys are still packed.
type Finished struct {
	groups *groups
	values []*eval.Vec // by aggregate, with a row for each group
	rows   []int32     // the groups that may be in the result
}

// Size implements ordered.Sized. The query has been charged already.
func (Finished) Size() int64 { return 0 }

// finishPartial computes the aggregates of a partial, which it consumes. It omits the groups that HAVING excludes, and
// most groups that LIMIT excludes.
func (g *Grouping) finishPartial(ctx context.Context, part *Partial) (f Finished, err error) {
	p := g.p
	if err := g.limits.Budget.Take(finishedBytes(p)*int64(part.groups.n), Clause); err != nil {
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

	if len(p.Order) == 0 {
		f.rows = f.rows[:min(int64(len(f.rows)), p.Window)]
		return f, nil
	}
	column := func(rows []int32, slot int) (*eval.Vec, error) {
		b, err := p.someColumns(ctx, f, rows, func(s int) bool { return s == slot })
		if err != nil {
			return nil, err
		}
		return b.Cols[slot].Vec, nil
	}
	f.rows, err = sorting.TopCandidates(p.Order, p.Window, f.rows, g.groupChunk(), column)
	return f, err
}

// finishedBytes estimates the memory of one group in a Finished.
func finishedBytes(p *Plan) int64 {
	n := int64(4)
	for _, a := range p.Aggs {
		n += eval.ValueBytes(a.Type)
	}
	return n
}

// passingGroups returns those of some groups that pass HAVING. A derived key fails if it would fail for any row.
func (p *Plan) passingGroups(ctx context.Context, f Finished, rows []int32) ([]int32, error) {
	mayFail := slices.ContainsFunc(p.Derived, eval.MayFail)
	if len(rows) == 0 || (p.Having == nil && !mayFail) {
		return rows, nil
	}

	var slots []int
	if p.Having != nil {
		slots = eval.SlotsOf(p.Having)
	}
	b, err := p.someColumns(ctx, f, rows, func(slot int) bool {
		return slices.Contains(slots, slot) || (mayFail && slot >= len(p.Keys)+len(p.Aggs))
	})
	if err != nil || p.Having == nil {
		return rows, err
	}
	v, err := p.Having.Eval(b, nil)
	if err != nil {
		return nil, err
	}
	return eval.Gather(rows, v.Truth().Rows(b.N)), nil
}

// someColumns is like Batch, for some groups. It may leave the columns empty that are not needed.
func (p *Plan) someColumns(
	ctx context.Context, f Finished, rows []int32, isNeeded func(slot int) bool,
) (_ *eval.Batch, err error) {
	firstDerived := len(p.Keys) + len(p.Aggs)
	b := &eval.Batch{Ctx: ctx, N: len(rows), Cols: make([]eval.Column, firstDerived+len(p.Derived))}
	for slot := range b.Cols {
		if !isNeeded(slot) {
			continue
		}
		if slot >= len(p.Keys) && slot < firstDerived {
			b.Cols[slot].Vec = f.values[slot-len(p.Keys)].Take(rows)
			continue
		}
		if b.Cols[0].Vec == nil {
			for i, v := range f.groups.keysAt(rows) {
				b.Cols[i].Vec = v
			}
		}
		if slot >= firstDerived {
			b.Cols[slot].Vec, err = b.Materialize(p.Derived[slot-firstDerived])
		}
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}
