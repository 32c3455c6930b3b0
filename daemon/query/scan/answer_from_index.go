package scan

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// Some grouped queries are answered by the value directory of a segment, without reading
// rows. The directory has each distinct value of a column with its number of rows, so it
// answers
//
//	SELECT country, count(*) FROM t WHERE country <> 'DE' GROUP BY country
//	SELECT count(DISTINCT country) FROM t

// groupsFromIndexes computes a segment's partial aggregation from its indexes, without reading rows. It returns nil if
// that is impossible.
func groupsFromIndexes(
	ctx context.Context, p *Plan, seg *catalog.Segment, r *format.Reader,
) (*aggregate.Partial, error) {
	if !seg.IsWhole() { // indexes include deleted rows
		return nil, nil
	}
	if part, err := groupsFromValues(ctx, p, r); part != nil || err != nil {
		return part, err
	}
	return distinctFromIndexes(ctx, p, seg, r)
}

// distinctFromIndexes aggregates a segment for a query without WHERE and GROUP BY: count(DISTINCT) from the distinct
// values in the column's index, and other aggregates from zone maps. It returns nil if that is impossible.
func distinctFromIndexes(
	ctx context.Context, p *Plan, seg *catalog.Segment, r *format.Reader,
) (*aggregate.Partial, error) {
	if !p.grouped || p.opts.NoPrune || len(p.groupBy.Keys) > 0 || p.filter != nil {
		return nil, nil
	}
	return p.groups.FromDistinct(int(seg.Rows), p.catalogZones(seg), func(col *eval.ColNode) (*eval.Vec, error) {
		values, err := valueDirectory(ctx, p, r, col)
		if values == nil || err != nil {
			return nil, err
		}
		distinct, _, err := groupsOfValues(col.T, values)
		return distinct, err
	})
}

// valueDirectory returns the index part that lists a column's distinct values with their row counts. It returns nil if
// there is none, if the column's type has changed, and for floats.
func valueDirectory(ctx context.Context, p *Plan, r *format.Reader, col *eval.ColNode) (*index.Values, error) {
	at := r.Schema().ByID(col.Field)
	if at < 0 || !arrow.TypeEqual(r.Schema().Fields[at].Type, col.T) || eval.PhysicalOf(col.T) == eval.PhysicalFloat {
		// 0 and -0 form one group, which must show a value that a row has
		return nil, nil
	}
	return r.Values(ctx, col.Field)
}

// countedColumn returns the only column of a grouped query, if that column's distinct values and their row counts can
// answer the query.
func countedColumn(p *Plan) (*eval.ColNode, bool) {
	if !p.grouped || p.opts.NoPrune || p.IsRestricted() {
		return nil, false
	}
	col := onlyColumn(append(slices.Clone(p.groupBy.Keys), p.filter)...)
	return col, col != nil && p.groups.CanUseCounts(col)
}

// onlyColumn returns the single column that the expressions read, or nil if they read none or several. Nil expressions
// are ignored.
func onlyColumn(nodes ...eval.Node) (only *eval.ColNode) {
	for _, n := range nodes {
		if n == nil {
			continue
		}
		col, ok := n.(*eval.ColNode)
		if !ok && len(eval.SlotsOf(n)) == 1 {
			col = onlyColumn(eval.Operands(n)...)
		}
		switch {
		case col == nil && len(eval.SlotsOf(n)) == 0: // a constant
		case col == nil || (only != nil && col.Slot != only.Slot):
			return nil
		case only == nil:
			only = col
		}
	}

	return only
}

// rowsPerValue is the minimum average number of rows per distinct value at which a filter is evaluated on values
// instead of rows.
const rowsPerValue = 16

// groupsFromValues aggregates a segment for a single-column query from the distinct values and row counts in the
// column's index. It returns nil if there is no suitable index.
func groupsFromValues(ctx context.Context, p *Plan, r *format.Reader) (*aggregate.Partial, error) {
	col, ok := countedColumn(p)
	if !ok {
		return nil, nil
	}

	values, err := valueDirectory(ctx, p, r, col)
	if values == nil || err != nil || (p.filter != nil && int64(values.Len()) > r.Rows()/rowsPerValue) {
		return nil, err
	}

	groups, counts, err := groupsOfValues(col.T, values)
	if err != nil {
		return nil, err
	}

	if p.filter != nil {
		var sure bool
		groups, counts, sure = passingValues(ctx, p, col, groups, counts)
		if !sure {
			return nil, nil
		}
	}

	return p.groups.FromCounts(groups, counts), nil
}

// passingValues returns the values that pass a single-column filter. It returns false if evaluation fails for a value.
// The caller must then evaluate the rows, because other conditions may exclude that value first.
func passingValues(
	ctx context.Context, p *Plan, col *eval.ColNode, groups *eval.Vec, counts []int64,
) (_ *eval.Vec, _ []int64, sure bool) {
	b := &eval.Batch{Ctx: ctx, N: groups.N, Cols: make([]eval.Column, len(p.inputs))}
	b.Cols[col.Slot].Vec = groups
	v, err := p.filter.Eval(b, nil)
	if err != nil {
		return nil, nil, false
	}
	truth := v.Truth()
	rows := []int32{}
	for i := range groups.N {
		if truth.Has(i) {
			rows = append(rows, int32(i))
		}
	}
	return groups.Take(rows), eval.Gather(counts, rows), true
}

// groupsOfValues returns the distinct values and row counts in a column's index. Null counts as a value.
func groupsOfValues(t arrow.DataType, values *index.Values) (*eval.Vec, []int64, error) {
	n := values.Len()
	if values.Nulls() > 0 {
		n++
	}

	keys := make([][]byte, n)
	counts := make([]int64, n)
	err := values.Each(func(i int, key []byte) {
		keys[i] = slices.Clone(key)
		counts[i] = values.Count(i)
	})

	if err != nil {
		return nil, nil, err
	}

	null := -1
	if values.Nulls() > 0 {
		null = values.Len()
		keys[null] = make([]byte, max(0, eval.KeyWidth(t)))
		counts[null] = values.Nulls()
	}

	v, ok := eval.VecOfKeys(t, keys)
	if !ok {
		return nil, nil, fmt.Errorf("the value directory has keys that are not of type %s", t)
	}

	if null >= 0 {
		v.Valid = eval.Fill(n, func(i int) bool { return i != null })
	}

	return v, counts, nil
}
