package aggregate

import "sync"

// Partial is a partial aggregation: a set of groups with their aggregate states.
type Partial struct {
	groups *groups
	aggs   []aggregate

	ascending []int32 // 0, 1, 2 and so on, for merge

	pool *sync.Pool // for reuse after release; nil: not reused
}

func (p *Plan) newPartial() *Partial {
	part := &Partial{groups: newGroups(p)}
	for _, s := range p.Aggs {
		a := s.new()
		a.grow(part.groups.n)
		part.aggs = append(part.aggs, sharingValues(a, part.aggs))
	}
	return part
}

// blockPartial returns an empty partial aggregation for a block. Vectorized aggregation recycles those that were
// already merged.
func (p *Plan) blockPartial() *Partial {
	if p.vectorAgg == nil {
		return p.newPartial()
	}
	if old, ok := p.vectorAgg.freePartials.Get().(*Partial); ok {
		return old
	}
	part := p.newPartial()
	part.pool = &p.vectorAgg.freePartials
	return part
}

// Release recycles a partial aggregation's memory for another block.
func (p *Partial) Release() {
	if p.pool == nil {
		return
	}
	p.groups.empty()
	for _, a := range p.aggs {
		a.(reusable).empty()
		a.grow(p.groups.n)
	}
	p.pool.Put(p)
}

// Size returns the approximate memory use. It implements ordered.Sized.
func (p *Partial) Size() int64 {
	if p == nil {
		return 0
	}
	n := p.groups.size()
	for _, a := range p.aggs {
		n += a.Bytes()
	}
	return n
}

// grow gives each group its aggregate states.
func (p *Partial) grow() {
	for _, a := range p.aggs {
		a.grow(p.groups.n)
	}
}

// merge adds the groups and aggregate states of the partial aggregation o to p. Afterwards o can only be released.
func (p *Partial) merge(o *Partial) {
	into := p.groups.numberGroups(o.groups)
	for len(p.ascending) < len(into) {
		p.ascending = append(p.ascending, int32(len(p.ascending)))
	}
	p.grow()
	for i, a := range p.aggs {
		a.merge(into, o.aggs[i], p.ascending[:len(into)])
	}
}
