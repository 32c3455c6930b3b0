package aggregate

import (
	"context"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
)

// Nodes exchange groups as rows that can be merged in batches of any size. For
//
//	SELECT country, sum(qty), count(DISTINCT day) FROM t GROUP BY country
//
// there are states (country, sum, number of values), and members (country, day) with one row for each distinct day.

// stateRows is the maximum number of groups, or count(DISTINCT) values, in one batch sent between nodes.
const stateRows = 8 << 10

// Exported has groups on their way to another node.
type Exported struct {
	Rows      arrow.RecordBatch
	IsMembers bool // otherwise the rows are states
	Agg       int  // index of the aggregate with these members
}

// keyFields returns the Arrow fields for the GROUP BY keys.
func keyFields(p *Plan) []arrow.Field {
	fields := make([]arrow.Field, len(p.Keys))
	for i, n := range p.Keys {
		fields[i] = arrow.Field{Name: fmt.Sprintf("key%d", i), Type: n.Typ(), Nullable: true}
	}
	return fields
}

// StateSchema returns the schema in which nodes exchange aggregate states.
func (p *Plan) StateSchema() *arrow.Schema {
	fields := keyFields(p)
	for i, spec := range p.Aggs {
		if a, ok := spec.new().(columnState); ok {
			for j, t := range a.columns() {
				fields = append(fields, arrow.Field{Name: fmt.Sprintf("state%d_%d", i, j), Type: t, Nullable: true})
			}
		}
	}
	return arrow.NewSchema(fields, nil)
}

// MemberSchema returns the schema in which nodes exchange count(DISTINCT) values. It is nil unless agg is the index of
// such an aggregate.
func (p *Plan) MemberSchema(agg int) *arrow.Schema {
	if agg >= len(p.Aggs) {
		return nil
	}
	if _, ok := p.Aggs[agg].new().(setState); !ok {
		return nil
	}
	return arrow.NewSchema(append(keyFields(p), arrow.Field{Name: "member", Type: p.Aggs[agg].Arg.Typ()}), nil)
}

// Export is like Finish, but passes on the groups with their states. The batches can be merged in any order.
func (g *Grouping) Export(ctx context.Context, results iter.Seq2[*Partial, error], put func(Exported) error) error {
	parts, err := g.collect(ctx, results)
	if err != nil {
		return err
	}

	var ranges []groupRange
	step := min(stateRows, g.limits.SliceRows)
	for _, part := range parts {
		for from := 0; from < part.groups.n; from += step {
			ranges = append(ranges, groupRange{part: part, from: from, to: min(part.groups.n, from+step)})
		}
	}

	schema := g.p.StateSchema()
	save := func(_ context.Context, r groupRange) (groupRange, error) { return r.saved(schema) }
	for r, err := range ordered.Map(ctx, g.limits, ranges, save) {
		if err != nil {
			return err
		}
		if err := r.send(g.p, put); err != nil {
			return err
		}
	}
	return nil
}

// groupRange is the groups [from, to) of a partial, on their way to the node that coordinates the query.
type groupRange struct {
	part     *Partial
	from, to int

	// Set by saved.
	keys   []*eval.Vec
	states arrow.RecordBatch
	bytes  int64 // of states
}

// Size implements ordered.Sized.
func (r groupRange) Size() int64 { return 2 * r.bytes } // with the keys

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
	r.states = array.NewRecordBatch(schema, arrays, int64(r.to-r.from))
	r.bytes = eval.ArrayBytes(arrays...)
	return r, nil
}

// send sends the states of the groups, and then their members.
func (r groupRange) send(p *Plan, put func(Exported) error) error {
	if r.states.NumCols() > 0 { // without keys and states, the members are enough
		if err := put(Exported{Rows: r.states}); err != nil {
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

func (r groupRange) sendMembers(p *Plan, agg int, a setState, put func(Exported) error) (err error) {
	schema := p.MemberSchema(agg)
	a.members(r.from, r.to, stateRows, func(groups []int32, v *eval.Vec) bool {
		rows := eval.Convert(groups, func(g int32) int32 { return g - int32(r.from) })
		arrays := eval.Convert(r.keys, func(k *eval.Vec) arrow.Array { return k.Pick(rows).Array() })
		members := array.NewRecordBatch(schema, append(arrays, v.Array()), int64(v.N))
		err = put(Exported{Rows: members, IsMembers: true, Agg: agg})
		return err == nil
	})
	return err
}

// AddExported is like AddBlock, for groups that a node has exported. The caller has checked their schema.
func (g *Grouping) AddExported(b Exported) (*Partial, error) {
	n := int(b.Rows.NumRows())
	columns := b.Rows.Columns()
	keys := eval.Convert(columns[:len(g.p.Keys)], eval.VecOf)
	columns = columns[len(keys):]
	if b.IsMembers {
		local := g.take()
		ids := local.part.groups.numberColumns(keys, n)
		local.part.grow()
		local.part.aggs[b.Agg].add(ids, n, eval.VecOf(columns[0]))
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
	return g.AddPartial(part)
}
