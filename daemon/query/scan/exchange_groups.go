package scan

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// Nodes exchange groups as rows that can be merged in batches of any size. For
//
//	SELECT country, sum(qty), count(DISTINCT day) FROM t GROUP BY country
//
// there are states (country, sum, number of values), and members (country, day) with one row for each distinct day.
// They are sent by the segment of a group's first row, so that the receiver can order the groups of all fragments like
// the table.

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
	ends := make([]int, len(p.segments)) // how many groups there were after each segment
	total, err := p.mergeGroups(p.blockResults(ctx, o, 0, nil, b), b, func(total *partial, result *blockResult) bool {
		ends[result.nth] = total.groups.n
		return true
	})
	if err != nil {
		return err
	}

	if len(p.keys) == 0 {
		ends[0] = 1 // even if there is no row
	}

	if err := b.Take(keyBytes(p, total.groups.n), forGroups); err != nil {
		return err
	}

	out := &groupSender{p: p, total: total, keys: total.groups.keyVecs(), put: put}
	from := 0
	for nth, end := range ends {
		if end <= from {
			continue
		}
		if err := out.groups(nth, from, end); err != nil {
			return err
		}
		from = end
	}

	return nil
}

// groupSender sends GROUP BY groups with their partial aggregate states to the node that coordinates the query.
type groupSender struct {
	p     *Plan
	total *partial
	keys  []*eval.Vec
	put   func(chunk) error
}

// groups sends the keys and aggregate states of the groups [from, to), whose first rows are in segment nth.
func (s *groupSender) groups(nth, from, to int) error {
	schema := stateSchema(s.p)
	for begin := from; begin < to; begin += stateRows {
		end := min(to, begin+stateRows)
		arrays, err := s.states(begin, end)
		if err != nil {
			return err
		}
		if len(arrays) == 0 { // neither keys nor states: the members are enough
			break
		}
		if err := s.put(batchChunk(frameStates, nth, schema, arrays, end-begin)); err != nil {
			return err
		}
	}

	for i, a := range s.total.aggs {
		if a, ok := a.(setState); ok {
			if err := s.members(nth, i, a, from, to); err != nil {
				return err
			}
		}
	}

	return nil
}

func (s *groupSender) states(from, to int) (arrays []arrow.Array, err error) {
	rows := make([]int32, to-from)
	for i := range rows {
		rows[i] = int32(from + i)
	}

	for _, k := range s.keys {
		arrays = append(arrays, k.Pick(rows).Array())
	}

	for _, a := range s.total.aggs {
		if a, ok := a.(columnState); ok {
			columns, err := a.save(from, to)
			if err != nil {
				return nil, err
			}
			arrays = append(arrays, columns...)
		}
	}

	return arrays, nil
}

func (s *groupSender) members(nth, agg int, a setState, from, to int) (err error) {
	schema := memberSchema(s.p, agg)
	a.members(from, to, stateRows, func(groups []int32, v *eval.Vec) bool {
		var arrays []arrow.Array
		for _, k := range s.keys {
			arrays = append(arrays, k.Pick(groups).Array())
		}
		it := batchChunk(frameMembers, nth, schema, append(arrays, v.Array()), v.N)
		it.agg = agg
		err = s.put(it)
		return err == nil
	})
	return err
}

// partialOfChunk converts aggregate states or count(DISTINCT) values received from another node to a partial
// aggregation.
func partialOfChunk(p *Plan, it *chunk) *partial {
	part := p.newPartial()
	n := int(it.batch.NumRows())
	columns := it.batch.Columns()
	keys := eval.Convert(columns[:len(p.keys)], eval.VecOf)
	columns = columns[len(p.keys):]
	if it.kind == frameMembers {
		ids := part.groups.numberColumns(keys, n)
		for _, a := range part.aggs {
			a.grow(part.groups.n)
		}
		part.aggs[it.agg].add(ids, n, eval.VecOf(columns[0]))
		return part
	}

	if len(keys) > 0 {
		part.groups.setKeys(keys, n)
	}

	for _, a := range part.aggs {
		a.grow(n)
		if a, ok := a.(columnState); ok {
			width := len(a.columns())
			a.load(columns[:width])
			columns = columns[width:]
		}
	}

	return part
}
