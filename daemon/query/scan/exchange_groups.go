package scan

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// Nodes exchange groups as rows that can be merged in batches of any size. For
//
//	SELECT country, sum(qty), count(DISTINCT day) FROM t GROUP BY country
//
// there are states (country, sum, number of values), and members (country, day) with one row for each distinct day.

// stateRows is the maximum number of groups, or count(DISTINCT) values, in one batch sent between nodes.
const stateRows = 8 << 10

// keyFields returns the Arrow fields for the GROUP BY keys.
func keyFields(p *Plan) []arrow.Field {
	fields := make([]arrow.Field, len(p.keys))
	for i, n := range p.keys {
		fields[i] = arrow.Field{Name: fmt.Sprintf("key%d", i), Type: n.Typ(), Nullable: true}
	}
	return fields
}

// stateSchema returns the schema in which nodes exchange aggregate states.
func stateSchema(p *Plan) *arrow.Schema {
	fields := keyFields(p)
	for i, spec := range p.aggs {
		if a, ok := spec.new().(columnState); ok {
			for j, t := range a.columns() {
				fields = append(fields, arrow.Field{Name: fmt.Sprintf("state%d_%d", i, j), Type: t, Nullable: true})
			}
		}
	}
	return arrow.NewSchema(fields, nil)
}

// memberSchema returns the schema in which nodes exchange count(DISTINCT) values.
func memberSchema(p *Plan, agg int) *arrow.Schema {
	return arrow.NewSchema(append(keyFields(p), arrow.Field{Name: "member", Type: p.aggs[agg].arg.Typ()}), nil)
}

// sendGroups aggregates this node's share of a distributed scan, and sends the groups with their partial aggregate
// states.
func sendGroups(ctx context.Context, p *Plan, o Opener, b *quota.Query, put func(chunk) error) error {
	g := newGrouping(p, nil, b)
	parts, err := g.collect(ctx, p.blockResults(ctx, o, 0, g, b))
	if err != nil {
		return err
	}

	var ranges []groupRange
	step := min(stateRows, p.opts.SliceRows)
	for _, part := range parts {
		for from := 0; from < part.groups.n; from += step {
			ranges = append(ranges, groupRange{part: part, from: from, to: min(part.groups.n, from+step)})
		}
	}
	schema := stateSchema(p)
	save := func(_ context.Context, r groupRange) (groupRange, error) { return r.saved(schema) }
	for r, err := range ordered.Map(ctx, p.limits(b), ranges, save) {
		if err != nil {
			return err
		}
		if err := r.send(p, put); err != nil {
			return err
		}
	}
	return nil
}

// groupRange is the groups [from, to) of a partial, on their way to the node that coordinates the query.
type groupRange struct {
	part     *partial
	from, to int

	// Set by saved.
	keys   []*eval.Vec
	states chunk
}

// Size implements ordered.Sized.
func (r groupRange) Size() int64 { return 2 * r.states.weight } // with the keys

// saved returns r with its keys and states.
func (r groupRange) saved(schema *arrow.Schema) (groupRange, error) {
	r.keys = r.part.groups.keysAt(eval.RowRange(r.from, r.to))
	arrays := eval.Convert(r.keys, (*eval.Vec).Array)
	for _, a := range r.part.aggs {
		if a, ok := a.(columnState); ok {
			columns, err := a.save(r.from, r.to)
			if err != nil {
				return r, err
			}
			arrays = append(arrays, columns...)
		}
	}
	r.states = batchChunk(frameStates, 0, schema, arrays, r.to-r.from)
	return r, nil
}

// send sends the states of the groups, and then their members.
func (r groupRange) send(p *Plan, put func(chunk) error) error {
	if r.states.batch.NumCols() > 0 { // without keys and states, the members are enough
		if err := put(r.states); err != nil {
			return err
		}
	}
	for i, a := range r.part.aggs {
		if a, ok := a.(setState); ok {
			if err := r.sendMembers(p, i, a, put); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r groupRange) sendMembers(p *Plan, agg int, a setState, put func(chunk) error) (err error) {
	schema := memberSchema(p, agg)
	a.members(r.from, r.to, stateRows, func(groups []int32, v *eval.Vec) bool {
		rows := eval.Convert(groups, func(g int32) int32 { return g - int32(r.from) })
		arrays := eval.Convert(r.keys, func(k *eval.Vec) arrow.Array { return k.Pick(rows).Array() })
		it := batchChunk(frameMembers, 0, schema, append(arrays, v.Array()), v.N)
		it.agg = agg
		err = put(it)
		return err == nil
	})
	return err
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

	groups := newGrouping(g.p, nil, g.budget)
	add := func(_ context.Context, it *chunk) (*blockResult, error) {
		defer func() { *it = chunk{} }() // frees the batch
		if err := g.budget.Take(-it.weight, forGroups); err != nil {
			return nil, err
		}
		return groups.addChunk(it)
	}
	return groups.run(ctx, ordered.Map(ctx, g.p.limits(g.budget), chunks, add), w)
}

// addChunk is like addRows, for the aggregate states or the members that a node has sent.
func (g *grouping) addChunk(it *chunk) (*blockResult, error) {
	n := int(it.batch.NumRows())
	columns := it.batch.Columns()
	keys := eval.Convert(columns[:len(g.p.keys)], eval.VecOf)
	columns = columns[len(keys):]
	if it.kind == frameMembers {
		local := g.take()
		ids := local.part.groups.numberColumns(keys, n)
		local.part.grow()
		local.part.aggs[it.agg].add(ids, n, eval.VecOf(columns[0]))
		return g.put(local, n)
	}

	part := g.p.newPartial()
	if len(keys) > 0 {
		part.groups.setKeys(keys, n)
	}
	part.grow()
	for _, a := range part.aggs {
		if a, ok := a.(columnState); ok {
			width := len(a.columns())
			a.load(columns[:width])
			columns = columns[width:]
		}
	}
	return g.addGroups(part)
}
