package scan

import (
	"context"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// blockResult is the result of scanning one block: output columns and, for ORDER BY, a sort key for each row. In a
// grouped query it is the block's partial aggregation.
type blockResult struct {
	sorting.Rows
	stored *storedBlock // instead of arrays: a block in its stored form
	block  *Part        // instead of arrays: a stored block received from another node
	part   *partial
}

func (p *blockResult) Size() int64 {
	if p == nil {
		return 0
	}
	return p.Bytes
}

// partial is a partial aggregation: a set of groups with their aggregate states.
type partial struct {
	groups *groups
	aggs   []aggregate

	ascending []int32 // 0, 1, 2 and so on, for merge

	result blockResult // see asResult
	pool   *sync.Pool  // for reuse after release; nil: not reused
}

// asResult wraps a partial aggregation as one block's scan result, which is valid until p is released.
func (p *partial) asResult() *blockResult {
	p.result = blockResult{Rows: sorting.Rows{Bytes: p.Bytes()}, part: p}
	return &p.result
}

func (p *Plan) newPartial() *partial {
	part := &partial{groups: newGroups(p)}
	for _, s := range p.aggs {
		a := s.new()
		a.grow(part.groups.n)
		part.aggs = append(part.aggs, sharingValues(a, part.aggs))
	}
	return part
}

// blockPartial returns an empty partial aggregation for a block. Vectorized aggregation recycles those that were
// already merged.
func (p *Plan) blockPartial() *partial {
	if p.vectorAgg == nil {
		return p.newPartial()
	}
	if old, ok := p.vectorAgg.freePartials.Get().(*partial); ok {
		return old
	}
	part := p.newPartial()
	part.pool = &p.vectorAgg.freePartials
	return part
}

// release recycles a partial aggregation's memory for another block.
func (p *partial) release() {
	if p.pool == nil {
		return
	}
	p.groups.empty()
	for _, a := range p.aggs {
		a.(reusable).empty()
		a.grow(p.groups.n)
	}
	p.result = blockResult{}
	p.pool.Put(p)
}

func (p *partial) Bytes() int64 {
	n := p.groups.size()
	for _, a := range p.aggs {
		n += a.Bytes()
	}
	return n
}

// grow gives each group its aggregate states.
func (p *partial) grow() {
	for _, a := range p.aggs {
		a.grow(p.groups.n)
	}
}

// merge adds the groups and aggregate states of the partial aggregation o to p. Afterwards o can only be released.
func (p *partial) merge(o *partial) {
	into := p.groups.numberGroups(o.groups)
	for len(p.ascending) < len(into) {
		p.ascending = append(p.ascending, int32(len(p.ascending)))
	}
	p.grow()
	for i, a := range p.aggs {
		a.merge(into, o.aggs[i], p.ascending[:len(into)])
	}
}

// work scans one block. It returns nil if no row passes the filter, or if g has kept the groups. The result may stay
// encoded if accept includes the block's format features.
func (p *Plan) work(ctx context.Context, t task, accept format.Features, g *grouping) (*blockResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if p.grouped {
		return p.workGrouped(ctx, t, g)
	}
	if p.opts.counts {
		return p.countBlock(ctx, t)
	}
	if t.taken != nil {
		if err := t.loadTaken(); err != nil {
			return nil, err
		}
	}

	if t.all {
		if out, err := p.storedResult(ctx, t, accept, nil); out != nil || err != nil {
			return out, err
		}
	}

	most := p.window()
	if len(p.order) > 0 {
		most = int64(t.rows)
	}

	s := newSelection(ctx, p, t)
	defer s.release()
	if some, err := applyFilter(ctx, p, t, s, most); !some || err != nil {
		return nil, err
	}

	if out, err := p.filteredResult(ctx, t, s, accept); out != nil || err != nil {
		return out, err
	}

	s.Compact()
	if err := p.read(ctx, t, s, forOutput); err != nil {
		return nil, err
	}
	return p.outputRows(s.Batch)
}

// outputRows computes the output of some rows or groups. With ORDER BY the result is a run, without the rows beyond
// LIMIT + OFFSET.
func (p *Plan) outputRows(rows *eval.Batch) (out *blockResult, err error) {
	out = &blockResult{}
	if len(p.order) > 0 {
		out.Keys, err = sorting.EncodeKeys(p.order, rows)
		if err != nil {
			return nil, err
		}
		if (p.grouped || p.isTop()) && int64(rows.N) > p.window() {
			top := sorting.Smallest(out.Keys, int(p.window()))
			rows = rows.Take(top)
			out.Keys = out.Keys.Take(top)
		}
	}

	out.N = rows.N
	out.Arrays, err = p.project(rows)
	if err != nil {
		return nil, err
	}
	if len(p.order) == 0 {
		out.Measure()
		return out, nil
	}
	out.Rows = *out.Take(out.Keys.Sort()[:min(int64(out.N), p.window())])
	return out, nil
}

// project computes the output columns.
func (p *Plan) project(b *eval.Batch) ([]arrow.Array, error) {
	out := make([]arrow.Array, len(p.items))
	for i, n := range p.items {
		var err error
		out[i], err = eval.ArrayOf(n, b)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (p *Plan) workGrouped(ctx context.Context, t task, g *grouping) (*blockResult, error) {
	if t.groups != nil {
		return g.addGroups(t.groups)
	}

	if part, ok := p.fromZones(t); ok {
		return part.asResult(), nil
	}

	s := newSelection(ctx, p, t)
	defer s.release()
	if some, err := applyFilter(ctx, p, t, s, int64(t.rows)); !some || err != nil {
		return nil, err
	}

	if err := p.read(ctx, t, s, forOutput); err != nil {
		return nil, err
	}

	if part := p.aggregateMasks(s); part != nil {
		return g.addGroups(part)
	}

	if some, err := g.limit.keepRows(s); !some || err != nil {
		return nil, err
	}

	return g.addRows(s)
}

// arguments evaluates the arguments of all aggregates. That of count(*) is nil.
func (p *Plan) arguments(s *selection) (args []*eval.Vec, err error) {
	args = make([]*eval.Vec, len(p.aggs))
	for i, spec := range p.aggs {
		if spec.arg == nil {
			continue
		}
		args[i], err = s.Materialize(spec.arg)
		if err != nil {
			return nil, err
		}
	}
	return args, nil
}

// addRows adds the selected rows to the state of an aggregate. ids has the group of each row.
func (spec *aggSpec) addRows(state aggregate, s *selection, ids []int32, groups int) (err error) {
	if coded, values := spec.codedValues(s, ids, groups); values != nil {
		state.add(coded, values.N, values)
		return nil
	}
	var v *eval.Vec
	switch {
	case spec.arg == nil:
	case spec.distinct && eval.PhysicalOf(spec.arg.Typ()) == eval.PhysicalStr: // the state refers to the strings
		v, err = s.Materialize(spec.arg)
	default:
		v, err = spec.arg.Eval(s.Batch, nil)
	}
	if err != nil {
		return err
	}
	state.add(ids, s.N, v)
	return nil
}

// aggregateMasks aggregates a block's selected rows on the vectorized fast path. It returns nil if that is not
// possible.
func (p *Plan) aggregateMasks(s *selection) *partial {
	if p.vectorAgg == nil || s.Rows != nil {
		return nil
	}
	return aggregateVectors(p, s.Masked())
}

// groupsOf returns each selected row's group number, and adds groups for new keys. Without GROUP BY it returns nil: all
// rows are in group 0. It materializes the selection.
func (p *Plan) groupsOf(part *partial, s *selection) (ids []int32, _ error) {
	if len(p.keys) > 0 && s.Rows == nil {
		ids = codedGroups(p, part.groups, s.Masked())
	}
	s.Compact()
	if len(p.keys) == 0 || ids != nil {
		return ids, nil
	}

	keys, err := rowKeysOf(p, s)
	if err != nil {
		return nil, err
	}
	return part.groups.number(keys, s.N, &s.Arena), nil
}

// answeredBy reports whether the catalog's zone maps answer the query for a segment, without
// opening it. If rows are deleted, they answer only count(*).
func (p *Plan) answeredBy(seg *catalog.Segment) bool {
	t := task{seg: seg, rows: int(seg.LiveRows())}
	if !p.grouped || len(p.keys) > 0 || p.opts.NoPrune || seg.Except != nil {
		return false
	}
	t.all = p.pruneBy(seg, p.catalogZones(seg)) == index.All
	_, ok := p.fromZones(t)
	return ok
}

// fromZones computes count, min and max for a block or segment from zone maps, if all its rows pass the filter. It
// reports whether that was possible.
func (p *Plan) fromZones(t task) (*partial, bool) {
	if !t.all || !t.whole() || len(p.keys) > 0 || p.opts.NoPrune {
		return nil, false
	}
	zone := p.catalogZones(t.seg)
	if t.r != nil {
		zones := p.zonesOf(t.seg, t.r, t.block) // an unreadable zone map counts as unknown
		zone = zones.of
	}
	part := p.blockPartial()
	for i, spec := range p.aggs {
		if !spec.fromZone(part.aggs[i], t.rows, zone) {
			part.release()
			return nil, false
		}
	}
	return part, true
}
